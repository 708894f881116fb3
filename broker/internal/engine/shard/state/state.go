// Package state is the part of a shard that follows from its log: which items are in which queue, sessions, wills, retained and
// delayed messages, open transactions. Every node has a Replica of every shard, and equal logs give equal replicas. Unacknowledged
// deliveries, credit and the order of consumers are not in the log, and so not here.
//
// The package has no goroutine, clock or file. Package shard owns each Replica: it feeds in the entries, and learns of changes
// through Owner and QueueOwner.
//
// Each kind of state has a file, implements kind, and is listed in newReplica:
//
//	members.go        the feature level, and the requests, fences and claims of the nodes
//	clients.go        MQTT sessions and producers
//	dedup.go          deduplication entries
//	queues.go         the items of queues, with work.go and window.go
//	retained.go       retained messages
//	transactions.go   prepared parts and decisions
//	delays.go         delayed messages
//	wills.go          wills
//	documents.go      documents
//
// The records Settle, Receive, Return, Annotate, SetAside, Dead, Bury, GroupState, Due, InUse and DeleteQueue describe a change that the
// leader makes in advance, so that consumers need not wait for the log. Only a replay makes these changes here. Digests check that both
// ways lead to the same state.
package state

import (
	"fmt"
	"maps"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/checkpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/schedule"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// A kind is one kind of durable state. docs/development/add-record.md lists the steps for a new kind.
type kind interface {
	// apply applies a record, and returns false if the record belongs to another kind.
	apply(e entry, rec record.Record) bool
	// capture adds the state to a checkpoint.
	capture(c *checkpoint.State)
	// restore is the reverse of capture. The kinds before this kind are restored already.
	restore(c *checkpoint.State) error
	// clear drops the state that a restore of next replaces. The kinds behind this kind are cleared already.
	clear(next *checkpoint.State)
	// eachRef calls fn for the messages in the log that the state needs. It may leave out entries that are not from first to last.
	eachRef(first, last uint64, fn func(queue.Ref))
	// dropHost drops the state of a deleted virtual host.
	dropHost(e entry, h *Host)
}

// A Replica is one node's copy of a shard. The goroutine that recovers the node owns it, and then the shard's goroutine.
type Replica struct {
	Members      Members
	Clients      Clients
	Dedup        Dedup
	Queues       Queues
	Retained     Retained
	Transactions Transactions
	Delays       Delays
	Wills        Wills
	Documents    Documents

	number     int
	set        *Set
	owner      Owner
	kinds      []kind           // in the order in which they are restored
	hosts      map[string]*Host // the virtual hosts that the names in the log stand for
	reader     record.Reader
	recovering bool
	hasDecided bool // see undecided.go
}

func newReplica(set *Set, number int, o Owner) *Replica {
	r := &Replica{number: number, set: set, owner: o, hosts: make(map[string]*Host)}
	r.Members.init(r)
	r.Clients, r.Queues, r.Retained = newClients(r), newQueues(r), newRetained(r)
	r.Transactions, r.Delays, r.Wills, r.Documents = newTransactions(r), newDelays(r), newWills(r), newDocuments(r)
	r.kinds = []kind{&r.Members, &r.Clients, &r.Dedup, &r.Queues, &r.Retained, &r.Transactions, &r.Delays, &r.Wills, &r.Documents}
	return r
}

// An entry is the entry of the log whose records are being applied.
type entry struct {
	index    uint64
	now      int64
	proposed bool  // by this process, which still has the records and need not decode them
	host     *Host // of a proposed record: by now its name may be free, or belong to another virtual host
}

// hostIn returns the virtual host that a record of the entry names.
func (r *Replica) hostIn(e entry, name string) *Host {
	if e.proposed {
		return e.host
	}
	return r.hostOf(name)
}

// ApplyProposed applies a committed record that this process wrote. The host is nil if the record names no virtual host.
func (r *Replica) ApplyProposed(now int64, index uint64, host *Host, rec record.Record) {
	r.apply(entry{index: index, now: now, proposed: true, host: host}, rec)
}

// Apply applies a committed record like a replay, so that the observers learn of it.
func (r *Replica) Apply(now int64, index uint64, rec record.Record) {
	r.apply(entry{index: index, now: now}, rec)
}

func (r *Replica) apply(e entry, rec record.Record) {
	if r.Queues.apply(e, rec) { // nearly all records
		return
	}
	if drop, ok := rec.(*record.DropVirtualHost); ok {
		h := r.hostIn(e, drop.Name)
		delete(r.hosts, h.name)
		for _, k := range r.kinds {
			k.dropHost(e, h)
		}
		return
	}
	for _, k := range r.kinds {
		if k.apply(e, rec) {
			return
		}
	}
	panic(fmt.Sprintf("cannot apply %T", rec))
}

// maxAliased is the size of the largest entry that the reader of a replica keeps in memory after Replay.
const maxAliased = 128 << 10

// BeforeReplay is called with the bytes of each record that Replay applies. Only tests set it.
var BeforeReplay func(record []byte)

// Replay applies an entry from its bytes. It panics with raftgroup.Unreadable if it cannot decode them: the entry's checksum is
// right, so it was written like this.
func (r *Replica) Replay(e raftgroup.Entry) {
	in := &r.reader
	r.Transactions.open = nil
	err := in.Reset(e.Data)
	for err == nil && in.More() {
		at := in.Offset()
		r.markReplay(Position{group: uint32(r.number + 1), index: e.Index, at: at})
		var rec record.Record
		if rec, err = in.Next(); err != nil {
			break
		}
		if BeforeReplay != nil {
			BeforeReplay(e.Data[at:in.Offset()])
		}
		r.Apply(in.Time(), e.Index, rec)
	}
	if err != nil {
		panic(raftgroup.Unreadable{Err: fmt.Errorf("shard %d: entry %d: %w", r.number, e.Index, err)})
	}
	r.markReplay(Position{})
	if len(e.Data) > maxAliased {
		r.reader = record.Reader{}
	}
}

// Snapshot captures the state as it is. That costs little: packed items are shared, and finish, which sorts the delayed messages,
// may run on another goroutine.
func (r *Replica) Snapshot() (finish func() *checkpoint.State) {
	c := new(checkpoint.State)
	for _, k := range r.kinds {
		k.capture(c)
	}
	delayed, work := r.Delays.entries(), r.Queues.snapshotWork()
	return func() *checkpoint.State {
		schedule.Sort(delayed)
		c.Delayed = captureDelayed(delayed)
		for _, s := range work {
			s.capture(c)
		}
		work = nil // the queues need not keep old nodes while the state is written
		return c
	}
}

// Restore adds the state of a checkpoint to a replica without messages.
func (r *Replica) Restore(c *checkpoint.State) error {
	for _, k := range r.kinds {
		if err := k.restore(c); err != nil {
			return err
		}
	}
	return nil
}

// Replace replaces the state of a running follower, whose group counts no live bytes. The hub and the router hold its declared
// queues, sessions and producers, so the remaining ones are the same objects afterwards. Items that may have been delivered keep
// that mark.
func (r *Replica) Replace(c *checkpoint.State) error {
	delivered := make(map[uint64]uint64, len(r.Queues.byID))
	for id, q := range r.Queues.byID {
		delivered[id] = q.Items.MaybeDelivered
	}
	maps.DeleteFunc(r.hosts, func(_ string, h *Host) bool { return r.set.isSuperseded(h) })
	for _, k := range slices.Backward(r.kinds) {
		k.clear(c)
	}
	if err := r.Restore(c); err != nil {
		return err
	}
	for s := range r.Clients.sessions {
		s.setWill(r.Wills.Of(s)) // not before: a connection that ends meanwhile must find its will
	}
	r.Retained.ReadUnread(func(queue.Ref) bool { return true })
	for id, q := range r.Queues.byID {
		if q.Items.MaybeDelivered = delivered[id]; !r.Queues.isShelved(q) {
			q.Owner.Replaced()
		}
	}
	return nil
}

// EachRef calls fn for every message that the replica needs in the entries from first to last.
func (r *Replica) EachRef(first, last uint64, fn func(queue.Ref)) {
	within := func(ref queue.Ref) {
		if ref.Index >= first && ref.Index <= last {
			fn(ref)
		}
	}
	for _, k := range r.kinds {
		k.eachRef(first, last, within)
	}
}

// addLive counts the bytes of an entry that the replica needs.
func (r *Replica) addLive(ref queue.Ref) { r.owner.CountLive(ref.Index, int64(ref.Share)) }

// RemoveLive uncounts the bytes of an entry that the replica no longer needs.
func (r *Replica) RemoveLive(ref queue.Ref) { r.owner.CountLive(ref.Index, -int64(ref.Share)) }

// RemoveLiveOf is RemoveLive for the references of items, of which neighbours mostly share an entry.
func (r *Replica) RemoveLiveOf(items []queue.Item) {
	bytes := int64(0)
	for i := range items {
		ref := &items[i].Ref
		if bytes += int64(ref.Share); i+1 == len(items) || items[i+1].Ref.Index != ref.Index {
			r.owner.CountLive(ref.Index, -bytes)
			bytes = 0
		}
	}
}

// must is for errors about data that this process has encoded or decoded before.
func must(err error) {
	if err != nil {
		panic(err)
	}
}

// Number returns the number of the replica's shard.
func (r *Replica) Number() int { return r.number }
