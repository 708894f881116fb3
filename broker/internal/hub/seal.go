package hub

import (
	"context"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/ephemeral"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A seal keeps a virtual host empty until the catalogue has decided about its deletion. It refuses publishers, documents and persistent
// sessions, and locks the clean sessions and exclusive queues as claims lock the other queues. It is an ephemeral object, so it reaches all
// nodes and ends with its lease. On the other nodes it is its own proxy.
type seal struct {
	host   *VirtualHost
	ref    *ephemeral.Ref // nil in a proxy
	locked []*Queue
	ending sync.Once
}

// sealHere seals the virtual host on this node, and reports whether the node has no message of it.
func (v *VirtualHost) sealHere() (s *seal, empty bool) {
	s = &seal{host: v}
	v.state.Seals.Add(1)
	for _, q := range append(v.Queues.Append(nil), v.sessions.Queues()...) {
		if in := q.Shard(); in != nil && in.IsLeader() && !isEmpty(q) { // it may be too new to have a claim
			return s, false
		}
		if q.Ephemeral().Home().Away() { // its node cannot tell whether it is empty
			return s, false
		}
		if q.Ephemeral() == nil || q.IsProxy() {
			continue
		}
		asked, err := q.LockForDeletion(shard.Condition{Without: shard.Everything}, true, new(int))
		if err != nil || asked.Others != nil { // the other deletion may fail, and unlock it
			return s, false
		}
		if asked.Mine {
			s.locked = append(s.locked, q)
		}
	}
	return s, v.storesNothing()
}

// isWriting reports whether this node is storing a retained message, a document or a persistent session of the virtual host.
func (v *VirtualHost) isWriting() bool { return v.state.IsWriting() || v.state.Retained().HasStaged() }

// storesNothing reports whether this node is not writing, and knows of no retained or delayed message and no persistent session.
func (v *VirtualHost) storesNothing() bool {
	return !v.isWriting() && v.state.RetainedCount() == 0 && v.state.Delayed() == 0 && v.persistentSessions() == 0
}

// seal seals the virtual host on all nodes. The caller ends the result, also after an error.
func (v *VirtualHost) seal(ctx context.Context) (*seal, error) {
	s, empty := v.sealHere()
	if empty {
		node := v.hub.store.Ephemerals()
		s.ref = node.NewRef(node.Tenure())
		s.ref.Begin(s, s.record())
		if err := s.ref.AwaitVisible(ctx); err != nil {
			return s, err
		}
		if err := v.state.AwaitStaged(ctx, everyTopic); err != nil { // on other nodes, before the seal reached them
			return s, err
		}
		if err := v.documents.CatchUp(ctx); err != nil { // for what other nodes have confirmed before their seals
			return s, err
		}
		documents, err := v.countDocuments(ctx)
		if err != nil {
			return s, err
		}
		empty = v.storesNothing() && documents == object.Data{}
	}
	if !empty || s.ref.Objected() {
		return s, errcode.Errorf(errcode.Precondition, "vhost '%s' not empty", v.Name())
	}
	return s, nil
}

func (s *seal) record() *ephemeral.Seal {
	return &ephemeral.Seal{Place: ephemeral.Place{VirtualHost: s.host.Name(), Revision: s.host.created}}
}

func (s *seal) Describe(send func(ephemeral.Record)) { send(s.record()) }
func (*seal) Counts() ephemeral.Counts               { return ephemeral.Counts{} }
func (*seal) Apply(ephemeral.Record)                 {}
func (s *seal) Yield(lost bool)                      { s.End(lost) }

// End unlocks the queues. It is idempotent.
func (s *seal) End(bool) {
	s.ending.Do(func() {
		s.ref.End()
		s.host.state.Seals.Add(-1)
		for _, q := range s.locked {
			q.UnlockDeletion()
		}
	})
}
