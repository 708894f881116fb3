package metadata

import (
	"cmp"
	"context"
	"slices"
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
	// Checked, unless it is zero, is the revision at which the caller has looked into the buffers that the changes may delete. The request
	// fails with errcode.Precondition if one of them is newer.
	Checked uint64 `json:"checked,omitempty"`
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
	a.weight, a.turn, a.done = s.Weight(a.Changes...), turnOf(a.Request), make(chan struct{})
	a.weight += len(a.Changes) * s.runtime.NameWeight(a.host())
	s.waiting.add(a)
	select {
	case <-a.done:
	case s.change <- struct{}{}:
		defer s.change.Unlock()
		for !syncs.Closed(a.done) {
			s.applyTogether(s.waiting.take())
		}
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
	start     uint64 // see line

	done    chan struct{} // closed when the results or the error are set
	results []object.Result
	err     error
}

// host returns the virtual host in whose turn the request is made; empty for objects that are in none.
func (a *applyRequest) host() string {
	if len(a.Changes) == 0 {
		return ""
	}
	return a.Changes[0].VirtualHost
}

func (a *applyRequest) end(results []object.Result, err error) {
	a.results, a.err = results, err
	close(a.done)
}

// A turn is where a request may stand in an entry of the log.
type turn uint8

const (
	// early requests create and change objects.
	early turn = iota
	// late requests delete exchanges, queues and bindings without a condition. They follow the early ones, which would otherwise
	// plan with an auto-delete exchange that they have removed.
	late
	// alone are dry runs, the other deletions, and changes of links and rules, which can delete queues. They plan with the
	// installed catalogue, and may create objects as well.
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
	p, err := s.planTogether(all)
	if err == nil && p.command != nil && !all[0].DryRun {
		err = s.commitCommand(all[0].ctx, s.entryFor(all, p), p.command)
	}
	s.runtime.EndReservations()
	s.runtime.DeleteUnbound(hosts) //nolint:errcheck // the next change tries again
	if err != nil {
		fail(all, err)
		return
	}
	for i, a := range all {
		a.end(p.results[i], nil)
	}
}

// refuses ends a request that may not be planned, and reports whether it has.
func (s writer) refuses(a *applyRequest) bool {
	err := cmp.Or(s.admit(a), s.checkBuffers(a.Request))
	if err != nil {
		a.end(nil, err)
	}
	return err != nil
}

// checkBuffers returns an error if a request may delete a buffer that its caller has not seen.
func (s writer) checkBuffers(r Request) error {
	for i := range r.Changes {
		if r.Checked == 0 || !catalog.HasBuffers(r.Changes[i].Kind) {
			continue
		}
		o, exists := s.Get(r.Changes[i].Key)
		if !exists {
			continue
		}
		for _, k := range catalog.BuffersOf(&o) {
			if s.IDOf(k) > r.Checked {
				return errcode.Errorf(errcode.Precondition, "queue '%s' in vhost '%s' has just been created", k.Name, k.VirtualHost)
			}
		}
	}
	return nil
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
	p, err := s.writer().planTogether([]*applyRequest{a})
	if err == nil && p.command != nil {
		err = s.writer().commitCommand(context.Background(), commandEntry(p.command), p.command)
	}
	return err
}

// A plan is the outcome of applications that share an entry.
type plan struct {
	results [][]object.Result // by application
	command []byte            // nil if nothing changes
}

// planTogether plans applications on top of one another.
func (s writer) planTogether(all []*applyRequest) (p plan, err error) {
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
	for _, a := range all {
		own = a.passwords
		d.For(s.clientOf(a))
		r, err := d.Plan(a.Owner, a.Changes)
		if err != nil {
			return plan{}, err
		}
		p.results = append(p.results, r)
	}
	p.command, err = d.Command()
	return p, err
}
