package history

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// ask records a request to node a, which ends after some steps.
func (s script) ask(steps ...func()) {
	defer s.Ask("a", "SUBSCRIBE")()
	for _, step := range steps {
		step()
	}
}

func wait(d time.Duration) func() { return func() { time.Sleep(d) } }

func (s script) outage(node string, d time.Duration) func() {
	return func() {
		end := s.Disturb(node, s.Now())
		time.Sleep(d)
		end(s.Now())
	}
}

var requestHistories = []example{
	{"a request is answered in time", "", func(s script) {
		s.ask(wait(maxPause))
		time.Sleep(time.Minute)
	}},
	{"a request is answered late", Unanswered, func(s script) { s.ask(wait(maxPause + time.Second)) }},
	{"a request is never answered", Unanswered, func(s script) {
		s.Ask("a", "SUBSCRIBE")
		time.Sleep(time.Minute)
	}},
	{"a request waits for a disturbed node", "", func(s script) { s.ask(s.outage("a", time.Minute), wait(maxPause)) }},
	{"a request waits for a node that stays disturbed", "", func(s script) {
		s.Disturb("a", s.Now())
		s.ask(wait(time.Minute))
	}},
	{"a request waits while another node is disturbed", Unanswered, func(s script) { s.ask(s.outage("b", time.Minute)) }},
	{"a request outlasts the recovery", Unanswered, func(s script) { s.ask(s.outage("a", time.Minute), wait(maxPause+time.Second)) }},
	{"a fault ends a request that is late already", Unanswered, func(s script) {
		s.ask(wait(maxPause+time.Second), s.outage("a", time.Second))
	}},
	{"a request waits through stalls of the machine", "", func(s script) {
		s.ask(wait(maxPause/2), s.outage(AllNodes, time.Second), wait(maxPause-time.Second), s.outage(AllNodes, time.Second))
	}},
}

func TestWaitingRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := New()
		h.Ask("a", "PINGREQ")()
		h.Ask("a", "SUBSCRIBE")
		h.Ask("b", "PUBLISH")
		time.Sleep(maxPause)
		if got := h.Waiting("a", Never); len(got) != 1 || !strings.Contains(got[0], "SUBSCRIBE") || h.Overdue() {
			t.Errorf("after %v, %q wait for a and Overdue is %t; want SUBSCRIBE and false", maxPause, got, h.Overdue())
		}
		time.Sleep(time.Second)
		named := func(v Violation) bool { return strings.Contains(strings.Join(v.Evidence, "\n"), "PUBLISH, on b") }
		if found := h.Check(true); !h.Overdue() || !slices.ContainsFunc(found, named) {
			t.Errorf("a second later, Overdue is %t and Check finds %q; want true and PUBLISH", h.Overdue(), found)
		}
	})
}
