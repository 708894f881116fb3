package management

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/arguments"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/internal/service/inproc"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Bounds of the messages that a move has in hand. A crash leaves at most these in both queues.
const (
	maxMoveBatch = 512
	maxMoveBytes = 4 << 20
)

// Move moves messages from the head of one queue to the end of another, with their exchange, key and properties. A dead letter that returns to a
// queue in which it has died gets the exchange and key that it had there. The move stops when the target is full. It needs
// the permissions to read the source and to write to the default exchange. It moves at most the messages that are ready at
// its start, and removes each from the source only when the target has confirmed it. An error means that nothing was
// moved; a move that stops later reports Moved.Problem.
func (s *Service) Move(ctx context.Context, c *Caller, r client.MoveRequest) (client.Moved, error) {
	user, err := s.client(c, r.VirtualHost)
	switch {
	case err != nil:
		return client.Moved{}, err
	case r.From == r.To:
		return client.Moved{}, errcode.Errorf(errcode.Invalid, "cannot move messages from queue '%s' to itself", r.From)
	case r.Count < 0:
		return client.Moved{}, errcode.Errorf(errcode.Invalid, "count is %d: it may not be negative", r.Count)
	}
	v := user.Host()
	m := &move{host: v, formats: mapping.Formats{Logger: s.options.Logger}, batch: user.NewBatch(ctx, message.AMQP091)}
	m.batch.SetSource(r.From)
	if err := m.batch.Check("", r.To); err != nil {
		return client.Moved{}, err
	}
	switch m.target = v.Queues.LookupAny(r.To); {
	case m.target == nil:
		return client.Moved{}, noQueue(v, r.To)
	case m.target.IsSubQueue():
		return client.Moved{}, errcode.Errorf(errcode.Invalid, "cannot move messages to '%s': a sub-queue gets only the dead letters of its queue", r.To)
	}
	if !r.Overflow {
		if err := m.spareTarget(s.hub.Node().AwaitsLevel(feature.Fates)); err != nil {
			return client.Moved{}, err
		}
	}
	if m.source, err = user.Consume(r.From); err != nil {
		return client.Moved{}, err
	}
	defer m.source.Close()
	if m.source.Queue().Parent() == m.target {
		m.batch.KeepSenders()
	}
	if m.left, err = m.source.Ready(); r.Count > 0 {
		m.left = min(m.left, r.Count)
	}
	for m.left > 0 && err == nil {
		// These checks come before a message is taken, since a message that returns is marked as redelivered.
		if err = cmp.Or(ctx.Err(), c.Check(), user.Access().Read(auth.OnQueue, r.From), user.CheckAlarms(), m.batch.Check("", r.To)); err == nil {
			err = m.step(ctx)
		}
	}
	if m.moved == 0 {
		return client.Moved{}, err
	}
	s.options.logAction(c, "messages moved", "vhost", v.Name(), "from", r.From, "to", r.To, "messages", m.moved)
	return movedUntil(m.moved, err), nil
}

// movedUntil returns the result of a move that has stopped for a problem, which may be nil.
func movedUntil(n int, problem error) client.Moved {
	if problem != nil {
		return client.Moved{Messages: n, Problem: problem.Error()}
	}
	return client.Moved{Messages: n}
}

// A move is the state of one call of Move.
type move struct {
	host        *hub.VirtualHost
	formats     mapping.Formats
	source      *inproc.Consumer
	target      *hub.Queue
	limits      queue.Options // of the target; zero if it may overflow
	batch       *inproc.Batch
	left, moved int
}

// spareTarget has the target refuse messages for which it would drop others. An exclusive queue may be on another node, which cannot be asked
// for that, and neither can an older member.
func (m *move) spareTarget(hasOlderMembers bool) error {
	m.limits = arguments.QueueOptions(m.host.Queues.PoliciesOf(m.target).Arguments)
	if !m.target.Exclusive() && !hasOlderMembers {
		m.batch.SpareHeads()
		return nil
	}
	if o := &m.limits; o.LastValue || o.Overflow == queue.DropHead && (o.HasMaxLength || o.HasMaxBytes) {
		return errcode.Errorf(errcode.Precondition, "queue '%s' may drop messages for new ones: allow overflow to move messages to it", m.target.Name())
	}
	return nil
}

// step moves the next messages. The messages that it leaves unsettled return when the source is closed.
func (m *move) step(ctx context.Context) error {
	tags, problem := m.gather(ctx)
	var confirmed []uint64
	for i, refusal := range m.batch.Publish() {
		if errors.As(refusal, new(queue.FullError)) && !errors.Is(refusal, queue.ErrSealed) && m.limits.LastValue {
			refusal = m.limits.ErrSpares(m.target.Name())
		}
		if problem = cmp.Or(problem, refusal); refusal == nil && i < len(tags) {
			confirmed = append(confirmed, tags[i])
		}
	}
	if len(confirmed) == 0 {
		return problem
	}
	// Messages that were routed to a queue before its deletion are confirmed, although it no longer takes them.
	if there, err := m.target.Exists(); err != nil {
		return err
	} else if !there {
		return errcode.Errorf(errcode.Unavailable, "queue '%s' in vhost '%s' was deleted during the move", m.target.Name(), m.host.Name())
	}
	m.moved += len(confirmed)
	return cmp.Or(m.source.Settle(context.WithoutCancel(ctx), queue.AcceptPassedOn, confirmed...), problem)
}

// gather adds messages of the source to the batch, and returns their delivery tags. A last message that found no target has no tag.
func (m *move) gather(ctx context.Context) (tags []uint64, problem error) {
	bytes := 0
	window, _, _ := m.host.Queues.PoliciesOf(m.target).Arguments.Int(object.DuplicateWindow)
	for d, err := range m.source.Get(ctx) {
		if err != nil {
			return tags, err
		}
		moved := *d.Message
		if exchange, key, died := m.formats.Origin(&moved, m.target.Name()); died {
			moved.Exchange, moved.Key = exchange, key
		}
		moved.Retain = false // or it would replace the retained message of its topic
		if m.source.Queue().IsSubQueue() {
			moved.Expiry = 0           // its time has passed while no consumer could get it
			mapping.ForgetHops(&moved) // or it would count as looped again
		}
		// A target that has seen the message's ID would drop the message and confirm it.
		if window > 0 && len(m.formats.ID(&moved)) > 0 && !m.formats.SetID(&moved, rand.Text()) {
			return tags, errcode.Errorf(errcode.Invalid, "cannot give message %d a new ID for the duplicate window of queue '%s'", d.ID, m.target.Name())
		}
		if exists, err := m.batch.AddToQueue(m.target.Name(), &moved); err != nil || !exists {
			return tags, cmp.Or(err, noQueue(m.host, m.target.Name()))
		}
		tags, bytes, m.left = append(tags, d.Tag), bytes+moved.Size(), m.left-1
		if m.left == 0 || len(tags) == maxMoveBatch || bytes >= maxMoveBytes {
			return tags, nil
		}
	}
	m.left = 0 // consumers have taken the rest
	return tags, nil
}
