package queue

import (
	"crypto/sha256"
	"encoding/binary"
	"math"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/ordered"
)

// With exclusive groups every item belongs to a group, and only the holder of a group's tenure gets its items, in order. A tenure
// comes about in one of two ways:
//
//   - A client locks a group, and may then add a consumer for it. That tenure has a deadline and a secret. It covers the locks of
//     the group's deliveries, and ends with its consumer.
//   - Any other consumer takes the free group with the oldest item, and gives it up when it has settled all that it got.
//
// Tenures are not in the log, so a new leader refuses all secrets of its predecessor. The states of groups are in the log.

// GroupKey returns the Key of the items of an exclusive group. The hash is cryptographic, so that no sender can make two groups collide.
func GroupKey(name []byte) uint64 {
	sum := sha256.Sum256(name)
	return max(binary.BigEndian.Uint64(sum[:]), 1)
}

// A groupTable has the groups with ready items or a state, by their keys.
type groupTable struct {
	byKey      ordered.Map[uint64, groupEntry]
	states     timeline // of the keys, by the times of their states
	stateBytes int64
}

func newGroupTable() groupTable { return groupTable{byKey: ordered.NewMap[uint64, groupEntry]()} }

type groupEntry struct {
	first uint64      // ID of its first ready item; zero for none
	state *GroupState // nil for none
}

// A GroupState is the state that a consumer has stored for a group. It never changes.
type GroupState struct {
	Name string
	Data []byte
	At   int64 // when it was stored
}

// groupBytes estimates the memory of a group, or of a tenure, without its items and its state.
const groupBytes = 128

// StateOverhead estimates the memory of a group with a state, without its name and its data.
const StateOverhead = groupBytes + 64

func (t *groupTable) set(key uint64, g groupEntry) {
	if g == (groupEntry{}) {
		t.byKey.Delete(key)
	} else {
		t.byKey.Set(key, g)
	}
}

// exclusive has the indexes and the tenures of a queue with exclusive groups.
type exclusive struct {
	ready    pairs                       // the key and the ID of each ready item
	others   pairs                       // the key and the ID of the other items that are aside
	locked   pairs                       // the key and the ID of each locked item
	expiries timeline                    // of the ready items
	free     ordered.Map[uint64, uint64] // the keys of the groups with ready items and no tenure, by their first items

	tenures  map[uint64]*tenure // by key
	bySecret map[uint64]*tenure
	ends     timeline // of the keys whose tenures have a deadline
}

func newExclusive() *exclusive {
	return &exclusive{free: ordered.NewMap[uint64, uint64](), tenures: make(map[uint64]*tenure), bySecret: make(map[uint64]*tenure)}
}

// A tenure is the exclusive right to a group.
type tenure struct {
	key      uint64
	consumer *Consumer // nil until one joins a locked group
	given    int       // deliveries so far

	// Of a locked group.
	secret uint64
	until  int64
	taken  map[uint64]struct{} // deferred items that were locked under it
}

func (w *work) addMember(e *asideItem) {
	x := w.exclusive
	if !e.isReady() {
		x.others.add(e.Key, e.ID)
		return
	}
	if x.ready.add(e.Key, e.ID); e.Expiry != 0 {
		x.expiries.add(e.Expiry, e.ID)
	}
	if g, _ := w.groups.byKey.Get(e.Key); g.first == 0 || e.ID < g.first {
		w.setFirst(e.Key, g, e.ID)
	}
}

func (w *work) removeMember(e *asideItem) {
	x := w.exclusive
	if !e.isReady() {
		x.others.remove(e.Key, e.ID)
		return
	}
	if x.ready.remove(e.Key, e.ID); e.Expiry != 0 {
		x.expiries.remove(e.Expiry, e.ID)
	}
	if g, _ := w.groups.byKey.Get(e.Key); g.first == e.ID {
		w.setFirst(e.Key, g, x.ready.first(e.Key, e.ID))
	}
}

// setFirst changes the first ready item of a group.
func (w *work) setFirst(key uint64, g groupEntry, id uint64) {
	x, before := w.exclusive, g.first
	g.first = id
	w.groups.set(key, g)
	switch t := x.tenures[key]; {
	case t == nil:
		if x.free.Delete(before); id != 0 {
			x.free.Set(id, key)
		}
	case t.consumer != nil:
		t.consumer.review()
	}
}

// firstOf returns the ID of a group's first ready item; zero for none.
func (w *work) firstOf(key uint64) uint64 {
	g, _ := w.groups.byKey.Get(key)
	return g.first
}

// beginTenure takes a group that is free.
func (w *work) beginTenure(key uint64, c *Consumer) *tenure {
	t := &tenure{key: key, consumer: c}
	w.exclusive.tenures[key] = t
	if w.exclusive.free.Delete(w.firstOf(key)); c != nil {
		c.tenure = t
	}
	return t
}

// endTenure frees a group whose consumer holds nothing. The deferred items that were locked under it return with an outcome.
func (q *Queue) endTenure(t *tenure, o Outcome) {
	w := q.work
	for id := range t.taken {
		q.endLock(w.locks.of(id), o, nil)
	}
	x := w.exclusive
	if delete(x.tenures, t.key); t.secret != 0 {
		delete(x.bySecret, t.secret)
		x.ends.remove(t.until, t.key)
	}
	if first := w.firstOf(t.key); first != 0 {
		x.free.Set(first, t.key)
	}
	if t.consumer != nil {
		t.consumer.tenure = nil
	}
}

// revoke ends the lock of a group, and removes its consumer.
func (q *Queue) revoke(t *tenure, o Outcome) {
	c := t.consumer
	if c == nil {
		q.endTenure(t, o)
		return
	}
	c.Remove(o)
	rare := q.Effects.addRare()
	rare.evicted = append(rare.evicted, c)
}

// tenureOf returns the locked group with a secret; nil for none.
func (q *Queue) tenureOf(secret uint64) *tenure {
	if !q.HasExclusiveGroups() {
		return nil
	}
	return q.work.exclusive.bySecret[secret]
}

// LockedGroup returns the key and the deadline of the group that is locked with a secret. Both are zero if the lock is lost.
func (q *Queue) LockedGroup(now int64, secret uint64) (key uint64, until int64) {
	if t := q.tenureOf(secret); t != nil && t.until > now {
		return t.key, t.until
	}
	return 0, 0
}

// FreeGroup returns the key of the free group with the oldest ready item; zero for none.
func (q *Queue) FreeGroup() uint64 {
	if !q.HasExclusiveGroups() || q.OnHold {
		return 0
	}
	_, key, _ := q.work.exclusive.free.Min()
	return key
}

// LockGroup locks a group with a secret that the caller has chosen, and returns the deadline; zero if the group is not free.
// A repetition has the same result.
func (q *Queue) LockGroup(now int64, key, secret uint64) (until int64) {
	x := q.work.exclusive
	if t := x.bySecret[secret]; t != nil && t.key == key {
		return t.until
	}
	if x.tenures[key] != nil || x.bySecret[secret] != nil {
		return 0
	}
	t := q.work.beginTenure(key, nil)
	t.secret, t.until, t.taken = secret, now+q.lockMillis(), make(map[uint64]struct{})
	x.bySecret[secret] = t
	x.ends.add(t.until, key)
	return t.until
}

// RenewGroup extends the lock of a group, and returns its deadline; zero if it is lost.
func (q *Queue) RenewGroup(now int64, secret uint64) (until int64) {
	t := q.tenureOf(secret)
	if t == nil || t.until <= now {
		return 0
	}
	ends := &q.work.exclusive.ends
	ends.remove(t.until, t.key)
	t.until = now + q.lockMillis()
	ends.add(t.until, t.key)
	return t.until
}

// UnlockGroup ends the lock of a group, unless it is lost. Its unsettled deliveries do not count.
func (q *Queue) UnlockGroup(secret uint64) {
	if t := q.tenureOf(secret); t != nil {
		q.revoke(t, Release)
	}
}

// MayJoinGroup reports whether a consumer can be added for the group that is locked with a secret.
func (q *Queue) MayJoinGroup(secret uint64) bool {
	t := q.tenureOf(secret)
	return t != nil && t.consumer == nil
}

// mayHold reports whether a consumer may hold an item that it has got from another leader, and gives it the item's group.
func (c *Consumer) mayHold(it *Item) bool {
	w := c.queue.work
	if !c.queue.HasExclusiveGroups() {
		return true
	}
	if c.tenure == nil && w.exclusive.tenures[it.Key] == nil {
		w.beginTenure(it.Key, c)
	}
	return c.tenure != nil && c.tenure.key == it.Key
}

// groupTraits returns the traits of a consumer of exclusive groups. It is awake if serveGroup has something to do.
func (c *Consumer) groupTraits() traits {
	switch t := c.tenure; {
	case t == nil && c.hasRoom():
		return seeking
	case t != nil && (t.secret == 0 && c.held.live == 0 || c.hasRoom() && c.queue.work.firstOf(t.key) != 0):
		return awake
	}
	return 0
}

// serveGroups ends overdue locks and items, and gives the items of groups to their consumers.
func (q *Queue) serveGroups(now int64) {
	w, x := q.work, q.work.exclusive
	for key, due := x.ends.due(now); due; key, due = x.ends.due(now) {
		q.revoke(x.tenures[key], Fail)
	}
	for id, due := x.expiries.due(now); due && q.Deaths.allowed(); id, due = x.expiries.due(now) {
		q.die(w.takeAside(id), Expired)
	}
	for c := range q.Consumers.with(awake) {
		c.serveGroup(now)
	}
	for c := range q.Consumers.with(seeking) {
		for c.tenure == nil && c.wants() {
			key := q.FreeGroup()
			if key == 0 {
				return
			}
			t := w.beginTenure(key, c)
			if c.serveGroup(now); t.given == 0 {
				break
			}
		}
	}
}

// minTurn is how many items a consumer gets of a group that it has not locked before it turns to a group with older items.
const minTurn = 64

// serveGroup gives a consumer the items of its group. A group that is not locked is free again when the consumer holds nothing.
func (c *Consumer) serveGroup(now int64) {
	q, t := c.queue, c.tenure
	for c.wants() {
		e, ok := q.work.aside.items.Get(q.work.firstOf(t.key))
		oldest, _, waits := q.work.exclusive.free.Min()
		if !ok || e.expired(now) || t.secret == 0 && t.given >= minTurn && waits && oldest < e.ID || !c.takeRoom(e.Size) {
			break
		}
		it := q.work.takeAside(e.ID)
		t.given++
		c.give(&it)
	}
	if t.secret == 0 && c.held.live == 0 {
		q.endTenure(t, Release)
	}
	c.review()
}

// takeFromGroup is takeFirst with exclusive groups.
func (c *Consumer) takeFromGroup(now int64, maxBytes uint32) (it Item, ok bool) {
	q := c.queue
	q.serveGroups(now)
	if key := q.FreeGroup(); c.tenure == nil && key != 0 {
		q.work.beginTenure(key, c)
	}
	if c.tenure == nil {
		return it, false
	}
	e, ok := q.work.aside.items.Get(q.work.firstOf(c.tenure.key))
	if !ok || e.expired(now) {
		c.review()
		return it, false
	}
	if e.exceeds(maxBytes) {
		return Item{Size: e.Size}, false
	}
	return q.work.takeAside(e.ID), true
}

// SetGroupState stores the state of a group, and keeps its data. Nil data removes the state.
func (q *Queue) SetGroupState(s GroupState) {
	t, key := &q.working().groups, GroupKey([]byte(s.Name))
	g, _ := t.byKey.Get(key)
	if g.state != nil {
		t.states.remove(g.state.At, key)
		t.stateBytes -= int64(len(g.state.Name) + len(g.state.Data))
	}
	if g.state = nil; s.Data != nil {
		g.state = &s
		t.states.add(s.At, key)
		t.stateBytes += int64(len(s.Name) + len(s.Data))
	}
	t.set(key, g)
}

// GroupStates returns how many groups have a state.
func (q *Queue) GroupStates() int {
	if q.work == nil {
		return 0
	}
	return q.work.groups.states.len()
}

// A Group has the two sources of a group's name. Each may be missing.
type Group struct {
	State *GroupState
	First *Item // any of its ready items; the caller must not change it
}

// Group returns the group with a key.
func (q *Queue) Group(key uint64) (g Group) {
	if q.work == nil {
		return g
	}
	entry, _ := q.work.groups.byKey.Get(key)
	if e, ok := q.work.aside.items.Get(entry.first); ok {
		g.First = &e.Item
	}
	g.State = entry.state
	return g
}

// GroupKeys returns the keys of at most n groups with ready items or a state, in a fixed order of which the first ones are skipped.
// With a time above zero they are only the groups whose states were stored after it.
func (q *Queue) GroupKeys(storedAfter int64, skip uint64, n int) (keys []uint64) {
	first := int(min(skip, math.MaxInt32))
	if q.work == nil {
		return nil
	} else if storedAfter > 0 {
		return q.work.groups.states.after(storedAfter, first, n)
	}
	if from, _, ok := q.work.groups.byKey.GetAt(first); ok && n > 0 {
		q.work.groups.byKey.Ascend(from, func(key uint64, _ groupEntry) bool {
			keys = append(keys, key)
			return len(keys) < n
		})
	}
	return keys
}
