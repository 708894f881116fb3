package ephemeral

import (
	"maps"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/stream"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
)

// Taken has the keys of the messages that a node's objects have taken, and that their publishers may still repeat through any node. It is
// to a home what the deduplication entries are to a shard (package dedup), and needs no log: it ends with the objects. It is safe for
// concurrent use.
type Taken struct {
	mu   sync.Mutex
	keys map[record.DedupKey]bool // guarded by mu; true after a call of Publishers
}

// Add adds a key, and reports whether it is new.
func (t *Taken) Add(k record.DedupKey) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, known := t.keys[k]; known {
		return false
	}
	if t.keys == nil {
		t.keys = make(map[record.DedupKey]bool)
	}
	t.keys[k] = false
	return true
}

// Remove is the reverse of Add.
func (t *Taken) Remove(k record.DedupKey) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.keys, k)
}

func (t *Taken) clear() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.keys = nil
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
		t.keys = nil // a map keeps the memory of its largest size
	}
}

// RemoveOf removes the keys that the last call of Publishers has seen, of some publishers.
func (t *Taken) RemoveOf(publishers map[uint64]bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.keys, func(k record.DedupKey, old bool) bool { return old && publishers[k.Producer] })
}

// Forget removes the keys of a publisher's messages on all nodes, and then calls done, which must not block. A node that has continued
// the publisher cannot know which homes have them.
func (n *Node) Forget(publisher uint64, ids []record.MessageID, done func(error)) {
	for _, id := range ids {
		n.taken.Remove(record.DedupKey{Producer: publisher, MessageID: id})
	}
	v := n.view.Load()
	if v.lease == 0 {
		done(ErrLeaseLost)
		return
	}
	v.afterAll(func(p *Peer, done func(error)) {
		completion := append(stream.NewRecord(1+len(ids)*destinationBytes), kindCompletion)
		for _, id := range ids {
			completion = appendKey(completion, record.DedupKey{Producer: publisher, MessageID: id})
		}
		p.parcels.Send(completion, func(_ []byte, err error) { done(err) })
	}, done)
}
