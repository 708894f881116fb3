package management

import (
	"cmp"
	"context"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/fate"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/internal/service/inproc"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Return returns or discards what a queue has set aside: its pending dead letters and the messages in its sub-queue. They go back to the end
// of that queue alone, with their first exchange and key, since the other queues of that exchange have had them. The messages of
// object.UnroutedQueue have no such queue, and are routed anew. It needs Move's permissions, or Purge's for a discard.
func (s *Service) Return(ctx context.Context, c *Caller, r client.ReturnRequest) (client.Moved, error) {
	q, err := s.readable(c, r.VirtualHost, r.Queue)
	if err != nil {
		return client.Moved{}, err
	}
	if parent := q.Parent(); parent != nil {
		r.Queue = parent.Name()
		return s.Return(ctx, c, r)
	}
	user, err := s.client(c, r.VirtualHost)
	if err == nil && !r.Discard {
		err = user.NewBatch(ctx, message.AMQP091).Check("", r.Queue)
	}
	if err != nil {
		return client.Moved{}, err
	}
	released, err := q.Work().ReleasePending(ctx, r.Discard)
	if err != nil && (released == 0 || q.Durable()) {
		return client.Moved{}, err
	}
	if !q.Durable() {
		s.options.logAction(c, "pending dead letters released", "vhost", q.VirtualHost(), "queue", r.Queue, "messages", released, "discarded", r.Discard)
		return movedUntil(released, err), nil
	}
	some, err := user.Host().Queues.AwaitSetAside(ctx, q)
	sub := r.Queue + object.DeadLetterSuffix
	switch {
	case !some:
		return client.Moved{}, err
	case r.Discard:
		removed, err := s.Purge(c, r.VirtualHost, sub)
		return client.Moved{Messages: removed.Messages}, err
	case r.Queue == object.UnroutedQueue:
		return s.reroute(ctx, c, user, sub)
	default:
		return s.Move(ctx, c, client.MoveRequest{VirtualHost: r.VirtualHost, From: sub, To: r.Queue})
	}
}

// maxUnroutable is how many messages without a route a reroute passes. It holds them until its end.
const maxUnroutable = 10_000

// reroute publishes the messages of a queue to their exchanges, or to the targets of their links. Those that still go to no queue stay.
func (s *Service) reroute(ctx context.Context, c *Caller, user *inproc.Client, from string) (out client.Moved, err error) {
	source, err := user.Consume(from)
	if err != nil {
		return out, err
	}
	defer source.Close()
	r := rerouting{user: user, from: from, source: source, formats: mapping.Formats{Logger: s.options.Logger}}
	r.links = link.Returner{Hub: s.hub, VirtualHost: user.Host().Name(), MayUse: func(k object.Key) error { return s.MayApply(c, k) }}
	defer r.links.Close()
	for d, err := range source.Get(ctx) {
		if err = cmp.Or(err, c.Check()); err == nil {
			err = r.add(ctx, &d)
		}
		if err != nil || r.stayed >= maxUnroutable {
			r.problem = cmp.Or(err, r.problem)
			break
		}
	}
	r.problem = cmp.Or(r.flush(ctx), r.problem)
	s.options.logAction(c, "messages routed anew", "vhost", user.Host().Name(), "from", from, "messages", r.routed)
	return movedUntil(r.routed, r.problem), nil
}

// A rerouting is the state of one call of reroute.
type rerouting struct {
	user    *inproc.Client
	from    string // the queue of source
	source  *inproc.Consumer
	formats mapping.Formats
	links   link.Returner

	batch    *inproc.Batch // nil while it has no messages
	encoding message.Encoding
	tags     []uint64 // of the batch's messages; zero for one without a route
	bytes    int

	routed, stayed int
	problem        error // why the first message has stayed
}

func (r *rerouting) add(ctx context.Context, d *inproc.Delivery) error {
	m := *d.Message
	m.Retain, m.Expiry = false, 0
	if queue.DeathReason(d.Priority) == queue.Looped {
		switch isOfLink, err := r.links.Return(ctx, m); {
		case err != nil:
			r.stay(err)
			return nil
		case isOfLink:
			r.routed++
			return r.source.Settle(context.WithoutCancel(ctx), queue.AcceptPassedOn, d.Tag)
		}
	}
	if len(r.tags) == maxMoveBatch || r.bytes >= maxMoveBytes || m.Encoding != r.encoding {
		if err := r.flush(ctx); err != nil {
			return err
		}
	}
	if r.batch == nil {
		r.batch, r.encoding = r.user.NewBatch(ctx, m.Encoding), m.Encoding
		r.batch.SetSource(r.from)
		r.batch.IgnoreDelays()
		r.batch.SpareHeads()
	}
	keys := mapping.TakeKeys(&m)
	queues, err := r.batch.Add(&inproc.Outgoing{Message: m, ExtraKeys: keys, Attributes: r.formats.Attributes(&m)})
	switch {
	case err != nil:
		r.stay(err)
	case queues == 0:
		r.stay(errcode.Errorf(errcode.NotFound, "exchange '%s' still has no queue for the key '%s': bind one", m.Exchange, m.Key))
		r.tags = append(r.tags, 0)
	default:
		r.tags, r.bytes = append(r.tags, d.Tag), r.bytes+m.Size()
	}
	return nil
}

func (r *rerouting) stay(why error) {
	r.stayed++
	r.problem = cmp.Or(r.problem, why)
}

// flush publishes the batch, and settles its confirmed messages.
func (r *rerouting) flush(ctx context.Context) error {
	if r.batch == nil {
		return nil
	}
	var confirmed []uint64
	for i, refusal := range r.batch.Publish() {
		if refusal != nil {
			r.stay(refusal)
		} else if r.tags[i] != 0 {
			confirmed = append(confirmed, r.tags[i])
		}
	}
	r.batch, r.tags, r.bytes, r.routed = nil, nil, 0, r.routed+len(confirmed)
	return r.source.Settle(context.WithoutCancel(ctx), queue.AcceptPassedOn, confirmed...)
}

// FatesOf returns counts in the form of the admin API.
func FatesOf(n fate.Counts) client.Fates {
	return client.Fates{
		Acknowledged: n[fate.Acknowledged], Expired: n[fate.Expired], Overflowed: n[fate.Overflowed], Rejected: n[fate.Rejected], Purged: n[fate.Purged],
		PassedOn: n[fate.PassedOn], SetAside: n[fate.SetAside], Replaced: n[fate.Replaced], Filtered: n[fate.Filtered], Ended: n[fate.Ended],
	}
}
