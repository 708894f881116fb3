package history

import (
	"bufio"
	"fmt"
	"io"
	"slices"
	"time"
)

// Counts returns the numbers of operations by kind.
func (h *History) Counts() map[string]int {
	h.mu.Lock()
	defer h.mu.Unlock()
	counts := map[string]int{
		"connections": h.connections, "deliveries": len(h.deliveries), "operations on objects and retained messages": len(h.operations),
		"claims of exclusive names": len(h.claims), "errors of clients": len(h.failures),
		"MQTT subscriptions": len(h.subscriptions), "MQTT arrivals": len(h.arrivals), "MQTT wills": len(h.wills),
	}
	for _, p := range h.publishes {
		switch {
		case p.Displaced:
			counts["MQTT takeovers"]++
		case p.Topic != "" && p.QoS == 0:
			counts["publishes of QoS 0"]++
		case p.Transaction:
			counts["transactions "+p.Outcome.String()]++
		default:
			counts["publishes "+p.Outcome.String()]++
		}
	}
	for _, d := range h.deliveries {
		if d.Redelivered {
			counts["deliveries with redelivered"]++
		}
	}
	return counts
}

// Latencies returns, sorted, how long publishers on surviving nodes waited for the confirms of messages that they sent within
// a period, and that match.
func (h *History) Latencies(from, to Time, match func(*Publish) bool) (waits []time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, p := range h.publishes {
		if from <= p.Sent && p.Sent < to && p.Outcome != Unknown && !p.Repeated && h.survived(p.Connection, p.Sent, p.Answered) && match(p) {
			waits = append(waits, p.Answered-p.Sent)
		}
	}
	slices.Sort(waits)
	return waits
}

// Pauses returns, by kind of fault, the longest wait for a confirm on a surviving node between such a fault and the next.
func (h *History) Pauses() map[string]time.Duration {
	pauses, until := map[string]time.Duration{}, Never
	for _, f := range slices.Backward(h.Schedule()) {
		if f.Kind == "" {
			continue
		}
		if waits := h.Latencies(f.At, until, func(*Publish) bool { return true }); len(waits) > 0 {
			pauses[f.Kind] = max(pauses[f.Kind], waits[len(waits)-1])
		}
		until = f.At
	}
	return pauses
}

// Write writes all records, one in a line that begins with its time.
func (h *History) Write(to io.Writer) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	w := bufio.NewWriter(to)
	fmt.Fprintln(w, "0s is", h.began.UTC().Format(time.RFC3339Nano))
	writeLines(w, h.faults)
	for _, d := range h.disturbances {
		fmt.Fprintf(w, "%s to %s disturbed: %q\n", stamp(d.From), stamp(d.To), d.Node)
	}
	for _, f := range h.failures {
		fmt.Fprintf(w, "%s error: %v; %v\n", stamp(f.At), f.Err, f.Connection)
	}
	for _, o := range h.operations {
		fmt.Fprintln(w, o, o.Key)
	}
	for _, c := range h.claims {
		fmt.Fprintln(w, c, c.Key)
	}
	writeLines(w, h.requestsLocked(func(*request) bool { return true }))
	writeLines(w, h.publishes)
	writeLines(w, h.deliveries)
	writeLines(w, h.connacks)
	writeLines(w, h.subscriptions)
	writeLines(w, h.wills)
	writeLines(w, h.arrivals)
	return w.Flush()
}

func writeLines[T fmt.Stringer](w io.Writer, records []T) {
	for _, r := range records {
		fmt.Fprintln(w, r)
	}
}
