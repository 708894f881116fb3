package link

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/service/inproc"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Looped messages, and those on which a rule has failed, are set aside. A queue of this broker keeps them in its sub-queue. Any other source
// would delete them, so they go to the sub-queue of object.UnroutedQueue.

var (
	errLooped    = errors.New("the message has passed maxHops links and rules, and may be in a loop")
	errUpgrading = errors.New("that needs all members of the cluster to be upgraded")
)

// putAside ends a message that cannot be passed on, or leaves it to divert.
func (p *pump) putAside(e *entry, why error) {
	e.reason = why
	switch {
	case p.probing:
		e.state = skipped
	case p.spec.DropRefused:
		e.state = rejected
	default:
		e.state, p.diverts = diverted, true
	}
}

// divert finds a place for the diverted messages. A failure begins a pause.
func (p *pump) divert(ctx context.Context) {
	for i := 0; p.diverts && i < len(p.entries); i++ {
		e := &p.entries[i]
		if e.state != diverted {
			continue
		}
		state, err := p.place(ctx, e)
		if err != nil {
			p.fail("cannot set a message aside", err)
			return
		}
		e.state = state
	}
	p.diverts = false
}

// place stores a diverted message unless its source can keep it, and returns its next state.
func (p *pump) place(ctx context.Context, e *entry) (entryState, error) {
	keeper, isKeeper := p.source.(end.Keeper)
	switch {
	case p.dead != nil:
		return accepted, p.letters.put(ctx, *e.original, e.reason)
	case !isKeeper:
		return accepted, p.shelf.put(ctx, e.message, e.reason)
	case !keeper.CanSetAside():
		return diverted, errUpgrading
	}
	return setAside, nil
}

// A shelf sets aside the messages of another broker. If the link's target is this broker, they are addressed to it. Otherwise they name
// the link; see Returner.
type shelf struct {
	hub     *hub.Hub
	access  *auth.Access
	vhost   string
	to      object.LinkEnd
	userIDs userIDs
	way     way // zero for a target in this broker
}

func (r *run) newShelf(d object.LinkDirection) *shelf {
	s := &shelf{hub: r.Hub, access: r.access, vhost: r.object.VirtualHost, userIDs: r.userIDs()}
	if _, to := endsOf(&r.spec, d); to.Speaks() == object.LinkLocal {
		s.to, s.vhost = *to, cmp.Or(to.VirtualHost, s.vhost)
	} else {
		s.way = way{r.object.Name, d}
	}
	return s
}

// put returns when a message is stored.
func (s *shelf) put(ctx context.Context, m message.Message, reason error) error {
	access, err := s.access.In(s.vhost)
	if err != nil {
		return err
	}
	user, err := inproc.Connect(s.hub, access)
	if err != nil {
		return err
	}
	m.Mapping = user.Host().TopicMapping()
	exchange := end.Exchange(&s.to, &m, s.hub.Configuration().MQTT.Exchange)
	makeDeadLetter(&m, reason, s.userIDs)
	switch {
	case s.to.Queue != "":
		m.Exchange, m.Key = "", s.to.Queue
	case s.to.Topic != "":
		m.Exchange, m.Key = s.hub.Configuration().MQTT.Exchange, m.Mapping.Key(s.to.Topic)
	default:
		m.Exchange, m.Key = exchange, cmp.Or(s.to.RoutingKey, m.Key)
	}
	exchange, key := m.Exchange, m.Key
	if s.way != (way{}) {
		s.way.mark(&m)
		exchange, key = "", object.UnroutedQueue // this broker need not have the message's exchange
	}
	if err := user.SetAside(ctx, &m, exchange, key, queue.Looped); err != nil {
		return fmt.Errorf("%w; the messages behind it wait, unless the link has a deadLetterQueue or dropRefused", err)
	}
	return nil
}

// AsideOf counts the messages that the sources of a link or a rule in this broker have set aside, as far as this node's replicas know them.
func AsideOf(h *hub.Hub, o *object.Object) (sum client.Aside) {
	spec, _ := specOf(o)
	for _, d := range []object.LinkDirection{object.LinkForward, object.LinkReverse} {
		from, _ := endsOf(&spec, d)
		v, err := h.VirtualHost(cmp.Or(from.VirtualHost, o.VirtualHost))
		if err != nil || !catalog.Reads(&spec, d) || from.Speaks() != object.LinkLocal {
			continue
		}
		if v.Name() != o.VirtualHost && h.Authority().Inquire(spec.User, v.Name(), "").Refused != nil {
			continue // the counts are another tenant's
		}
		q := v.Queues.Lookup(cmp.Or(from.Queue, catalog.BufferOf(o.Key, &spec, d).Name))
		if q == nil {
			continue
		}
		if n := hub.SubQueueMessages(q); n > 0 {
			sum.SetAside += n
			sum.SetAsideIn = append(sum.SetAsideIn, q.Name())
		}
	}
	return sum
}
