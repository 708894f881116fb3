package amqp10

import (
	"cmp"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/address"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/outcome"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/section"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/servicebus"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/terminus"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
)

// incoming is a link on which the peer sends. The reader owns it.
type incoming struct {
	link
	node        address.Node
	to          addressee
	count       uint32
	credit      uint32
	crediting   bool   // in session.crediting
	rejects     bool   // the source of a coordinator link takes the outcome rejected
	second      bool   // the receiver, that is the broker, settles second
	onlyResumes bool   // no new delivery may come before the link is attached again
	bodyBytes   uint32 // that are counted for the body of the delivery
	delivery    delivery

	unwatch func() // ends watchQueue; nil where no queue is watched

	dedup *terminus.Deliveries // of deliveries that the sender has not settled; nil where none is kept
	part  terminus.Part        // of a delivery that may be resumed
}

// linkCredit is how many deliveries a peer may send ahead on one link.
const linkCredit = 1000

// addressee is where the last message of a link went: the next one goes there too, mostly.
type addressee struct {
	to            string // of an anonymous link, or the subject where that is the key
	known         bool
	exchange, key string
	next          *address.Node // the further parts of a composite destination
	route         *hub.Route
}

// delivery is a message whose transfers are arriving. 2 §2.6.14
type delivery struct {
	begun     bool
	settled   bool
	batch     bool // its data sections are messages
	id        uint32
	body      []byte // of earlier transfers; owned
	tag       [frame.MaxDeliveryTag]byte
	tagged    uint8              // bytes of tag
	carried   bool               // it was begun before the link was detached
	duplicate bool               // its payload is ignored: the broker has it, or need not have it
	entry     *terminus.Delivery // nil for one that is new
	state     frame.State        // at the sender, when it is terminal; owned

	transactional bool
	transaction   string // its id
}

// attachTarget attaches the link to a target.
func (l *incoming) attachTarget(a *frame.Attach) error {
	c, t := l.session.conn, l.terminus
	target := *a.Target
	if err := l.resolve(&target); err != nil {
		l.releaseNode()
		c.leaveTerminus(t, terminus.Detached)
		return err
	}
	c.endpoint.termini.Attached(t)
	reattached := t.Link.session == l.session && a.Unsettled == nil // 2 §2.6.5
	err := l.resume(a, reattached)
	if err == nil {
		err = l.watchQueue()
	}
	if err != nil {
		l.leaveNode()
		l.leave(terminus.Failed)
		return err
	}
	l.transferNode()
	reply := l.reply(a)
	reply.Target, reply.Properties = &target, paired(a)
	if !reattached {
		l.describe(&reply, a.Unsettled, c.maxSent)
	}
	l.credit = l.maxCredit()
	return l.attach(&reply)
}

// reply returns the answer to the link's attach, without a target.
func (l *incoming) reply(a *frame.Attach) frame.Attach {
	return frame.Attach{
		Name: a.Name, Handle: a.Handle, Role: frame.Receiver, SenderSettleMode: a.SenderSettleMode, ReceiverSettleMode: a.ReceiverSettleMode,
		Source: a.Source, MaxMessageSize: uint64(l.session.conn.Config.Limits.MessageBytes),
	}
}

// attach adds the link to its session, and sends the answer and the first credit.
func (l *incoming) attach(reply *frame.Attach) error {
	s := l.session
	s.incoming.Set(l.handle, l)
	s.conn.links.incoming.Set(l.name, l)
	if !s.send(reply) {
		return fault.Session(frame.FrameSizeTooSmall, "the answer to an attach does not fit into a frame of %d bytes", s.conn.maxSent)
	}
	s.sendFlow(l)
	return nil
}

// resolve resolves a target to a node, creates the node if the target asks for that, and updates the target for the answer.
func (l *incoming) resolve(t *frame.Target) (err error) {
	s := l.session
	c := s.conn
	asked := terminus.Lifetime{Policy: t.ExpiryPolicy, Timeout: t.Timeout}
	if t.Durable == frame.DurabilityUnsettledState && l.second && asked.Lasts() && !t.Dynamic && t.Address != address.ManagementAddress {
		asked.Durable = t.Durable // a receiver that settles first does not remember deliveries that it settled
	}
	if t.Dynamic {
		name, properties, err := l.createDynamic(t.DynamicNodeProperties)
		if err != nil {
			return err
		}
		t.Address, t.DynamicNodeProperties, l.node = address.QueueAddress(name), properties, address.Node{Kind: address.Queue, Queue: name}
	}
	if err := c.endpoint.termini.SetLifetime(l.terminus, c.client(), asked, l.owned != ""); err != nil {
		return err
	}
	t.Durable, t.ExpiryPolicy, t.Timeout = l.terminus.Durable, l.terminus.Policy, l.terminus.Timeout
	t.Capabilities = address.KnownCapabilities(t.Capabilities)
	switch {
	case t.Dynamic:
	case t.Address == "":
		l.node = address.Node{Kind: address.Anonymous}
		return nil
	default:
		if l.node, err = c.nodes().Resolve(t.Address, t.Capabilities); err != nil {
			return err
		}
	}
	if err := c.nodes().PrepareTarget(l.node); err != nil {
		return err
	}
	switch {
	case l.node.Kind == address.Management:
		return nil
	case l.node.Kind == address.Queue:
		if err := c.Host.Queues.MaySendTo(c.Access, l.node.Queue); err != nil { // before the result reveals whether the queue exists
			return err
		}
		if err := l.joinNode(l.node); err != nil {
			return err
		}
	case l.node.Kind == address.Exchange && !l.node.HasKey: // each message has its own
		return s.publishing().MayWrite(l.node.Exchange)
	}
	exchange, key := l.node.Route("")
	_, err = s.publishing().Route([]byte(exchange), []byte(key))
	return err
}

// watchQueue lets the link end with the queue that is its target.
func (l *incoming) watchQueue() error {
	if l.node.Kind != address.Queue {
		return nil
	}
	c := l.session.conn
	stop, there := c.Host.Queues.OnRemoved(l.node.Queue, func() { c.runOnReader(l.onQueueDeleted) })
	if !there {
		return fault.Link(frame.ResourceDeleted, "the queue %q was deleted", l.node.Queue)
	}
	l.unwatch = stop
	return nil
}

// onQueueDeleted detaches the link after the removal of its queue.
func (l *incoming) onQueueDeleted() {
	if l.terminus != nil { // else it has ended
		l.fail(fault.Link(frame.ResourceDeleted, "the queue %q was deleted", l.node.Queue))
	}
}

// fail detaches the link for a reason.
func (l *incoming) fail(e *fault.Error) { l.endWith(e, terminus.Failed) }

func (l *incoming) endWith(e *fault.Error, how terminus.Cause) {
	l.session.conn.flush() // frames before it
	l.leave(how)
	l.sendDetach(e)
}

// leave ends the link on our side.
func (l *incoming) leave(how terminus.Cause) {
	c, t := l.session.conn, l.terminus
	if c.links.incoming.Get(l.name) == l {
		c.links.incoming.Delete(l.name)
	}
	if l.entity != nil {
		l.entity.release(c)
		l.delivery = delivery{}
		l.releaseBody()
		c.transactions.leave(l)
	}
	if t == nil {
		return
	}
	l.terminus = nil
	if l.dedup != nil && t.IsMovable() {
		c.submit() // before its claim is released
	}
	if l.unwatch != nil {
		l.unwatch()
		l.unwatch = nil
	}
	if how != terminus.Closed && how != terminus.Failed {
		l.suspendPart(t)
	} else if l.part.Tag != "" {
		l.session.conn.endpoint.termini.DropPart(&l.part)
	}
	l.delivery = delivery{}
	l.releaseBody()
	if how == terminus.Detached {
		t.Link.session = l.session
	}
	if l.node.Kind == address.Coordinator {
		c.transactions.leave(l)
	}
	t.Queue = cmp.Or(l.owned, t.Queue)
	c.leaveTerminus(t, how)
}

// flow applies the sender's link state. 2 §2.6.7
func (l *incoming) flow(p *frame.Flow) {
	if l.detached {
		return
	}
	if p.DeliveryCount.Present { // it may have let some of its credit go
		limit := l.count + l.credit
		l.count = p.DeliveryCount.Value
		l.credit = uint32(max(int32(limit-l.count), 0))
		l.replenish()
	}
	if p.Echo {
		l.session.sendFlow(l)
	}
}

// replenish lets the sender continue after the flush, when half of its credit is used.
func (l *incoming) replenish() {
	if l.credit <= linkCredit/2 && !l.crediting {
		l.crediting = true
		l.session.crediting = append(l.session.crediting, l)
		l.session.touch()
	}
}

// maxCredit returns how many deliveries the sender may send ahead: those that are remembered are bounded.
func (l *incoming) maxCredit() uint32 {
	if l.dedup == nil {
		return linkCredit
	}
	return uint32(l.unsettledRoom(min(max(l.session.conn.Config.Limits.UnsettledPerLink-l.dedup.Len(), 0), linkCredit)))
}

// transfer takes a transfer, and with the last one of a delivery publishes its message. 2 §2.6.14
func (l *incoming) transfer(t *frame.Transfer) error {
	d := &l.delivery
	if d.carried && t.DeliveryID.Present && t.DeliveryID.Value != d.id {
		*d = delivery{} // the sender did not go on with it
	}
	d.carried = false
	if !d.begun {
		if err := l.begin(t); err != nil {
			return err
		}
	} else if t.DeliveryID.Present && t.DeliveryID.Value != d.id {
		return fault.Link(frame.InvalidField, "transfer of delivery %d before delivery %d is complete", t.DeliveryID.Value, d.id)
	}
	if t.State.Code == frame.CodeTransactionalState {
		if err := d.join(t.State); err != nil {
			return err
		}
	}
	d.settled = d.settled || t.Settled
	if d.entry != nil && t.State.IsOutcome() {
		d.state = ownState(t.State)
	}
	if t.Aborted {
		if d.entry != nil {
			l.settle(d.entry)
		}
		*d = delivery{}
		return nil
	}
	if d.duplicate {
		if !t.More {
			l.handleDuplicate(d)
			*d = delivery{}
		}
		return nil
	}
	if size := int64(len(d.body) + len(t.Payload)); size > l.maxMessage() {
		return fault.Link(frame.MessageSizeExceeded, "message of more than %d bytes", l.maxMessage())
	}
	payload, owned := t.Payload, t.More || len(d.body) > 0
	if owned {
		if err := l.appendBody(t.Payload, !t.More); err != nil || t.More {
			return err
		}
		payload = d.body
	}
	whole := *d
	*d = delivery{}
	return l.receive(&whole, payload, owned)
}

// begin takes the first transfer of a delivery.
func (l *incoming) begin(t *frame.Transfer) error {
	batch := t.MessageFormat.Value == servicebus.BatchFormat && l.entity != nil && l.entity.target != nil
	switch {
	case !t.DeliveryID.Present:
		return fault.Link(frame.InvalidField, "the first transfer of a delivery lacks the delivery-id")
	case t.MessageFormat.Value != 0 && !batch: // 2 §2.8.11
		return fault.Link(frame.NotImplemented, "message-format %d is not known", t.MessageFormat.Value)
	case l.credit == 0:
		return fault.Link(frame.TransferLimitExceeded, "transfer without link-credit")
	}
	l.credit--
	l.count++
	l.replenish()
	l.delivery = delivery{begun: true, batch: batch, id: t.DeliveryID.Value}
	l.delivery.tagged = uint8(copy(l.delivery.tag[:], t.DeliveryTag))
	if t.Resume && l.entity == nil || l.dedup != nil || l.part.Tag != "" {
		return l.lookUp(t)
	}
	return nil
}

// receive publishes a complete message; owned means that it is not in the read buffer. An error of an unsettled delivery
// alone is its outcome; a link on which deliveries are settled ends instead, since its peer would not learn of the error
// otherwise.
func (l *incoming) receive(d *delivery, payload []byte, owned bool) error {
	s := l.session
	id, settled := d.id, d.settled
	if l.entity != nil {
		var err error
		if payload, err = servicebus.Scan(&s.conn.scan, payload, l.limits(d)); err != nil {
			return err
		}
	} else if err := s.conn.scan.Scan(payload, s.conn.limits()); err != nil {
		return err
	}
	kind := l.node.Kind
	switch s.conn.batch = d.batch; {
	case kind == address.Management && l.entity != nil:
		return l.request(d, payload)
	case d.transactional && (kind == address.Management || kind == address.Coordinator):
		return fault.Link(frame.NotAllowed, "messages on this link cannot be part of a transaction")
	case kind == address.Management:
		return l.answer(id, settled)
	case kind == address.Coordinator:
		return l.coordinate(id, settled)
	case d.transactional:
		return l.post(d, payload, owned)
	}
	if r := l.record(d); r != nil {
		return l.publishOnce(r, id, payload, owned)
	}
	var token uint64
	if !settled {
		s.published++
		token = s.published
	}
	routed, err := l.publish(s.publishing(), payload, owned, token, nil)
	s.conn.routed += int32(s.publisher.TakeLoad())
	switch {
	case errcode.CodeOf(err) == errcode.TooFast && settled:
		return nil // dropped, and counted
	case err != nil:
		s.conn.AuditRefusal(err)
		e := fault.From(err)
		switch {
		case settled || e.Scope != frame.ScopeLink:
			return e
		case l.isGone(err): // a released message may find the exchange when it is sent again
			s.ledger.Release(id, l.second)
			return e
		}
		s.sendOutcome(id, l.second, outcome.Rejected(e))
	case settled:
	case routed == 0:
		s.ledger.Release(id, l.second)
	default:
		s.ledger.Await(token, id, l.second)
	}
	return nil
}

// isGone reports whether a message was not published because the exchange that is the target of the link does not exist any more.
func (l *incoming) isGone(err error) bool {
	return l.node.Kind == address.Exchange && errcode.CodeOf(err) == errcode.NotFound
}

// publishOnce publishes a message whose outcome is kept until its sender has settled it.
func (l *incoming) publishOnce(r *terminus.Delivery, id uint32, payload []byte, owned bool) error {
	s := l.session
	s.published++
	s.pending.Add(s, r, id)
	routed, err := l.publish(s.publishing(), payload, owned, s.published, r)
	s.conn.routed += int32(s.publisher.TakeLoad())
	state := frame.Released
	var ends error
	switch {
	case err != nil:
		s.conn.AuditRefusal(err)
		e := fault.From(err)
		if e.Scope != frame.ScopeLink {
			r.Partial = true
			return e
		}
		if l.isGone(err) {
			ends = e
		} else {
			state = outcome.Rejected(e)
		}
	case routed > 0:
		r.Partial = false
		s.ledger.AwaitRecorded(s.published, id, r)
		return nil
	}
	r.Decide(state)
	s.sendOutcome(id, true, state)
	return ends
}

// publish publishes the message that was scanned, with the session's publisher or that of a transaction.
func (l *incoming) publish(with *hub.Publisher, payload []byte, owned bool, token uint64, r *terminus.Delivery) (routed int, err error) {
	s := l.session
	if !s.sends {
		s.sends = true
		s.conn.Publishers.Add(1)
	}
	if l.entity != nil {
		outlet := servicebus.Outlet{Publisher: with, Transactional: s.conn.transactions.posting}
		if err := l.entity.target.Publish(outlet, &s.conn.scan, payload, s.conn.batch, token); err != nil {
			return 0, servicebus.Fault(err)
		}
		return 1, nil // a topic accepts a message that no subscription wants
	}
	p := &s.conn.scan.Properties
	if user := s.conn.Access.User(); len(p.UserID) > 0 && string(p.UserID) != user {
		s.conn.AuditRefusal(endpoint.ErrForeignUserID)
		return 0, fault.Link(frame.UnauthorizedAccess, "user-id is '%s', but the authenticated user is '%s'", p.UserID, user)
	}
	if held := r.Claim(); held != with.Claim() { // a batch has one claim, and its outcomes must be awaited when it is submitted
		s.conn.submit()
		s.touch()
		with.SetClaim(held)
	}
	route, err := l.route(with)
	if err != nil {
		return 0, err
	}
	h := &s.conn.scan.Header
	m := &s.conn.message
	m.Exchange, m.Key, m.Encoding, m.Priority = route.Exchange, route.Key, message.AMQP10, h.Priority
	m.Properties, m.Payload = section.Split(payload, &s.conn.scan.Sections)
	m.Owned = owned && len(payload) <= 2*m.Size() // the message would also hold the sections that it has dropped
	m.Durable, m.QoS = h.Durable, 0
	if h.Durable {
		m.QoS = 1
	}
	m.Expiry = section.Expiry(h, p)
	if l.to.next != nil {
		routed, err = l.publishToAll(with, token, r)
	} else {
		routed, err = l.publishTo(route, with, token, r)
	}
	if routed == 0 && s.conn.Host.Conventions().ActiveMQ && l.to.exchange == s.conn.Config.MQTT.Exchange {
		routed = 1 // a topic of JMS accepts a message that no subscription wants
	}
	return routed, err
}

// publishToAll publishes the message to each part of a composite destination, if it may go to all.
func (l *incoming) publishToAll(with *hub.Publisher, token uint64, r *terminus.Delivery) (routed int, err error) {
	c := l.session.conn
	all := [][2]string{{l.to.exchange, l.to.key}}
	for part := l.to.next; part != nil; part = part.Next {
		exchange, key := part.Route("")
		all = append(all, [2]string{exchange, key})
	}
	for _, to := range all {
		if _, err := with.Route([]byte(to[0]), []byte(to[1])); err != nil {
			return 0, err
		}
	}
	expiry := c.message.Expiry
	for _, to := range all {
		route, err := with.Route([]byte(to[0]), []byte(to[1]))
		if err != nil {
			return routed, err
		}
		c.message.Exchange, c.message.Key, c.message.Expiry = route.Exchange, route.Key, expiry
		n, err := l.publishTo(route, with, token, r)
		if routed += n; err != nil {
			return routed, err
		}
	}
	return routed, nil
}

// publishTo publishes the connection's message on one route.
func (l *incoming) publishTo(route *hub.Route, with *hub.Publisher, token uint64, r *terminus.Delivery) (routed int, err error) {
	s := l.session
	m := &s.conn.message
	annotations := s.conn.scan.Sections.MessageAnnotations.Map()
	if err := checkSchedule(annotations); err != nil {
		return 0, err
	}
	if wait := section.Delay(annotations); wait > 0 && !l.waitsInQueue(route) {
		with.Delay(wait)
	}
	if r != nil {
		if producer, tag := r.Producer(); producer != nil {
			return with.PublishTagged(route, m, &s.conn.attributes, token, producer, tag)
		}
	}
	return with.Publish(route, m, &s.conn.attributes, token)
}

// route returns where the message that was scanned goes.
func (l *incoming) route(with *hub.Publisher) (r *hub.Route, err error) {
	s := l.session
	if err := l.updateDestination(); err != nil {
		return nil, err
	}
	also, err := mapping.ExtraKeysAMQP10(s.conn.scan.Sections.MessageAnnotations.Map())
	switch {
	case err != nil:
		return nil, err
	case len(also) > 0:
		return with.RouteKeys([]byte(l.to.exchange), []byte(l.to.key), also)
	case with != s.publisher:
		return with.Route([]byte(l.to.exchange), []byte(l.to.key))
	case l.to.route == nil:
		l.to.route, err = s.publisher.Route([]byte(l.to.exchange), []byte(l.to.key))
	default:
		l.to.route, err = s.publisher.RouteAgain(l.to.route)
	}
	return l.to.route, err
}

// updateDestination brings the destination up to date with the message.
func (l *incoming) updateDestination() error {
	p := &l.session.conn.scan.Properties
	d := &l.to
	by := p.To
	switch {
	case l.node.Kind == address.Anonymous:
	case l.node.Kind == address.Exchange && !l.node.HasKey:
		by = p.Subject
	default:
		by = nil
	}
	if d.known && d.to == string(by) && (l.node.Kind != address.Anonymous || len(by) > 0) {
		return nil
	}
	n := l.node
	if n.Kind == address.Anonymous {
		var err error
		if n, err = l.session.conn.nodes().Addressee(&l.session.conn.scan); err != nil {
			d.known = false
			return err
		}
	}
	exchange, key := n.Route(string(p.Subject))
	// The node of a plain address, and the key of one without a key, may be different next time.
	*d = addressee{to: string(by), known: l.node.Kind != address.Anonymous || !n.Ambiguous && (n.Kind == address.Queue || n.HasKey), exchange: exchange, key: key}
	d.next = n.Next
	return nil
}
