package document

import (
	"context"
	"errors"
	"iter"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/publish"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/ordered"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// A Store has the documents of one virtual host. It is safe for concurrent use, and works on any node.
type Store struct {
	host    *publish.Host
	totals  *Totals
	writers syncs.KeyLocks      // by owner: the transactions of one node do not conflict with each other
	large   *semaphore.Weighted // a small request can cause a large transaction, on each of many connections

	declared declarations
}

// maxPause is the longest wait between two attempts that conflict. The second attempt does not wait, since it has its turn.
const maxPause = 10 * time.Millisecond

// maxLarge is how many large transactions of a virtual host a node has on their way.
const maxLarge = 16

// Totals count the transactions of a node since its start.
type Totals struct {
	Commits   atomic.Uint64
	Conflicts atomic.Uint64 // attempts that were repeated
}

// NewStore returns the store of a virtual host.
func NewStore(host *publish.Host, totals *Totals) *Store {
	s := &Store{host: host, totals: totals, large: semaphore.NewWeighted(maxLarge)}
	s.declared.byKey = ordered.NewMap[string, []declared]()
	return s
}

// Len returns how many documents this node's replicas have, in all collections.
func (s *Store) Len() int { return s.host.State.Documents() }

// Bytes returns how much of the log those documents take.
func (s *Store) Bytes() int64 { return s.host.State.DocumentBytes() }

// Leads reports whether this node leads the shard of an owner. A task for one node can follow it.
func (s *Store) Leads(owner string) bool { return s.host.State.DocumentsOf(owner).Shard.IsLeader() }

// View runs a function that reads the documents of an owner. It sees one state, which includes all that was committed before the call.
// The function may run several times.
func (s *Store) View(ctx context.Context, owner string, fn func(*Tx) error) error {
	ctx, cancel := context.WithTimeout(ctx, shardrpc.Timeout)
	defer cancel()
	const current = true
	return s.run(ctx, owner, current, fn)
}

// Update runs a function that reads and changes the documents of an owner, and commits the changes unless it fails. The function may run
// several times, and must have no other effect. After an error with errcode.Unavailable the changes may still take effect.
func (s *Store) Update(ctx context.Context, owner string, fn func(*Tx) error) error {
	ctx, cancel := context.WithTimeout(ctx, shardrpc.Timeout) // it includes the wait for the owner's earlier transactions
	defer cancel()
	s.writers.Lock(owner)
	defer s.writers.Unlock(owner)
	const current = false // the leader checks what it has read
	return s.run(ctx, owner, current, fn)
}

func (s *Store) run(ctx context.Context, owner string, current bool, fn func(*Tx) error) error {
	if err := s.host.AwaitLease(ctx.Done()); err != nil { // for the routes of notices
		return err
	}
	var hasTurn bool
	defer func() {
		if hasTurn {
			s.large.Release(1)
		}
	}()
	for pause := time.Duration(0); ctx.Err() == nil; current = true {
		tx := &Tx{ctx: ctx, store: s, shard: s.host.State.DocumentsOf(owner), owner: owner, now: s.host.Node.Now()}
		if current {
			tx.catchUp()
		}
		outcome := fn(tx)
		if outcome == nil && !hasTurn && tx.needsTurn() {
			if hasTurn = s.large.TryAcquire(1); !hasTurn {
				hasTurn = s.large.Acquire(ctx, 1) == nil // the attempt is dropped, so that it holds no memory meanwhile
				continue
			}
		}
		err := tx.finish(outcome)
		if err == nil && tx.onSuccess != nil {
			tx.onSuccess()
		}
		if !errors.Is(err, shardrpc.ErrConflict) {
			return err
		}
		if len(tx.edit.Writes) > 0 {
			s.totals.Conflicts.Add(1)
			if pause > 0 { // it may be the turn of a node that is gone, and each attempt costs an entry of the log
				syncs.Sleep(pause, ctx.Done())
			}
			pause = min(pause+time.Millisecond, maxPause)
		}
	}
	return errcode.Errorf(errcode.Unavailable, "the documents of %q are too busy, or their shard does not respond: try again", owner)
}

// Publish is Tx.Notify without a change. The message follows the notices of the owner's changes that this node has made or read.
func (s *Store) Publish(ctx context.Context, owner, topic string, payload func() []byte) error {
	ctx, cancel := context.WithTimeout(ctx, shardrpc.Timeout)
	defer cancel()
	const current = false // it reads nothing
	return s.run(ctx, owner, current, func(tx *Tx) error {
		tx.Notify(topic, payload)
		return nil
	})
}

// CatchUp waits until Peek sees all that was committed before the call.
func (s *Store) CatchUp(ctx context.Context) error { return s.host.State.Store().CatchUpAll(ctx) }

// keysPerRead is how many keys a shard lists at a time.
const keysPerRead = 1024

// Keys yields the keys of a collection whose owners are above one, in their order. It sees all that was committed before the call, and
// perhaps later changes. An error ends it.
func (s *Store) Keys(ctx context.Context, collection, after string) iter.Seq2[Key, error] {
	prefix := collection + separator
	if after == "" {
		return s.keys(ctx, prefix, prefix)
	}
	return s.keys(ctx, prefix, prefix+after+"\x01")
}

func (s *Store) keys(ctx context.Context, prefix, first string) iter.Seq2[Key, error] {
	return func(yield func(Key, error) bool) {
		if err := s.CatchUp(ctx); err != nil {
			yield(Key{}, err)
			return
		}
		from := first
		for limit := keysPerRead / 16; ; limit = keysPerRead { // most callers want few
			keys, isLast, err := s.readKeys(prefix, from, limit)
			if err = errors.Join(err, ctx.Err()); err != nil {
				yield(Key{}, err)
				return
			}
			for _, key := range keys {
				k := ParseKey(key)
				if cover, found := s.declared.cover(k); cover.by != nil && !found {
					continue
				}
				if !yield(k, nil) {
					return
				}
			}
			if isLast {
				return
			}
			from = keys[len(keys)-1] + separator
		}
	}
}

// readKeys returns the next keys of all shards, up to the first key behind which a shard may have more.
func (s *Store) readKeys(prefix, from string, limit int) (all []string, isLast bool, err error) {
	var end string
	add := func(keys []string) {
		all = append(all, keys...)
		if len(keys) == limit && (end == "" || keys[limit-1] < end) {
			end = keys[limit-1]
		}
	}
	for _, shard := range s.host.State.Store().Shards() {
		keys, err := s.host.State.DocumentsIn(shard).Keys(prefix, from, limit)
		if err != nil {
			return nil, false, err
		}
		add(keys)
	}
	add(s.declared.keys(prefix, from, limit))
	slices.Sort(all)
	all = slices.Compact(all)
	if end == "" {
		return all, true, nil
	}
	i, _ := slices.BinarySearch(all, end)
	return all[:i+1], false, nil
}

// Owners is Keys for a collection with one document for each owner.
func (s *Store) Owners(ctx context.Context, collection, after string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for key, err := range s.Keys(ctx, collection, after) {
			if !yield(key.Owner, err) {
				return
			}
		}
	}
}

// Count returns the number of documents in each collection that begins with a prefix, without the documents of declared objects. It reads all their keys.
func (s *Store) Count(ctx context.Context, prefix string) (map[string]int, error) {
	counts := make(map[string]int)
	for key, err := range s.keys(ctx, prefix, prefix) {
		if err != nil {
			return nil, err
		}
		if s.Declarer(key) == nil {
			counts[key.Collection]++
		}
	}
	return counts, nil
}

// IsEmpty reports whether a collection has no document.
func (s *Store) IsEmpty(ctx context.Context, collection string) (bool, error) {
	for _, err := range s.Keys(ctx, collection, "") {
		return false, err
	}
	return true, nil
}

// Peek returns a document as this node's replica has it, for a caller that has caught up, as Keys does.
func (s *Store) Peek(k Key) (d Document, found bool, err error) {
	if cover, found := s.declared.cover(k); cover.by != nil {
		return Document{Key: k, Body: cover.body}, found, nil
	}
	d, _, found, err = read(s.host.State.DocumentsOf(k.Owner), k)
	return d, found, err
}

// Has is Peek without reading the document.
func (s *Store) Has(k Key) (bool, error) {
	if cover, found := s.declared.cover(k); cover.by != nil {
		return found, nil
	}
	absent, err := s.host.State.DocumentsOf(k.Owner).Hold([]shardrpc.Condition{{Key: k.String()}})
	return !absent, err
}

func read(from client.Documents, k Key) (d Document, c shardrpc.Condition, found bool, err error) {
	d.Key, c.Key = k, k.String()
	if err := checkKey(c.Key); err != nil {
		return d, c, false, err
	}
	var value []byte
	if value, c.Index, err = from.Read(c.Key); value == nil {
		return d, c, false, err
	}
	err = d.setValue(value)
	return d, c, err == nil, err
}
