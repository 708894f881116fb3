package management

import (
	"cmp"
	"context"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// Bounds of the messages that a move has in hand. A crash leaves at most these in both queues.
const (
	maxMoveBatch = 512
	maxMoveBytes = 4 << 20
)

// Move moves messages from the head of one queue to the end of another, with their exchange, key and properties. It needs
// the permissions to read the source and to write to the default exchange. It moves at most the messages that are ready at
// its start, and removes each from the source only when the target has confirmed it. An error means that nothing was
// moved; a move that stops later reports Moved.Problem.
func (s *Service) Move(ctx context.Context, c *Caller, r client.MoveRequest) (client.Moved, error) {
	v, access, err := s.connect(c, r.VirtualHost)
	switch {
	case err != nil:
		return client.Moved{}, err
	case r.From == r.To:
		return client.Moved{}, errcode.Errorf(errcode.Invalid, "cannot move messages from queue '%s' to itself", r.From)
	case r.Count < 0:
		return client.Moved{}, errcode.Errorf(errcode.Invalid, "count is %d: it may not be negative", r.Count)
	}
	m := &move{sender: s.newSender(ctx, v, access, message.AMQP091), host: v}
	if _, err := m.sender.publisher.Route(nil, []byte(r.To)); err != nil {
		return client.Moved{}, err
	}
	if m.target = v.LookupQueue(r.To); m.target == nil {
		return client.Moved{}, noQueue(v, r.To)
	}
	if m.source, err = newGetter(v, access, r.From); err != nil {
		return client.Moved{}, err
	}
	defer m.source.Close()
	if m.left = m.source.Queue().Count().Ready; r.Count > 0 {
		m.left = min(m.left, r.Count)
	}
	for err = checkGetter(m.source); m.left > 0 && err == nil; {
		if err = cmp.Or(ctx.Err(), c.Check(), access.Read(r.From), m.sender.checkAlarms()); err == nil {
			err = m.batch()
		}
	}
	if m.moved == 0 {
		return client.Moved{}, err
	}
	s.logAction(c, "messages moved", "vhost", v.Name(), "from", r.From, "to", r.To, "messages", m.moved)
	if err != nil {
		return client.Moved{Messages: m.moved, Problem: err.Error()}, nil
	}
	return client.Moved{Messages: m.moved}, nil
}

// A move is the state of one call of Move.
type move struct {
	host        *hub.VirtualHost
	source      *hub.Consumer
	target      *hub.Queue
	sender      *sender
	left, moved int
}

// batch moves the next messages. Those that it leaves unsettled return when the source is closed.
func (m *move) batch() error {
	tags, problem := m.gather()
	for _, r := range m.sender.flush() {
		delete(tags, r.Token)
		problem = cmp.Or(problem, refusalOf(r))
	}
	if len(tags) == 0 {
		return problem
	}
	// Messages that were routed to a queue before its deletion are confirmed, although it no longer takes them.
	if there, err := m.target.Exists(); err != nil {
		return err
	} else if !there {
		return errcode.Errorf(errcode.Unavailable, "queue '%s' in vhost '%s' was deleted during the move", m.target.Name(), m.host.Name())
	}
	var ranges []hub.Range
	for _, tag := range tags {
		ranges = append(ranges, hub.Range{From: tag, To: tag})
	}
	slices.SortFunc(ranges, func(a, b hub.Range) int { return cmp.Compare(a.From, b.From) })
	m.moved += len(tags)
	return cmp.Or(settle(m.source, queue.Accept, ranges...), problem)
}

// gather adds messages of the source to the sender's batch, and returns their delivery tags by token.
func (m *move) gather() (tags map[uint64]uint64, problem error) {
	route, err := m.sender.publisher.Route(nil, []byte(m.target.Name()))
	if err != nil {
		return nil, err
	}
	tags = make(map[uint64]uint64)
	for bytes := 0; m.left > 0 && len(tags) < maxMoveBatch && bytes < maxMoveBytes; m.left-- {
		d, _, ok := m.source.Get()
		if !ok || d.Message == nil { // consumers have taken the rest
			m.left = 0
			return tags, checkGetter(m.source)
		}
		moved := *d.Message
		moved.Retain = false // or it would replace the retained message of its topic
		switch routed, err := m.sender.add(route, &moved, nil); {
		case err != nil:
			return tags, err
		case routed == 0:
			return tags, noQueue(m.host, m.target.Name())
		}
		tags[m.sender.token] = d.Tag
		bytes += moved.Size()
	}
	return tags, nil
}
