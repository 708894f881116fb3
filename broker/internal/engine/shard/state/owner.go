package state

import (
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/retain"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/fate"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// An Owner is the running shard that a replica belongs to. The replica calls it while it applies records or restores a checkpoint.
type Owner interface {
	// NewQueue returns the queue of a session, or with a nil session a queue that the catalogue does not have in this shard.
	// Home is the declared queue with the same id in another shard, or nil.
	NewQueue(h *Host, s *Session, home *Queue) *Queue
	// NewSubQueue returns the sub-queue of a declared queue, with an id.
	NewSubQueue(parent *Queue, id uint64) *Queue
	// CountLive adds to the bytes of an entry that the replica needs.
	CountLive(index uint64, bytes int64)
	// CountStep reports that a long restore makes progress.
	CountStep()
	// Read reads a message from the log.
	Read(ref queue.Ref) (*message.Message, error)
	// DelaysChanged reports that another delayed message may be due next.
	DelaysChanged()
	// DocumentChanged reports that a key has another value, or none. The key may be AllDocuments.
	DocumentChanged(h *Host, key string)
	// ClaimChanged reports that a claim was acquired or freed.
	ClaimChanged(name string)
	// Releasing reports the release of a claim before it takes effect.
	Releasing(rec *record.Release)
	// Fenced reports a fence and the claims that it has freed, before other goroutines see the fence.
	Fenced(f sequence.Fence, freed []record.Claim)
	// DecideItem sets the expiry and the key of an item of an older version; see undecided.go.
	DecideItem(now int64, index uint64, q *Queue, it *queue.Item, m *message.Message)
	// MaxRetained returns limits.retainedMessages, for the records of an older version.
	MaxRetained() int
}

// A QueueOwner is the running queue that a Queue belongs to: it has the consumers, the limits and the timers.
type QueueOwner interface {
	// EndEnqueue reports that an item which this process has proposed is no longer on its way to the log.
	EndEnqueue(it *queue.Item)
	// Enqueue adds such an item. The queue's limits apply, and consumers get the item.
	Enqueue(now int64, it *queue.Item)
	// Changed reports that a record is about to change the items.
	Changed()
	// Resume reports a change of the items that the present leader has not made in advance.
	Resume(now int64)
	// Left reports that a transaction of this process has settled an item. Logged means that a record counts it for the queue.
	Left(f fate.Fate, logged bool)
	// Rejected reports that a transaction has added pending dead letters.
	Rejected()
	// Clearing reports that Replica.Replace is about to drop the items, and Replaced that it has restored them.
	Clearing()
	Replaced()
	// Inherited reports that another queue has taken the contents of this orphan.
	Inherited()
	// Dropped reports that the queue is gone.
	Dropped()
}

// Detached returns an empty replica of the same shard that belongs to no node: it has no catalogue, configuration, clock or log, and
// follows from a checkpoint and entries alone. All its virtual hosts and queues are orphans, and it has the positions of retained
// messages without their bodies.
func (r *Replica) Detached() *Replica { return r.DetachedWithSteps(func() {}) }

// DetachedWithSteps is Detached for a replica that calls a function between the steps of a Restore.
func (r *Replica) DetachedWithSteps(step func()) *Replica {
	set := NewSet(false, func(name string) *Host { return NewHost(name, retain.New(), nil) })
	set.slots, set.detached = r.set.slots, true
	return newReplica(set, r.number, steppingOwner{step: step})
}

type steppingOwner struct {
	noOwner
	step func()
}

func (o steppingOwner) CountStep() { o.step() }

// noOwner is the Owner and the QueueOwner of a detached replica.
type noOwner struct{}

func (noOwner) NewQueue(h *Host, s *Session, _ *Queue) *Queue {
	return &Queue{Host: h, Session: s, Owner: noOwner{}, Items: queue.New(QueueOptions(s))}
}

// NewSubQueue is not called: all queues are orphans.
func (noOwner) NewSubQueue(*Queue, uint64) *Queue { return nil }

func (noOwner) Inherited()                                                      {}
func (noOwner) Read(queue.Ref) (*message.Message, error)                        { return nil, raftgroup.ErrReleased }
func (noOwner) CountLive(uint64, int64)                                         {}
func (noOwner) CountStep()                                                      {}
func (noOwner) DelaysChanged()                                                  {}
func (noOwner) DocumentChanged(*Host, string)                                   {}
func (noOwner) ClaimChanged(string)                                             {}
func (noOwner) Releasing(*record.Release)                                       {}
func (noOwner) Fenced(sequence.Fence, []record.Claim)                           {}
func (noOwner) DecideItem(int64, uint64, *Queue, *queue.Item, *message.Message) {}
func (noOwner) MaxRetained() int                                                { return 0 }
func (noOwner) EndEnqueue(*queue.Item)                                          {}
func (noOwner) Enqueue(int64, *queue.Item)                                      {}
func (noOwner) Changed()                                                        {}
func (noOwner) Resume(int64)                                                    {}
func (noOwner) Left(fate.Fate, bool)                                            {}
func (noOwner) Rejected()                                                       {}
func (noOwner) Clearing()                                                       {}
func (noOwner) Replaced()                                                       {}
func (noOwner) Dropped()                                                        {}
