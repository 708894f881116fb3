package client

import (
	"context"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// Documents is the handle of a virtual host's documents in one shard. It reads this node's replica, which may be behind; see Store.CatchUp.
type Documents struct {
	host  *Host
	Shard *Shard
}

// DocumentsOf returns the documents in the shard of an owner. They stay in the owner's first shard when shards are added.
func (h *Host) DocumentsOf(owner string) (d Documents) {
	for s := range h.store.ShardsEverFor(h.Name(), owner) {
		return h.DocumentsIn(s)
	}
	panic("a name has no shard")
}

// DocumentsIn returns the documents in a shard.
func (h *Host) DocumentsIn(s *Shard) Documents { return Documents{h, s} }

// ask runs a function on the shard's goroutine, also while the shard holds writers back.
func (d Documents) ask(fn func() error) (err error) {
	if !d.Shard.AskGroup(func(*raftgroup.Group) { err = fn() }) {
		return errcode.ErrClosed
	}
	return err
}

// Read is shard.Shard.ReadDocument.
func (d Documents) Read(key string) (value []byte, index uint64, err error) {
	err = d.ask(func() (err error) {
		value, index, err = d.Shard.ReadDocument(d.host.State(), key)
		return err
	})
	return value, index, err
}

// Hold reports whether all conditions hold at one moment.
func (d Documents) Hold(conditions []shardrpc.Condition) (all bool, err error) {
	err = d.ask(func() error {
		all = true
		for _, c := range conditions {
			all = all && d.Shard.Replica.Documents.Get(d.host.State(), c.Key).Ref.Index == c.Index
		}
		return nil
	})
	return all, err
}

// HasNotices reports whether notices of earlier edits may still be on their way to their queues.
func (d Documents) HasNotices() (some bool, err error) {
	err = d.ask(func() error {
		some = d.Shard.Replica.Delays.HasDue(d.Shard.NoticeTime())
		return nil
	})
	return some, err
}

// Keys returns up to limit keys with a prefix, from one on, in their order.
func (d Documents) Keys(prefix, from string, limit int) (keys []string, err error) {
	err = d.ask(func() error {
		x, now := d.Shard.Replica.Documents.Of(d.host.State()), d.host.store.Now()/1000
		if x == nil {
			return nil
		}
		for key, e := range x.From(max(prefix, from)) {
			if len(keys) == limit || len(key) < len(prefix) || string(key[:len(prefix)]) != prefix {
				break
			}
			if !e.HasExpired(now) {
				keys = append(keys, string(key))
			}
		}
		return nil
	})
	return keys, err
}

// maxWaitingNotices is from how many delayed messages on a writer waits for earlier notices, as a large edit always does. The limit of
// delayed messages does not apply to notices, since other clients can use that up for weeks.
const maxWaitingNotices = 4096

// Edit has the leader carry out an edit, and returns when this node's replica has it. The error may be shardrpc.ErrConflict. After an error
// with errcode.Unavailable the edit may still take effect.
func (d Documents) Edit(ctx context.Context, e *shardrpc.Edit) error {
	st := d.host.store
	if len(e.Notices) > 0 && (d.host.Delayed() > maxWaitingNotices || e.IsLarge()) {
		if some, _ := d.HasNotices(); some {
			st.transport().awaitDue(ctx, d.Shard)
		}
	}
	done := make(chan error, 1)
	st.transport().edit(d, e, func(err error) { done <- err })
	select {
	case err := <-done:
		if err == nil && st.Forwards() {
			d.Shard.AwaitApplied(ctx, d.Shard.rpc.Applied()) //nolint:errcheck // it is committed, and a later edit notices a replica that is behind
		}
		return err
	case <-ctx.Done():
		return errcode.Wrapf(errcode.Unavailable, shard.ErrUnknownOutcome, "shard %d does not respond: check the members of the cluster", d.Shard.Number())
	}
}

func (local) edit(d Documents, e *shardrpc.Edit, done func(error)) {
	d.Shard.Post(&shard.EditOp{Edit: e, In: d.host.State(), Done: done})
}

func (forwarded) edit(d Documents, e *shardrpc.Edit, done func(error)) {
	e.Host = d.host.store.reference(d.host.State())
	d.Shard.rpc.Send(e, func(refusals []sequence.Refusal, err error) { done(d.Shard.outcome(refusals, err)) })
}
