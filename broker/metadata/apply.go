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

// A Request is a list of changes. A deletion with the ID of an object spares a later one of the same name.
type Request struct {
	Owner   string          `json:"owner,omitempty"`
	Changes []object.Change `json:"changes"`
	DryRun  bool            `json:"dryRun,omitempty"` // plan, and change nothing
	// Client means that the changes are those of a client in a cluster, and may concern transient objects.
	Client bool   `json:"client,omitempty"`
	Origin uint64 `json:"origin,omitempty"` // the client's connection, if the queue that it declares is exclusive
}

// Apply brings objects to their wanted state as one change of the metadata, and returns the result of each, in the
// order of changes. When it returns, the change is durable and in force on this node. The error concerns all of them; on a node
// that does not lead it has status.Unavailable.
func (s *Store) Apply(ctx context.Context, r Request) ([]object.Result, error) {
	return s.enqueue(&applyRequest{ctx: ctx, Request: r})
}

// enqueue waits until a request has had its turn.
func (s *Store) enqueue(a *applyRequest) ([]object.Result, error) {
	if !s.IsLeader() && !s.stopped() {
		return nil, errNotLeading
	}
	var err error
	if a.passwords, err = s.preparePasswords(a.ctx, a.Changes); err != nil {
		return nil, err
	}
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
	Request
	ctx       context.Context
	passwords *passwords
	caller    *Caller // nil on a single node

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
	return a.DryRun || slices.ContainsFunc(a.Changes, func(c object.Change) bool { return c.Delete != "" })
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
	n, changes := 1, len(q.list[0].Changes)
	if !q.list[0].exclusive() {
		for n < len(q.list) && !q.list[n].exclusive() && changes+len(q.list[n].Changes) <= maxTogether {
			changes += len(q.list[n].Changes)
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
	if all = slices.DeleteFunc(all, s.refuses); len(all) == 0 {
		return
	}
	hosts := hostsOf(all)
	if err := s.runtime.DeleteUnbound(hosts); err != nil {
		fail(all, err)
		return
	}
	locks := s.runtime.Lock(all[0].Changes, all[0].DryRun) // only the first may delete
	results, command, err := s.planTogether(all, locks.Kept())
	var applied []catalog.Change
	if err == nil && command != nil && !all[0].DryRun {
		applied, err = s.commit(all[0].ctx, entryFor(all, results, command))
	}
	s.runtime.EndReservations()
	locks.Unlock(applied)
	s.runtime.DeleteUnbound(hosts) //nolint:errcheck // the next change tries again
	for i, a := range all {
		switch {
		case err != nil:
			a.end(nil, err)
		case i == 0:
			a.end(locks.Answer(a.Changes, results[0]), nil)
		default:
			a.end(results[i], nil)
		}
	}
}

// refuses ends a request that may not be planned, and reports whether it has.
func (s *Store) refuses(a *applyRequest) bool {
	if err := s.admit(a); err != nil {
		a.end(nil, err)
	}
	return a.done
}

func fail(all []*applyRequest, err error) {
	for _, a := range all {
		a.end(nil, err)
	}
}

// hostsOf returns the virtual hosts that applications change.
func hostsOf(all []*applyRequest) (hosts []string) {
	for _, a := range all {
		for i := range a.Changes {
			if name := a.Changes[i].VirtualHost; name != "" && !slices.Contains(hosts, name) {
				hosts = append(hosts, name)
			}
		}
	}
	return hosts
}

// ApplyHeld deletes objects of any owner, also transient ones, for Runtime.DeleteUnbound, or for a function of Exclusively.
func (s *Store) ApplyHeld(changes []object.Change) error {
	a := &applyRequest{Request: Request{Owner: catalog.Anyone, Changes: changes, Client: true}}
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
	step := func() *passwords {
		s.CountChangeStep() // the work is slow if it was not prepared
		return own
	}
	d := s.state.Draft(catalog.Passwords{
		Hash:   func(password string) (string, error) { return step().hash(password) },
		Keys:   func(password string, salts []string) ([]string, error) { return step().scramKeys(password, salts) },
		Now:    time.Now,
		Verify: func(hash, password string) bool { return step().verify(hash, password) },
	})
	d.Strict(s.o.Strictness())
	d.Reserve(func(k object.Key) bool {
		_, declared := s.state.Get(k)
		return s.runtime.Reserve(k, declared)
	})
	if all[0].DryRun { // it is the only one
		d.Explain()
	}
	for i, a := range all {
		own = a.passwords
		changes := a.Changes
		if i == 0 {
			changes = first
		}
		d.For(s.clientLocked(a))
		r, err := d.Plan(a.Owner, changes)
		if err != nil {
			return nil, nil, err
		}
		results = append(results, r)
	}
	command, err = d.Command()
	return results, command, err
}
