package soak

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

const (
	// answerTimeout is how long a request may wait for its answer.
	answerTimeout = 15 * time.Second
	// clientTimeout is the deadline of the calls that have one. It is longer, so a call that times out is a fault before its client
	// sees an error, which the end of a life would excuse.
	clientTimeout = 2 * answerTimeout
	// maxInterrupted is how long a request may have waited when the end of a life is due, and still be interrupted by it.
	maxInterrupted = 250 * time.Millisecond
	// dumpTimeout is how long each way to get the broker's goroutines may take.
	dumpTimeout = 5 * time.Second
	// maxListed is how many waiting requests a fault names.
	maxListed = 12
)

// requests are the calls of clients that wait for one process.
type requests struct {
	mu      sync.Mutex
	waiting map[*call]struct{} // guarded by mu
}

type call struct {
	name  string
	began time.Time
}

// begin records a call, and runs onLate in another goroutine unless the call is done within answerTimeout.
func (r *requests) begin(name string, onLate func()) (done func()) {
	c, late := &call{name, time.Now()}, time.AfterFunc(answerTimeout, onLate)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.waiting == nil {
		r.waiting = make(map[*call]struct{})
	}
	r.waiting[c] = struct{}{}
	return func() {
		late.Stop()
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.waiting, c)
	}
}

func (r *requests) oldestFirst() []*call {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.SortedFunc(maps.Keys(r.waiting), func(a, b *call) int { return a.began.Compare(b.began) })
}

// list returns a line for each of the oldest calls.
func (r *requests) list() string {
	var text strings.Builder
	calls := r.oldestFirst()
	for _, c := range calls[:min(len(calls), maxListed)] {
		fmt.Fprintf(&text, "\n%10.3f s  %s", time.Since(c.began).Seconds(), c.name)
	}
	if len(calls) > maxListed {
		fmt.Fprintf(&text, "\n    … and %d more", len(calls)-maxListed)
	}
	return text.String()
}

// awaitAnswers delays the end of a life until its older requests are answered, or one is late. Lives are shorter than answerTimeout,
// so their ends would otherwise hide every hang. Clients go on meanwhile, and the end interrupts their later requests.
func (l *life) awaitAnswers() {
	for limit := time.Now().Add(-maxInterrupted); !l.over.Load(); time.Sleep(10 * time.Millisecond) {
		if calls := l.requests.oldestFirst(); len(calls) == 0 || calls[0].began.After(limit) {
			return
		}
	}
}

func (b *broker) unanswered(l *life) {
	b.abandon(l, fmt.Sprintf("a request has no answer after %v", answerTimeout))
}

// abandon records a fault with the requests that wait, saves the goroutines and ends the process, which ends all calls. It does nothing
// to a life that is over. Any goroutine may call it.
func (b *broker) abandon(l *life, why string) {
	waiting := l.requests.list()
	if l.over.Swap(true) {
		return
	}
	b.faults.add(nil, "life %d: %s. The broker's goroutines are in the file goroutines, or at the end of the log. Requests that wait:%s", l.number, why, waiting)
	ctx, cancel := context.WithTimeout(context.Background(), dumpTimeout)
	defer cancel()
	if stacks, err := l.admin.Goroutines(ctx); err == nil {
		os.WriteFile(b.file("goroutines"), stacks, 0o600) //nolint:errcheck // the log gets them too
	}
	l.Stop(syscall.SIGQUIT, dumpTimeout)
}
