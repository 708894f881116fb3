package soak

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

// began is when the test began: times of events count from it.
var began = time.Now()

// history is the clients' operations on one object, such as a queue, oldest first. It belongs to one goroutine.
type history struct {
	name   string
	soak   *soak
	life   int // in which operations are done now
	events []event
	origin int // the event that made the object
	offset int // events that were dropped
}

// event is one operation, or one observation.
type event struct {
	at   time.Duration
	life int
	// first and last are the messages that it is about; none, when last is lower, means that it may matter to every message.
	first, last int
	also        []int
	text        string
}

func (e *event) names(number int) bool {
	return number >= e.first && number <= e.last || slices.Contains(e.also, number)
}

// maxEvents is how many events a history keeps at least.
const maxEvents = 50_000

func (h *history) story() *history { return h }

func (h *history) note(first, last int, format string, args ...any) {
	if len(h.events) >= 2*maxEvents {
		h.offset += maxEvents
		h.origin = max(0, h.origin-maxEvents)
		h.events = append(h.events[:0], h.events[maxEvents:]...)
	}
	h.events = append(h.events, event{time.Since(began), h.life, first, last, nil, fmt.Sprintf(format, args...)})
}

// these notes an event that is about some messages.
func (h *history) these(numbers []int, format string, args ...any) {
	h.note(0, 0, format, args...)
	h.events[len(h.events)-1].also = numbers
}

// begin notes how the object was made.
func (h *history) begin(format string, args ...any) {
	h.all(format, args...)
	h.origin = len(h.events) - 1
}

// all notes an event that may matter to every message.
func (h *history) all(format string, args ...any) { h.note(0, -1, format, args...) }

// everything stands for all messages.
const everything = -2

// about returns the shortest history that explains a message: how the object was made, and from the first operation with the
// message on the events that name it or may matter to every message.
func (h *history) about(number int) string {
	var b strings.Builder
	skipped, seen := h.offset, number < 0
	for i, e := range h.events {
		named := e.names(number)
		seen = seen || named
		if number != everything && i != h.origin && (!seen || e.first <= e.last && !named) && i < len(h.events)-3 {
			skipped++
			continue
		}
		if skipped > 0 {
			fmt.Fprintf(&b, "      … %d operations\n", skipped)
			skipped = 0
		}
		fmt.Fprintf(&b, "%10.3f  life %d  %s\n", e.at.Seconds(), e.life, e.text)
	}
	return b.String()
}

// errWrong ends the work with an object that is not as it must be: later errors are a consequence.
var errWrong = errors.New("the object is not as it must be")

// left takes the error with which the work in a life ended. Those of a process that has ended, or is about to, mean nothing:
// a request that waited too long before that is a fault already.
func (h *history) left(l *life, err error) {
	if err != nil {
		h.all("the work ends with %v", err)
	}
	if err == nil || errors.Is(err, errWrong) || l.over.Load() {
		return
	}
	select {
	case <-l.Done():
		if l.crashed { // which is a fault of its own
			return
		}
	case <-time.After(time.Second):
	}
	h.soak.faults.add(h, "an operation fails while the broker runs: %v", err)
}

// faults are the promises that the broker broke.
type faults struct {
	mu    sync.Mutex
	file  string // gets the histories as they are at the time of the fault
	found []string
	notes []string
}

// maxFaults is how many are reported: later ones are mostly consequences.
const maxFaults = 10

// add adds a fault; h is the history of the object, with the message that it is about first, or nil.
func (f *faults) add(h *history, format string, args ...any) { f.about(h, -1, format, args...) }

func (f *faults) about(h *history, number int, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.found) >= maxFaults {
		return
	}
	if h != nil {
		story := h.about(number)
		text = h.name + ": " + text
		if lines := strings.Split(story, "\n"); len(lines) > 60 {
			story = fmt.Sprintf("      … %d lines before, which the file has\n%s", len(lines)-60, strings.Join(lines[len(lines)-60:], "\n"))
		}
		f.write("fault: " + text + "\n" + h.about(number) + "\nall operations:\n" + h.about(everything) + "\n")
		text += "\n" + story
	} else {
		f.write("fault: " + text + "\n")
	}
	f.found = append(f.found, text)
}

func (f *faults) write(text string) {
	file, err := os.OpenFile(f.file, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return // the test reports it as well
	}
	defer file.Close()     //nolint:errcheck // the same
	file.WriteString(text) //nolint:errcheck // the same
}

// note adds a remark to the result that is no fault.
func (f *faults) note(format string, args ...any) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.notes = append(f.notes, fmt.Sprintf(format, args...))
}

func (f *faults) any() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.found) > 0
}
