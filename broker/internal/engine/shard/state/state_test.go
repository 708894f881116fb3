package state

import (
	"maps"
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/slot"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/checkpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
)

// liveBytes is an Owner that counts the live bytes of each entry.
type liveBytes struct {
	noOwner
	byEntry map[uint64]int64
}

func (l liveBytes) CountLive(index uint64, bytes int64) {
	if l.byEntry[index] += bytes; l.byEntry[index] == 0 {
		delete(l.byEntry, index)
	}
}

func newCounted() (*Replica, map[uint64]int64) {
	r := (&Replica{set: &Set{slots: slot.Initial(1)}}).Detached()
	live := liveBytes{byEntry: make(map[uint64]int64)}
	r.owner = live
	return r, live.byEntry
}

// filled returns a replica that has some state of every kind, all of it in the virtual host "v".
func filled() (*Replica, map[uint64]int64) {
	const session, producer = clientBit | 1, clientBit | 2
	m := &message.Message{Encoding: message.MQTT, Key: "t", Payload: []byte("x"), Durable: true}
	r, live := newCounted()
	for i, rec := range []record.Record{
		&record.FeatureLevel{Level: feature.Claims},
		&record.Session{VirtualHost: "v", State: record.SessionState{ClientID: "c", QueueID: session, Expiry: 9}},
		&record.Producer{VirtualHost: "v", Name: "p", ID: producer},
		&record.Dedup{DedupKey: record.DedupKey{Producer: producer, MessageID: record.MessageID{Tag: "1"}}, Shards: 1},
		&record.Retain{VirtualHost: "v", Message: m},
		&record.Delay{VirtualHost: "v", Due: 50, Message: m},
		&record.KeepWill{VirtualHost: "v", Queue: session, Will: record.Will{Message: m, Delay: 7}},
		&record.Prepare{ID: record.TransactionID{1}},
		&record.Delay{VirtualHost: "v", Due: 60, Message: m},
		&record.Prepared{},
		&record.Decide{ID: record.TransactionID{2}},
	} {
		r.Apply(0, uint64(i+1), rec)
	}
	r.Queues.Enqueue(0, 20, []ProposedItem{{Queue: r.Queues.Get(session), Item: queue.Item{ID: 1, Durable: true, Ref: queue.Ref{Share: 5}}}})
	r.Queues.Get(session).Items.Restore(queue.Item{ID: 1, Durable: true, Ref: queue.Ref{Index: 20, Share: 5}}) // as its owner would
	return r, live
}

func referenced(r *Replica) map[uint64]int64 {
	byEntry := make(map[uint64]int64)
	r.EachRef(0, 100, func(ref queue.Ref) { byEntry[ref.Index] += int64(ref.Share) })
	return byEntry
}

// Compaction trusts both the counts of live bytes and EachRef, so every kind must keep them equal.
func TestEveryKindSurvivesACheckpoint(t *testing.T) {
	r, live := filled()
	if len(live) != 5 || !maps.Equal(live, referenced(r)) {
		t.Fatalf("counted %v, referenced %v", live, referenced(r))
	}
	saved := r.Snapshot()().Pack()
	restored, liveAgain := newCounted()
	if err := restored.Restore(saved); err != nil {
		t.Fatal(err)
	}
	if got, want := restored.Snapshot()(), r.Snapshot()(); got.Digest() != want.Digest() {
		t.Errorf("the restored state lacks %v, and has also %v", want.Without(got), got.Without(want))
	}
	if !maps.Equal(liveAgain, live) || !maps.Equal(referenced(restored), live) {
		t.Errorf("counted %v and referenced %v after the restore, want %v", liveAgain, referenced(restored), live)
	}
}

func TestReplaceClearsEveryKind(t *testing.T) {
	r, _ := filled()
	h := r.hostOf("v")
	empty := &checkpoint.State{LastID: r.Clients.lastID}
	if err := r.Replace(empty); err != nil {
		t.Fatal(err)
	}
	if got := r.Snapshot()(); got.Digest() != empty.Digest() || h.Delayed() != 0 || len(referenced(r)) > 0 {
		t.Errorf("%v is left, with %d delayed messages and the references %v", got.Without(empty), h.Delayed(), referenced(r))
	}
}

func TestDroppedHostLeavesNoMessages(t *testing.T) {
	r, live := filled()
	h := r.hostOf("v")
	r.Apply(0, 30, &record.DropVirtualHost{Name: "v"})
	if len(live) > 0 || len(referenced(r)) > 0 || h.Delayed() != 0 || len(r.Clients.idsIn(h)) > 0 {
		t.Errorf("counted %v, referenced %v, %d delayed messages, clients %v", live, referenced(r), h.Delayed(), r.Clients.idsIn(h))
	}
}

// A restore that reports no progress for long is taken for a hung shard.
func TestRetriesAreRestoredInSteps(t *testing.T) {
	const id, retries = 1, 3*stepRetries + 1
	r, _ := newCounted()
	q := r.Queues.getOrMake(id)
	saved := &checkpoint.State{Retries: []record.SetAside{{Queue: id}}}
	for item := range uint64(retries) {
		q.Items.Restore(queue.Item{ID: item + 1, Durable: true})
		saved.Retries[0].Items = append(saved.Retries[0].Items, queue.Aside{ID: item + 1, Due: 50})
	}
	steps := 0
	r.Queues.restoreWork(saved, func(*Queue) bool { return true }, func() { steps++ })
	if got := q.Items.WorkSnapshot().Retries(); steps != 4 || !slices.Equal(got, saved.Retries[0].Items) {
		t.Errorf("%d retries are restored in %d steps, want %d in 4", len(got), steps, retries)
	}
}
