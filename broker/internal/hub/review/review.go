// Package review makes rights hold for as long as they are used. A consumer, or anything else that goes on after it was permitted, is a
// Use. The hub reviews all uses after each change of rights, and ends those that are no longer allowed.
//
// A review skips a use whose rules are the same as at its last check, so it costs a few lookups for each client that a change does not
// concern. The uses of a peer whose rights a server decides are also asked about again, whenever the server's answers are outdated.
package review

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A Check returns why a peer may not have something. Any goroutine may call it.
type Check func(*auth.Access) error

// A Use is the use of a right.
type Use struct {
	Access *auth.Access
	Check  Check
	// End is called at most once, in a goroutine of its own, with the error of Check.
	End func(why error)
}

// A watched is a use in a Set.
type watched struct {
	Use
	checked auth.Rules // by Review
	asked   answers    // by AskAgain
}

// answers identify what a server's consent rests on. The rules count, because the server is not asked about what a role allows.
type answers struct {
	rules               auth.Rules
	revision, cacheDrop uint64
}

// A Set has the uses of one node. Its methods are safe for concurrent use, but only one goroutine calls Review.
type Set struct {
	authority *auth.Authority
	running   *crash.Group
	ended     atomic.Uint64
	ending    atomic.Int64 // calls of Use.End that have not returned

	mu        sync.Mutex
	all       map[*watched]struct{} // guarded by mu
	delegated map[*watched]struct{} // guarded by mu; those of all whose rights a server decides
	asking    map[string]bool       // guarded by mu; the login sources whose servers are being asked
}

// New returns an empty set, whose goroutines belong to a group.
func New(authority *auth.Authority, running *crash.Group) *Set {
	return &Set{
		authority: authority, running: running,
		all: make(map[*watched]struct{}), delegated: make(map[*watched]struct{}), asking: make(map[string]bool),
	}
}

// Watch adds a use that has just been permitted, until release is called. Release is idempotent.
func (s *Set) Watch(u Use) (release func()) {
	w := &watched{Use: u, checked: u.Access.Rules()}
	isDelegated := u.Access.IsDelegated()
	if isDelegated {
		w.asked = s.answersOf(u.Access)
	}
	s.mu.Lock()
	s.all[w] = struct{}{}
	if isDelegated {
		s.delegated[w] = struct{}{}
	}
	s.mu.Unlock()
	s.endFor(w, u.Check(u.Access.Presuming())) // a review may have passed since the permission
	return func() { s.remove(w) }
}

// remove reports whether the set had a use.
func (s *Set) remove(w *watched) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, had := s.all[w]
	delete(s.all, w)
	delete(s.delegated, w)
	return had
}

// endFor ends a use, unless the result of its check is nil.
func (s *Set) endFor(w *watched, why error) {
	if why != nil && s.remove(w) {
		s.ended.Add(1)
		s.ending.Add(1)
		s.running.Go(func() { // ends when the queue of the use has answered
			defer s.ending.Add(-1)
			w.End(why)
		})
	}
}

// endTimeout is how long AwaitEnds waits. A use has stopped on this node long before, but its queue may not answer.
const endTimeout = 200 * time.Millisecond

// AwaitEnds waits a moment for the uses that are ending.
func (s *Set) AwaitEnds() {
	for deadline := time.Now().Add(endTimeout); s.ending.Load() > 0 && time.Now().Before(deadline); {
		time.Sleep(time.Millisecond)
	}
}

func (s *Set) list(uses map[*watched]struct{}) []*watched {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.AppendSeq(make([]*watched, 0, len(uses)), maps.Keys(uses))
}

// Review ends the uses that the broker's own rules no longer allow. It does not wait.
func (s *Set) Review() {
	for _, w := range s.list(s.all) {
		if rules := w.Access.Rules(); rules != w.checked {
			w.checked = rules
			s.endFor(w, w.Check(w.Access.Presuming()))
		}
	}
}

// AskAgain begins to end the uses that their servers no longer allow. It skips a login source while an earlier round asks that.
func (s *Set) AskAgain() {
	bySource := make(map[string][]*watched)
	for _, w := range s.list(s.delegated) {
		source := w.Access.LoginSource()
		bySource[source] = append(bySource[source], w)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for source, uses := range bySource {
		if s.asking[source] {
			continue
		}
		s.asking[source] = true
		s.running.Go(func() { // ends at the first question without an answer
			s.ask(uses)
			s.mu.Lock()
			defer s.mu.Unlock()
			delete(s.asking, source)
		})
	}
}

// maxQuestions bounds the checks that wait for one source's server at a time.
const maxQuestions = 8

// ask checks the uses of one source whose answers are outdated. They go on while the server gives no answer.
func (s *Set) ask(uses []*watched) {
	var questions crash.Group
	defer questions.Wait()
	var failed atomic.Bool
	slots := make(chan struct{}, maxQuestions)
	for _, w := range uses {
		now := s.answersOf(w.Access)
		if now == w.asked {
			continue
		}
		slots <- struct{}{}
		if failed.Load() {
			return
		}
		questions.Go(func() { // ends with the source's timeout, or with the peer's connection
			defer func() { <-slots }()
			err := w.Check(w.Access)
			if errors.Is(err, auth.ErrBusy) {
				failed.Store(true)
				return
			}
			w.asked = now
			s.endFor(w, err)
		})
	}
}

func (s *Set) answersOf(a *auth.Access) answers {
	return answers{a.Rules(), a.Revision(), s.authority.LastCacheDrop()}
}

// Ended counts the uses that reviews have ended.
func (s *Set) Ended() uint64 { return s.ended.Load() }
