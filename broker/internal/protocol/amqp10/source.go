package amqp10

import (
	"errors"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/address"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/filter"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/outcome"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/terminus"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// attachSource attaches the link to a source.
func (l *outgoing) attachSource(a *frame.Attach) error {
	s, c, t := l.session, l.session.conn, l.terminus
	source, err := l.resolve(a)
	if err != nil {
		l.releaseNode()
		c.leaveTerminus(t, terminus.Detached)
		return err
	}
	r, err := l.reconcile(a)
	if err != nil {
		l.leaveNode()
		l.leave(terminus.Failed)
		return err
	}
	mode := frame.SenderUnsettled
	if l.settled {
		mode = frame.SenderSettled
	}
	s.outgoing.Set(a.Handle, l)
	c.links.outgoing.Set(a.Name, l)
	reply := frame.Attach{
		Name: a.Name, Handle: a.Handle, Role: frame.Sender, SenderSettleMode: mode, ReceiverSettleMode: a.ReceiverSettleMode,
		Source: source, Target: a.Target, InitialDeliveryCount: frame.Some[uint32](0), Properties: paired(a),
	}
	t.Source = source
	c.endpoint.termini.Attached(t)
	l.transferNode()
	r.describe(&reply, c.maxSent)
	if !s.send(&reply) {
		return fault.Session(frame.FrameSizeTooSmall, "the answer to an attach does not fit into a frame of %d bytes", c.maxSent)
	}
	s.mu.Lock()
	l.attached, l.resuming = true, r.restarts
	gone := l.gone
	s.mu.Unlock()
	if gone { // before the client knew of the link
		s.send(l.deleted())
		return nil
	}
	l.resume(r)
	return nil
}

// paired returns the property by which RabbitMQ 4's clients mark the two links of a pair for requests, if the attach has it.
func paired(a *frame.Attach) frame.Map {
	v, _ := a.Properties.Lookup("paired")
	if yes, _ := v.Bool(); yes {
		return frame.AppendBool(frame.AppendSymbol(nil, "paired"), true)
	}
	return nil
}

// outcomesKnown are the symbols of the outcomes that receivers may use. 3 §3.5.3
var outcomesKnown = []string{"amqp:accepted:list", "amqp:rejected:list", "amqp:released:list", "amqp:modified:list"}

// resolve finds or creates the node of a link's source, joins its queue, and returns the source for the answer.
func (l *outgoing) resolve(a *frame.Attach) (*frame.Source, error) {
	c := l.session.conn
	wanted := a.Source
	switch {
	case wanted == nil:
		return l.recover(a)
	case !slices.Contains([]frame.DistributionMode{"", frame.DistributionMove, frame.DistributionCopy}, wanted.DistributionMode):
		return nil, fault.Link(frame.InvalidField, "distribution-mode %s is not known", wanted.DistributionMode)
	case !wanted.Dynamic && wanted.Address == "":
		return nil, fault.Link(frame.InvalidField, "source has no address")
	}
	source := &frame.Source{Address: wanted.Address, ExpiryPolicy: frame.ExpireSessionEnd, DistributionMode: wanted.DistributionMode, DefaultOutcome: ownState(wanted.DefaultOutcome),
		Outcomes: outcomesKnown, Capabilities: address.KnownCapabilities(wanted.Capabilities)}
	var err error
	if source.Filter, l.filters, err = filter.Compile(wanted.Filter); err != nil {
		return nil, err
	}
	l.browses = wanted.DistributionMode == frame.DistributionCopy
	if l.defaultOutcome, _, err = outcome.Of(wanted.DefaultOutcome); err != nil { // released, if the source names none
		return nil, err
	}
	if wanted.Dynamic {
		name, properties, err := l.createDynamic(wanted.DynamicNodeProperties)
		if err != nil {
			return nil, err
		}
		source.Address, source.Dynamic, source.DynamicNodeProperties = address.QueueAddress(name), true, properties
		return source, l.consumeQueue(name, a, source)
	}
	n, err := c.nodes().ResolveSource(wanted.Address, wanted.Capabilities)
	if err != nil {
		return nil, err
	}
	switch n.Kind {
	case address.Management:
		return source, l.consumeAnswers()
	case address.Queue:
		if err := c.Access.Read(auth.OnQueue, n.Queue); err != nil { // before the result reveals whether the queue exists
			return nil, err
		}
		if err := l.joinNode(n); err != nil {
			return nil, err
		}
		l.filters.Restrict(source, n.Kind, true, c.Origin)
		return source, l.consumeQueue(n.Queue, a, source)
	}
	if l.browses {
		return nil, fault.Link(frame.NotImplemented, "a subscription has its messages for itself: distribution-mode copy is for queues")
	}
	l.subscribes = true
	if n, err = l.filters.Bind(c.nodes(), n); err != nil {
		return nil, err
	}
	if slices.Contains(wanted.Capabilities, address.SharedCapability) {
		return source, l.subscribeShared(n, a, source)
	}
	if err := l.setLifetime(wanted, source, nodeSubscription); err != nil {
		return nil, err
	}
	l.filters.Restrict(source, n.Kind, l.terminus.Lasts(), c.Origin)
	if !l.terminus.Lasts() {
		return source, l.subscribe(n, a)
	}
	return source, l.subscribeDurably(n, a, source)
}

// consumeQueue joins the queue that is the node of the source.
func (l *outgoing) consumeQueue(name string, a *frame.Attach, source *frame.Source) error {
	of := nodeShared
	if l.owned == name || l.terminus.Queue == name && l.terminus.Bound {
		of = nodeOwned
	}
	if err := l.setLifetime(a.Source, source, of); err != nil {
		return err
	}
	return l.consume(name, a, false)
}

// selects is the queue.Filter of the link. A message that cannot be examined ends the connection and stays in the queue, where a
// subscription would discard one that is not selected.
func (l *outgoing) selects(it *queue.Item) (matches bool, cost int) {
	defer crash.ContainCallback(l.session.conn)
	matches = true
	return l.filters.Matches(it)
}

// consume joins a queue. Nothing is delivered before there is credit.
func (l *outgoing) consume(name string, a *frame.Attach, exclusive bool) error {
	o := l.options()
	o.Exclusive, o.Browse = exclusive, l.browses
	if !l.filters.MatchesAll() {
		o.Select, o.Selector, o.Discard = l.selects, l.filters.Append(nil), l.subscribes
	}
	if v, ok := a.Properties.Lookup("rabbitmq:priority"); ok {
		n, isInt := v.Int()
		if !isInt || n != int64(int32(n)) {
			return fault.Link(frame.InvalidField, "link property rabbitmq:priority must be an int")
		}
		o.Priority = int(n)
	}
	if v, ok := a.Properties.Lookup(mapping.ReleaseOnClose); ok {
		if l.releases, ok = v.Bool(); !ok {
			return fault.Link(frame.InvalidField, "link property %s must be a boolean", mapping.ReleaseOnClose)
		}
	}
	c := l.session.conn
	check := c.Host.Queues.Reading(name)
	if l.subscribes || l.durable != "" || l.shared != "" {
		check = l.subscriber().Reading(name)
	}
	if err := check(c.Access); err != nil {
		return err
	}
	if err := l.join(name, o); err != nil {
		return err
	}
	c.Host.Queues.Watch(l.hub, l, c.Access, check)
	return nil
}

// join gives the link the consumer that its terminus has kept, or a new one.
func (l *outgoing) join(name string, o hub.ConsumerOptions) (err error) {
	if took, err := l.reuseConsumer(name, o); took || err != nil {
		return err
	}
	l.hub, err = l.session.conn.Host.Queues.Consume(l.session.conn.Access, name, o)
	l.terminus.Release()                                                              // of another source: not before, since it may be the last consumer of its queue
	if e, ok := errors.AsType[*errcode.Error](err); ok && e.Code == errcode.Refused { // in exclusive use
		return fault.Link(frame.ResourceLocked, "%s", e.Text)
	}
	return err
}

func (l *outgoing) options() hub.ConsumerOptions {
	c := l.session.conn
	return hub.ConsumerOptions{Tag: l.name, Sink: l, NoAck: l.settled, Credited: true, Limit: c.Config.Limits.UnackedPerChannel, Origin: c.Origin}
}

// recover attaches a link without a source to the one that its name has, or else to the durable subscription of its name, as
// JMS clients do before they end one by closing the link. 2 §2.6.3
func (l *outgoing) recover(a *frame.Attach) (*frame.Source, error) {
	if known := l.terminus.Source; known != nil {
		again, there := *a, *known
		there.Dynamic, there.DynamicNodeProperties = false, nil // it was made
		again.Source = &there
		source, err := l.resolve(&again)
		if err == nil {
			source.Dynamic, source.DynamicNodeProperties = known.Dynamic, known.DynamicNodeProperties
		}
		return source, err
	}
	return l.recoverSubscription()
}
