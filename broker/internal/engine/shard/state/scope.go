package state

import (
	"cmp"
	"maps"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/checkpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/divergence"
	"github.com/turnstone-mq/turnstone/broker/internal/model/keyindex"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
)

// CaptureScope captures a part of the state, for the comparison of a shard with a detached replica. Only package
// check calls it, so the linker leaves it out of a release.
func (r *Replica) CaptureScope(scope *divergence.Scope) *checkpoint.State {
	c := &checkpoint.State{Watermarks: r.Members.Watermarks.Clone()}
	r.Transactions.capture(c)
	r.Clients.captureScope(c, scope)
	for id, runs := range scope.Items {
		if q := r.Queues.Get(id); q != nil {
			var all checkpoint.State
			q.capture(&all)
			q.snapshotWork().capture(&all)
			c.AddItems(&all, runs.Overlap)
		}
	}
	for name := range scope.Claims {
		c.Claims = append(c.Claims, record.Claim{ClaimName: name, Holder: r.Members.Claims.Holder(name)})
	}
	var named Dedup
	for key := range scope.Dedup {
		named.Table.Set(key, r.Dedup.Table.Get(key))
	}
	named.capture(c)
	for t := range scope.Topics {
		if ref := r.Retained.position(Topic{r.knownHost(t.VirtualHost), t.Name}); ref.Index != 0 {
			c.Retained = append(c.Retained, checkpoint.Retained{VirtualHost: t.VirtualHost, Topic: t.Name, Ref: ref})
		}
	}
	for k := range scope.Documents {
		if e := r.Documents.Get(r.knownHost(k.VirtualHost), k.Name); e.Ref.Index != 0 {
			one := keyindex.New()
			one.Set(k.Name, e)
			c.Documents = append(c.Documents, checkpoint.Documents{VirtualHost: k.VirtualHost, Index: one})
		}
	}
	r.Delays.captureScope(c, scope)
	return c
}

// captureScope captures the named clients, and the sessions of the named queues.
func (cs *Clients) captureScope(c *checkpoint.State, scope *divergence.Scope) {
	ids := slices.AppendSeq(slices.Collect(maps.Keys(scope.Clients)), maps.Keys(scope.Items))
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		if p := cs.producers[id]; p != nil {
			p.capture(c)
		}
		s := cs.Session(id)
		if s == nil {
			continue
		}
		s.capture(c, cs.sessions[s])
		if w := cs.replica.Wills.Of(s); w != nil && scope.Clients[id] {
			w.capture(c, s)
		}
	}
}

// captureScope captures the named messages, and the messages of the wills that c has.
func (ds *Delays) captureScope(c *checkpoint.State, scope *divergence.Scope) {
	r, named := ds.replica, make(map[checkpoint.Delayed]bool)
	maps.Copy(named, scope.Delayed)
	for _, w := range c.Wills {
		named[checkpoint.Delayed{VirtualHost: r.Queues.Get(w.Queue).Host.name, Due: w.Due, Ref: w.Ref}] = true
	}
	for n := range named {
		d := Delayed{r.knownHost(n.VirtualHost), n.Ref}
		w := r.Wills.Of(r.Wills.scheduled[d])
		if e, moves := ds.moving[d]; moves && e.Due == n.Due || w != nil && w.reserved && w.due == n.Due || ds.schedule.Has(n.Due, d) {
			c.Delayed = append(c.Delayed, n)
		}
	}
}

// position returns where the log has the retained message of a topic; zero if it has none.
func (rt *Retained) position(t Topic) queue.Ref {
	ref := cmp.Or(rt.unread[t], rt.misplaced[t])
	if ref.Index == 0 && rt.counts[t.Host] > 0 && rt.replica.owns(t.Host, t.Name) {
		at, _ := t.Host.retained.Position(t.Name)
		ref = queue.Ref(at)
	}
	return ref
}

// knownHost is hostOf for a question: it returns nil for a virtual host without data.
func (r *Replica) knownHost(name string) *Host { return cmp.Or(r.hosts[name], r.set.Host(name)) }
