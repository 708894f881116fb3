package client

import (
	"context"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
)

// A transport carries requests to the leader of a shard. Claims may be nil.
type transport interface {
	// enqueue is Shard.Enqueue.
	enqueue(s *Shard, c *Claim, items []shard.Enqueue, reply shard.Reply)
	// stage and retain are Host.Stage and Host.Retain.
	stage(h *Host, m *message.Message) Staging
	retain(h *Host, c *Claim, m *message.Message, staging Staging, token uint64, reply shard.Reply)
	// writePart writes the part of a transaction; prepare is nil if the part is the whole transaction.
	writePart(p *Part, prepare *state.Part, done chan<- error)
	// write writes a record about a transaction or about deduplication. Done may be nil.
	write(s *Shard, c *Claim, rec record.Record, done func(error))
	// edit sends an edit of documents. Done must not block.
	edit(d Documents, e *shardrpc.Edit, done func(error))

	// call makes a call about a queue, and waits for its result. The error is also the result's.
	call(q *Queue, c shardrpc.Call) (shard.Result, error)
	// startWork sends a call with shardrpc.Work. The rules of a Sink apply to done.
	startWork(q *Queue, c shardrpc.Call, done func(*shardrpc.Result))
	// join gives a consumer its link, and adds it to its queue. It returns false if the queue is gone.
	join(q *Queue, c *Consumer, o shard.ConsumerOptions) (there bool, err error)
	// attach is join for the queue of a session; see shard.SessionQueue.Attach.
	attach(q *Queue, c *Consumer, o shard.ConsumerOptions, recheck func() bool) (there bool, err error)
	// inspect calls fn for this node's consumers of a queue that get messages without Get.
	inspect(q *Queue, fn func(sink shardrpc.Sink, exclusive bool, s queue.ConsumerState))

	// change writes records of a session or a producer, and returns when this node's replica has them.
	change(ctx context.Context, s *Shard, c *Claim, h *Host, records ...record.Record) error
	// begin is change for the records of a new session or producer. It returns the operation with its result, or nil if the observers have the client.
	begin(ctx context.Context, s *Shard, c *Claim, h *Host, records ...record.Record) (*shard.RecordOp, error)
	// decideWill runs an operation on a will, sets its results, and returns when this node's replica has its records.
	decideWill(s Session, o *shard.WillOp) error
	// awaitDue waits until the shard has published its due messages, or ctx ends.
	awaitDue(ctx context.Context, s *Shard)
}

// A link is a consumer as the transport of its queue has it: a shard.Consumer or a shardrpc.Consumer.
type link interface {
	Change(r queue.Request)
	Keep(keep bool, between func()) (there bool)
	Get(maxBytes uint32) (d queue.Delivery, remaining int, ok bool)
	Err() error
	Reattach(sink shardrpc.Sink, exclusive bool) (there bool, err error)
	Holdings() []queue.Holding
	Receive(ranges []queue.Range, done func(error))
	AwaitSettled(done func(error))
}

// Forwards reports whether requests are forwarded to the leaders of their shards, where they may arrive late.
func (st *Store) Forwards() bool { return st.forwards.Load() }

// transport returns the transport of the requests about messages. The work of a start is local, since the node has no lease yet.
func (st *Store) transport() transport {
	if st.Forwards() {
		return forwarded{}
	}
	return local{}
}

// transport returns the shard's transport, and for nil the transport of transient queues.
func (s *Shard) transport() transport {
	if s == nil {
		return local{}
	}
	return s.store.transport()
}

// clientTransport returns the transport for the changes of sessions and producers. In a cluster they need a claim, also during a start.
func (st *Store) clientTransport() transport {
	if st.cluster != nil {
		return forwarded{}
	}
	return local{}
}

// hasClaims reports whether the shard's requests are forwarded in a cluster. It is false for nil.
func (s *Shard) hasClaims() bool {
	return s != nil && s.store.Forwards() && s.store.HasClaims()
}
