package ephemeral

import (
	"errors"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/stream"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/claim"
)

// Taken has the keys of the messages that a node's objects have taken, and that their publishers may still repeat through any node. It is
// to a home what the deduplication entries are to a shard (package dedup), and needs no log: it ends with the objects. It is safe for
// concurrent use.
type Taken struct {
	mu   sync.Mutex
	keys map[record.DedupKey]bool // guarded by mu; true after a call of Publishers
	// lacking has the objects that have refused a message which others have taken; guarded by mu.
	lacking map[record.DedupKey][]uint64
}

// Add adds a key, and reports whether it is new. Otherwise the caller offers the message only to the objects that lack it.
func (t *Taken) Add(k record.DedupKey) (isNew bool, lacking []uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, known := t.keys[k]; known {
		lacking = t.lacking[k]
		delete(t.lacking, k)
		return false, lacking
	}
	if t.keys == nil {
		t.keys = make(map[record.DedupKey]bool)
	}
	t.keys[k] = false
	return true, nil
}

// Refused records that an object has refused the message of a key.
func (t *Taken) Refused(k record.DedupKey, object uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, known := t.keys[k]; !known {
		return
	}
	if t.lacking == nil {
		t.lacking = make(map[record.DedupKey][]uint64)
	}
	t.lacking[k] = append(t.lacking[k], object)
}

// Remove is the reverse of Add.
func (t *Taken) Remove(k record.DedupKey) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.keys, k)
	delete(t.lacking, k)
}

func (t *Taken) clear() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.keys, t.lacking = nil, nil
}

// Publishers adds to a set the publishers of the keys that were there at the last call already.
func (t *Taken) Publishers(set map[uint64]bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for k, old := range t.keys {
		if t.keys[k] = true; old {
			set[k.Producer] = true
		}
	}
	if len(t.keys) == 0 {
		t.keys, t.lacking = nil, nil // a map keeps the memory of its largest size
	}
}

// RemoveOf removes the keys that the last call of Publishers has seen, of some publishers.
func (t *Taken) RemoveOf(publishers map[uint64]bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for k, old := range t.keys {
		if old && publishers[k.Producer] {
			delete(t.keys, k)
			delete(t.lacking, k)
		}
	}
}

// Forget removes the keys of a publisher's messages on all nodes, and then calls done, which must not block. A node that has continued
// the publisher cannot know which homes have them.
//
// Forget fails with ErrLeaseLost if the publisher's claim, which may be nil, is lost. Another node may have continued the publisher
// then, and the keys may stand for later messages.
//
// A peer that is away gets the completion with the changes of every node, and so before any later message with one of the keys.
func (n *Node) Forget(c *claim.Claim, publisher uint64, ids []record.MessageID, done func(error)) {
	v := n.view.Load()
	if v.tenure == 0 || c != nil && (c.Tenure() != v.tenure || c.IsLost()) {
		done(ErrLeaseLost)
		return
	}
	keys := make([]record.DedupKey, len(ids))
	for i, id := range ids {
		keys[i] = record.DedupKey{Producer: publisher, MessageID: id}
		n.taken.Remove(keys[i])
	}
	terms := stream.Terms{Optional: true, Obsolete: c.IsVoid}
	v.afterAll(func(p *Peer, done stream.Done) { p.sendCompletion(keys, terms, done) }, done)
}

// sendCompletion has the peer remove keys. If the peer is away, done waits until the other peers have passed the keys on.
func (p *Peer) sendCompletion(keys []record.DedupKey, terms stream.Terms, done stream.Done) {
	data := append(stream.NewRecord(1+len(keys)*destinationBytes), kindCompletion)
	for _, key := range keys {
		data = appendKey(data, key)
	}
	p.parcels.SendIn(0, data, terms, func(_ []byte, err error) {
		switch {
		case errors.Is(err, stream.ErrVoid):
			done(nil, ErrLeaseLost)
		case !errors.Is(err, stream.ErrAway):
			done(nil, err)
		case p.announceCompletion(keys):
			p.node.view.Load().afterAll(func(other *Peer, drained stream.Done) { other.changes.Drain(drained) }, func(failure error) { done(nil, failure) })
		default: // the peer has just returned
			p.sendCompletion(keys, terms, done)
		}
	})
}
