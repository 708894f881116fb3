package metadata

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A Request is a list of changes. A deletion with the ID of an object spares a later one of the same name.
type Request struct {
	Owner   string          `json:"owner,omitempty"`
	Changes []object.Change `json:"changes"`
	DryRun  bool            `json:"dryRun,omitempty"` // plan, and change nothing
	// Client means that the changes are those of a client in a cluster, and may concern transient objects.
	Client bool `json:"client,omitempty"`
	// Lease, unless it is zero, is the only lease of the caller's node under which the request may be made.
	Lease uint64 `json:"-"`
	// IfEmpty, unless it is nil, returns the queues that must be empty for a change. Only the caller's node has it.
	IfEmpty func(object.Change) []object.Key `json:"-"`
}

// Apply brings objects to their wanted state as one change of the metadata, and returns the result of each, in the
// order of changes. When it returns, the change is durable and in force on this node. The error concerns all of them; on a node
// that does not lead it has errcode.Unavailable.
func (s *Store) Apply(ctx context.Context, r Request) ([]object.Result, error) {
	return s.writer().enqueue(&applyRequest{ctx: ctx, Request: r})
}

// enqueue waits until a request has had its turn.
func (s writer) enqueue(a *applyRequest) ([]object.Result, error) {
	if !s.IsLeader() && !syncs.Closed(s.stop) {
		return nil, errNotLeading
	}
	var err error
	if a.passwords, err = s.preparePasswords(a.ctx, a.Changes); err != nil {
		return nil, err
	}
	a.weight, a.turn = s.Weight(a.Changes...), turnOf(a.Request)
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
	weight    int     // see Store.Weight
	turn      turn

	done    bool
	results []object.Result
	err     error
}

func (a *applyRequest) end(results []object.Result, err error) {
	a.results, a.err, a.done = results, err, true
}

// A turn is where a request may stand in an entry of the log.
type turn uint8

const (
	// early requests create and change objects.
	early turn = iota
	// late requests delete exchanges, queues and bindings without a condition. They follow the early ones, which would otherwise
	// plan with an auto-delete exchange that they have removed.
	late
	// alone are dry runs, the other deletions, and changes of links and rules, which can delete queues: what they check must be
	// installed, and they may create objects as well.
	alone
)

func turnOf(r Request) turn {
	deletes := slices.ContainsFunc(r.Changes, func(c object.Change) bool { return c.Delete != "" })
	other := func(c object.Change) bool { return c.Delete != object.DeleteAlways || !catalog.IsTopology(c.Kind) }
	hasBuffers := func(c object.Change) bool { return catalog.HasBuffers(c.Kind) }
	switch {
	case r.DryRun || slices.ContainsFunc(r.Changes, hasBuffers) || deletes && slices.ContainsFunc(r.Changes, other):
		return alone
	case deletes:
		return late
	}
	return early
}

// bytesPerObject is how many bytes of a spec weigh as much as one more object.
const bytesPerObject = 1024

// Weight returns the work of changes as a number of ordinary objects. Those that a deletion takes with it count as well.
func (s *Store) Weight(changes ...object.Change) (n int) {
	for i := range changes {
		c := &changes[i]
		if n += 1 + len(c.Spec)/bytesPerObject; c.Delete != "" {
			n += s.Dependents(c.Key)
		}
	}
	return n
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

// maxTogether is the weight of the applications that share an entry, unless one has more.
const maxTogether = 500

// take returns the applications that share the next entry. All of them wait, so their order is free.
func (q *applyQueue) take() []*applyRequest {
	q.mu.Lock()
	defer q.mu.Unlock()
	n, weight := 1, q.list[0].weight
	for q.list[0].turn != alone && n < len(q.list) && q.list[n].turn != alone && weight+q.list[n].weight <= maxTogether {
		weight += q.list[n].weight
		n++
	}
	together := slices.Clone(q.list[:n])
	q.list = slices.Delete(q.list, 0, n)
	slices.SortStableFunc(together, func(a, b *applyRequest) int { return cmp.Compare(a.turn, b.turn) })
	return together
}

// applyTogether makes one entry of the log for applications, brings it into force, and ends them.
func (s writer) applyTogether(all []*applyRequest) {
	if syncs.Closed(s.stop) {
		fail(all, errcode.ErrClosed)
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
	locks, kept := make([]Locks, len(all)), make([][]object.Change, len(all))
	for i, a := range all {
		locks[i] = s.runtime.Lock(a.Request)
		kept[i] = locks[i].Kept()
	}
	p, err := s.planTogether(all, kept)
	var applied []catalog.Change
	if err == nil && p.command != nil && !all[0].DryRun {
		applied, err = s.commitCommand(all[0].ctx, s.entryFor(all, p), p.command)
	}
	s.runtime.EndReservations()
	for _, l := range locks {
		l.Unlock(applied)
	}
	s.runtime.DeleteUnbound(hosts) //nolint:errcheck // the next change tries again
	if err != nil {
		fail(all, err)
		return
	}
	for i, a := range all {
		a.end(locks[i].Answer(a.Changes, p.results[i]), nil)
	}
}

// refuses ends a request that may not be planned, and reports whether it has.
func (s writer) refuses(a *applyRequest) bool {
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
	p, err := s.writer().planTogether([]*applyRequest{a}, [][]object.Change{changes})
	if err == nil && p.command != nil {
		_, err = s.writer().commitCommand(context.Background(), commandEntry(p.command), p.command)
	}
	return err
}

// A plan is the outcome of applications that share an entry.
type plan struct {
	results [][]object.Result // by application
	command []byte            // nil if nothing changes
}

// planTogether plans applications on top of one another; kept are the remaining changes of each.
func (s writer) planTogether(all []*applyRequest, kept [][]object.Change) (p plan, err error) {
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
	d.Allow(max(s.FeatureLevel(), feature.Oldest))
	d.SealWith(s.o.Sealer)
	d.Strict(s.o.Strictness())
	d.Admit(s.runtime.Admission())
	d.Reserve(func(k object.Key) bool {
		_, declared := s.state.Get(k)
		return s.runtime.Reserve(k, declared)
	})
	if all[0].DryRun { // it is the only one
		d.Explain()
	}
	for i, a := range all {
		own = a.passwords
		d.For(s.clientOf(a))
		r, err := d.Plan(a.Owner, kept[i])
		if err != nil {
			return plan{}, err
		}
		p.results = append(p.results, r)
	}
	p.command, err = d.Command()
	return p, err
}
