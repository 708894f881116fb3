package history

import (
	"fmt"
	"slices"
	"time"
)

const (
	// maxLag is how long a delivery or an error may take from a healthy node into the history.
	maxLag = 3 * time.Second
	// maxPause is how long a client of a surviving node may wait for a confirm, or any other answer.
	maxPause = 20 * time.Second
	// requestTimeout is for how long a broker lets a request wait before it fails.
	requestTimeout = 15 * time.Second
	// maxClockError allows for brokers that count in milliseconds.
	maxClockError = 5 * time.Millisecond
)

// AllNodes is the node of a disturbance that leaves no majority.
const AllNodes = ""

// A Disturbance is a period in which the clients of a node are promised safety, but no service. It begins before a fault, and ends
// when the cluster was seen to have recovered. Nodes without a disturbance are survivors.
type Disturbance struct {
	Node     string
	From, To Time
}

// Disturb records a disturbance that began at a time, and returns the function that ends it.
func (h *History) Disturb(node string, from Time) (end func(at Time)) {
	return h.begin(&h.disturbances, node, from)
}

// Shortage records that disks are full from now on, and returns the function that ends the period.
func (h *History) Shortage() (end func(at Time)) { return h.begin(&h.shortages, AllNodes, h.Now()) }

func (h *History) begin(list *[]*Disturbance, node string, from Time) (end func(at Time)) {
	d := add(h, list, &Disturbance{node, from, Never})
	return func(at Time) {
		h.mu.Lock()
		defer h.mu.Unlock()
		d.To = at
	}
}

// firstDisturbed returns the first time within a period at which a node was disturbed, or Never.
func (h *History) firstDisturbed(node string, from, to Time) Time {
	first := Never
	for _, d := range h.disturbances {
		if (d.Node == node || d.Node == AllNodes) && d.From <= to && from <= d.To {
			first = min(first, max(d.From, from))
		}
	}
	return first
}

// survived reports whether the node of a connection was undisturbed from the cause of an event that the client saw, until a later time.
func (h *History) survived(c *Connection, seen, until Time) bool {
	return h.firstDisturbed(c.Node, max(c.Opened, seen-maxLag), until) == Never
}

// calm reports whether no node was disturbed within a period.
func (h *History) calm(from, to Time) bool { return !overlaps(h.disturbances, from, to) }

// CalmFor reports whether no node was disturbed and no disk was full for so long.
func (h *History) CalmFor(d time.Duration) bool {
	now := h.Now()
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.calm(now-d, now) && !overlaps(h.shortages, now-d, now)
}

func overlaps(periods []*Disturbance, from, to Time) bool {
	return slices.ContainsFunc(periods, func(d *Disturbance) bool { return d.From <= to && from <= d.To })
}

// Skew records that the clocks of the nodes may differ from now on.
func (h *History) Skew() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.skewedFrom = min(h.skewedFrom, h.Now())
}

// Skewed reports whether Skew was called.
func (h *History) Skewed() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.skewedFrom != Never
}

// mayHaveTimedOut reports whether a request that fails at a time may have waited through a loss of the majority, and through another
// fault right after it.
func (h *History) mayHaveTimedOut(at Time) bool {
	return h.firstDisturbed(AllNodes, at-requestTimeout, at) != Never && !h.calm(at-maxLag, at)
}

// checkSurvivors checks that clients on surviving nodes saw short pauses at most.
func (h *History) checkSurvivors() (found []Violation) {
	for _, f := range h.failures {
		cause := f.At
		if f.Connection.HoldsExclusiveQueues { // the client may notice their loss much later
			cause = f.Connection.Opened
		}
		if h.survived(f.Connection, cause, f.At) && !h.mayHaveTimedOut(f.At) {
			found = append(found, Violation{SurvivorFailed, f.Err.Error(), []string{fmt.Sprintf("%s %v", stamp(f.At), f.Connection)}})
		}
	}
	for _, p := range h.publishes {
		if p.Answered-p.Sent > maxPause && !p.Repeated && h.survived(p.Connection, p.Sent, p.Answered) {
			found = append(found, Violation{EndlessWait, fmt.Sprintf("a confirm on a surviving node took %v", p.Answered-p.Sent), []string{p.String()}})
		}
	}
	return found
}

// A Fault is a line of the schedule. Lines without a kind are steps of a fault, such as its end.
type Fault struct {
	At   Time
	Kind string
	Text string
}

func (f Fault) String() string { return fmt.Sprintf("%s %s", stamp(f.At), f.Text) }

// Note adds a line to the schedule.
func (h *History) Note(kind, text string) Fault { return add(h, &h.faults, Fault{h.Now(), kind, text}) }

// Schedule returns the faults so far.
func (h *History) Schedule() []Fault {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.faults
}
