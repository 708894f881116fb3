package history

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// maxListed is how many requests a violation names.
const maxListed = 12

// A request is a call of a client that waits for a node. It must end, with any answer or with its connection, before the node has been
// undisturbed for maxPause in a row. That one rule bounds the requests to survivors, and those that are outstanding after a recovery.
type request struct {
	node, name  string
	sent, ended Time // ended is Never while the request waits
}

func (r *request) String() string {
	return fmt.Sprintf("%s %s, on %s, ended %s", stamp(r.sent), r.name, r.node, stamp(r.ended))
}

// Ask records a request to a node, and returns the function that ends it. The history forgets requests that end within maxPause.
func (h *History) Ask(node, name string) (done func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	r := &request{node, name, h.Now(), Never}
	h.requests[r] = struct{}{}
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		if r.ended = min(r.ended, h.Now()); r.ended-r.sent <= maxPause {
			delete(h.requests, r)
		}
	}
}

// requestsLocked returns the requests that match, oldest first.
func (h *History) requestsLocked(match func(*request) bool) []*request {
	all := slices.DeleteFunc(slices.Collect(maps.Keys(h.requests)), func(r *request) bool { return !match(r) })
	slices.SortFunc(all, func(a, b *request) int { return cmp.Compare(a.sent, b.sent) })
	return all
}

func listRequests(all []*request) (lines []string) {
	for _, r := range all[:min(len(all), maxListed)] {
		lines = append(lines, r.String())
	}
	if len(all) > maxListed {
		lines = append(lines, fmt.Sprintf("and %d more", len(all)-maxListed))
	}
	return lines
}

// Waiting describes the oldest requests that were sent before a time and still wait, for one node or for AllNodes.
func (h *History) Waiting(node string, before Time) []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return listRequests(h.requestsLocked(func(r *request) bool {
		return r.ended == Never && r.sent < before && (node == AllNodes || node == r.node)
	}))
}

// overdue reports whether a request has waited through maxPause without a disturbance. Such a period begins with the request, or at
// the end of a disturbance.
func (h *History) overdue(r *request) bool {
	until := min(r.ended, h.Now())
	calmFrom := func(t Time) bool {
		return r.sent <= t && t < until-maxPause && h.firstDisturbed(r.node, t+1, t+maxPause) == Never
	}
	return calmFrom(r.sent) || slices.ContainsFunc(h.disturbances, func(d *Disturbance) bool { return calmFrom(d.To) })
}

// Overdue reports whether Check would find a request without an answer. It may be called while the clients run.
func (h *History) Overdue() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.requestsLocked(h.overdue)) > 0
}

// checkRequests returns one violation at most: the oldest request is the likely cause, and the others wait behind it.
func (h *History) checkRequests() []Violation {
	late := h.requestsLocked(h.overdue)
	if len(late) == 0 {
		return nil
	}
	return []Violation{{Unanswered, fmt.Sprintf("%s, while %s was undisturbed for %v", late[0].name, late[0].node, maxPause), listRequests(late)}}
}
