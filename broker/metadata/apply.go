package metadata

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/broker/status"
)

// ApplyOptions of Apply.
type ApplyOptions struct {
	DryRun bool // plan, and change nothing
	// Wanted is called when it is the turn of the changes; if it returns false, nothing is changed. Nil is always.
	Wanted func() bool
}

// Apply brings objects to their wanted state as one change of the metadata, and returns the result of each, in the
// order of changes. When it returns, the change is durable and in force. The error concerns all of them; on a node
// that does not lead it has status.Unavailable.
func (s *Store) Apply(ctx context.Context, owner string, changes []object.Change, o ApplyOptions) ([]object.Result, error) {
	if !s.IsLeader() && !s.stopped() {
		return nil, errNotLeading
	}
	a := &applyRequest{ctx: ctx, owner: owner, changes: changes, dryRun: o.DryRun, wanted: o.Wanted, passwords: s.preparePasswords(ctx, changes)}
	s.waiting.add(a)
	s.change.Lock()
	defer s.change.Unlock()
	for !a.done {
		s.applyTogether(s.waiting.take())
	}
	return a.results, a.err
}

// applyRequest is one call of Apply. Once it waits, it belongs to the goroutine that holds Store.change.
type applyRequest struct {
	ctx       context.Context
	owner     string
	changes   []object.Change
	dryRun    bool
	passwords *passwords
	wanted    func() bool // see ApplyOptions

	done    bool
	results []object.Result
	err     error
}

func (a *applyRequest) end(results []object.Result, err error) {
	a.results, a.err, a.done = results, err, true
}

// exclusive reports whether the application cannot share an entry of the log with those before it: it deletes
// objects, whose dependents must already exist; or it is a dry run.
func (a *applyRequest) exclusive() bool {
	return a.dryRun || slices.ContainsFunc(a.changes, func(c object.Change) bool { return c.Delete != "" })
}

// applyQueue has the applications that wait for their turn, so that the first goroutine makes one entry of the log for all.
type applyQueue struct {
	mu   sync.Mutex
	list []*applyRequest // guarded by mu
}

func (q *applyQueue) add(a *applyRequest) {
	q.mu.Lock()
	q.list = append(q.list, a)
	q.mu.Unlock()
}

// maxTogether is how many changes share an entry, unless one application has more.
const maxTogether = 1000

// take returns the applications that share the next entry.
func (q *applyQueue) take() []*applyRequest {
	q.mu.Lock()
	defer q.mu.Unlock()
	n, changes := 1, len(q.list[0].changes)
	if !q.list[0].exclusive() {
		for n < len(q.list) && !q.list[n].exclusive() && changes+len(q.list[n].changes) <= maxTogether {
			changes += len(q.list[n].changes)
			n++
		}
	}
	together := slices.Clone(q.list[:n])
	q.list = slices.Delete(q.list, 0, n)
	return together
}

// applyTogether makes one entry of the log for applications, brings it into force, and ends them.
func (s *Store) applyTogether(all []*applyRequest) {
	if s.stopped() {
		fail(all, status.ErrClosed)
		return
	}
	if err := s.beginChange(all[0].ctx); err != nil {
		fail(all, err)
		return
	}
	if w := all[0].wanted; w != nil && !w() {
		all[0].end([]object.Result{{Outcome: object.Unchanged}}, nil)
		return
	}
	hosts := hostsOf(all)
	if err := s.runtime.DeleteUnbound(hosts); err != nil {
		fail(all, err)
		return
	}
	locks := s.runtime.Lock(all[0].changes, all[0].dryRun) // only the first may delete
	results, command, err := s.planTogether(all, locks.Kept())
	var applied []catalog.Change
	if err == nil && command != nil && !all[0].dryRun {
		applied, err = s.commit(all[0].ctx, commandEntry(command))
	}
	s.runtime.EndReservations()
	locks.Unlock(applied)
	s.runtime.DeleteUnbound(hosts) //nolint:errcheck // the next change tries again
	for i, a := range all {
		switch {
		case err != nil:
			a.end(nil, err)
		case i == 0:
			a.end(locks.Answer(a.changes, results[0]), nil)
		default:
			a.end(results[i], nil)
		}
	}
}

func fail(all []*applyRequest, err error) {
	for _, a := range all {
		a.end(nil, err)
	}
}

// hostsOf returns the virtual hosts that applications change.
func hostsOf(all []*applyRequest) (hosts []string) {
	for _, a := range all {
		for i := range a.changes {
			if name := a.changes[i].VirtualHost; name != "" && !slices.Contains(hosts, name) {
				hosts = append(hosts, name)
			}
		}
	}
	return hosts
}

// ApplyHeld makes changes for Runtime.DeleteUnbound, or for a function of Exclusively.
func (s *Store) ApplyHeld(owner string, changes []object.Change) error {
	a := &applyRequest{owner: owner, changes: changes}
	_, command, err := s.planTogether([]*applyRequest{a}, changes)
	if err == nil && command != nil {
		_, err = s.commit(context.Background(), commandEntry(command))
	}
	return err
}

// planTogether plans applications on top of one another; first are the remaining changes of the first one.
func (s *Store) planTogether(all []*applyRequest, first []object.Change) (results [][]object.Result, command []byte, err error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	var own *passwords // of the current application
	d := s.state.Draft(catalog.Passwords{
		Hash:   func(password string) (string, error) { return own.hash(password) },
		Keys:   func(password string, salts []string) ([]string, error) { return own.scramKeys(password, salts) },
		Now:    time.Now,
		Verify: func(hash, password string) bool { return own.verify(hash, password) },
	})
	d.Strict(s.o.Strictness())
	d.Reserve(func(k object.Key) bool {
		_, declared := s.state.Get(k)
		return s.runtime.Reserve(k, declared)
	})
	if all[0].dryRun { // it is the only one
		d.Explain()
	}
	for i, a := range all {
		own = a.passwords
		changes := a.changes
		if i == 0 {
			changes = first
		}
		r, err := d.Plan(a.owner, changes)
		if err != nil {
			return nil, nil, err
		}
		results = append(results, r)
	}
	command, err = d.Command()
	return results, command, err
}
