package amqp10

import (
	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/address"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/section"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/terminus"
)

// Resuming a link on which the peer sends. Where the receiver settles second, the broker keeps the outcome of every
// delivery that the sender has not settled, and with durability unsettled-state its tag is in the log with the message. A
// sender that reconnects learns from the broker's map the outcomes of its earlier deliveries. Of 2 §2.6.13, with the
// sender's state before the broker's:
//
//	any / not there        the sender sends it anew. If it resumes the delivery all the same, that is ignored
//	null / received        it is resumed at the broker's position, or at a later one of the sender
//	null / null            the broker does not know the outcome yet. A resumed message is not published again to queues that have it
//	null / an outcome      the sender settles
//	an outcome / another   the sender's counts, is repeated and settled
//	aborted                it is forgotten
//
// A transfer in a transaction, or one that is settled, is not remembered.

// deduplicates reports whether the outcomes of a link's deliveries are kept until their sender has settled them.
func (l *incoming) deduplicates() bool {
	return l.second && l.node.Kind != address.Management && l.node.Kind != address.Coordinator
}

// resume opens the deduplication set of the terminus for the link, and compares it with the sender's map. A link that is
// reattached in its session continues where it was instead.
func (l *incoming) resume(a *frame.Attach, reattached bool) error {
	t := l.terminus
	if !l.deduplicates() {
		t.CloseDedup()
	} else if err := l.session.conn.endpoint.termini.OpenDedup(t); err != nil {
		return err
	}
	t.Link.session = nil
	l.dedup = t.Dedup
	if reattached {
		if t.Link.carried != nil {
			l.delivery = *t.Link.carried
			l.delivery.carried = true
		}
		t.Link.carried = nil
		l.session.conn.endpoint.termini.DropPart(&t.Part)
		return nil
	}
	l.part, t.Part, t.Link.carried = t.Part, terminus.Part{}, nil
	theirs, err := tagsOf(a)
	if err != nil {
		return err
	}
	if l.part.Tag != "" && !theirs[l.part.Tag] {
		l.session.conn.endpoint.termini.DropPart(&l.part)
	}
	if l.dedup != nil {
		l.dedup.Detach()
		if !a.IncompleteUnsettled {
			l.dedup.SettleFunc(func(tag string) bool { return !theirs[tag] })
		}
	}
	return nil
}

// tagsOf returns the tags in the sender's map.
func tagsOf(a *frame.Attach) (map[string]bool, error) {
	tags := make(map[string]bool)
	for k, v := range a.Unsettled.All() {
		tag, _ := k.Bytes()
		if len(tag) == 0 || len(tag) > frame.MaxDeliveryTag {
			return nil, fault.Link(frame.InvalidField, "unsettled has a delivery-tag of %d bytes: 1 to %d are right", len(tag), frame.MaxDeliveryTag)
		}
		if _, err := unsettledState(v); err != nil {
			return nil, err
		}
		tags[string(tag)] = true
	}
	return tags, nil
}

// unsettledState reads a state in the peer's map, and checks the position in it.
func unsettledState(v frame.Value) (frame.State, error) {
	state, err := frame.StateOf(v)
	if err == nil && state.Code == frame.CodeReceived {
		err = new(frame.Received).Decode(state)
	}
	return state, err
}

// describe puts the broker's map into attach, as much of it as fits.
func (l *incoming) describe(a *frame.Attach, theirs frame.Map, frameBytes int) {
	if theirs == nil && (l.dedup == nil || l.dedup.Len() == 0) && l.part.Tag == "" {
		return
	}
	const overhead = 64 // of the frame, and of the map
	room := frameBytes - len(a.Append(nil)) - overhead
	m := frame.Map{}
	add := func(tag string, state frame.State) {
		n := len(m)
		m = state.Append(frame.AppendBinary(m, tag))
		if len(m) > room {
			m = m[:n]
			a.IncompleteUnsettled = true
		}
	}
	if l.part.Tag != "" {
		r := section.Progress(l.part.Body)
		add(l.part.Tag, r.State())
	}
	if l.dedup != nil {
		l.dedup.Each(add)
	}
	a.Unsettled = m
	l.onlyResumes = a.IncompleteUnsettled
}

// lookUp determines, with the first transfer of a delivery, whether the broker has some of it.
func (l *incoming) lookUp(t *frame.Transfer) error {
	d := &l.delivery
	tag := string(d.tag[:d.tagged])
	switch {
	case tag == "" && (t.Resume || l.dedup != nil && !t.Settled):
		return fault.Link(frame.InvalidField, "the first transfer of a delivery lacks the delivery-tag, by which it can be resumed")
	case !t.Resume && l.onlyResumes:
		return fault.Link(frame.NotAllowed, "a new delivery on a link that was attached with an incomplete map: detach it and attach it again when the others are settled")
	}
	if l.dedup != nil {
		d.entry = l.dedup.Find(tag)
	}
	switch {
	case d.entry != nil:
		d.duplicate = !d.entry.Partial
	case l.part.Tag != "" && l.part.Tag == tag:
		return l.resumePart(t)
	default:
		d.duplicate = t.Resume // 2 §2.7.5
	}
	return nil
}

// resumePart resumes a delivery whose beginning is there, or drops that if it is sent anew.
func (l *incoming) resumePart(t *frame.Transfer) error {
	body := l.part.Body
	l.session.conn.endpoint.termini.DropPart(&l.part)
	if !t.Resume {
		return nil
	}
	at := len(body)
	if t.State.Code == frame.CodeReceived {
		var p frame.Received
		if err := p.Decode(t.State); err != nil {
			return err
		}
		var ok bool
		if at, ok = section.ReceivedOffset(p, body); !ok {
			return fault.Link(frame.InvalidField, "delivery is resumed at section %d, offset %d, but the broker has less of it", p.SectionNumber, p.SectionOffset)
		}
	}
	l.delivery.body = body[:at]
	return nil
}

// suspendPart leaves the beginning of the delivery at hand to the terminus, where there is room for it.
func (l *incoming) suspendPart(t *linkEnd) {
	d, c := &l.delivery, l.session.conn
	t.Part = l.part
	if !d.begun || d.duplicate || d.entry != nil || d.transactional || d.settled || len(d.body) == 0 || d.tagged == 0 {
		return
	}
	t.Link.carried = new(*d)
	c.endpoint.termini.KeepPart(t, terminus.Part{Tag: string(d.tag[:d.tagged]), Body: d.body}, &c.Config.Limits)
}

// handleDuplicate handles a complete delivery that the broker knows and does not publish again.
func (l *incoming) handleDuplicate(d *delivery) {
	s, r := l.session, d.entry
	switch {
	case r == nil: // 2 §2.7.5
	case d.settled:
		l.settle(r)
	case d.state.IsOutcome(): // the sender's is definitive
		l.settle(r)
		s.sendOutcome(d.id, false, d.state)
	default:
		if state := s.pending.Add(s, r, d.id); state.Code != 0 {
			s.sendOutcome(d.id, true, state)
		}
	}
}

// record remembers a delivery that is published now; nil where it is not.
func (l *incoming) record(d *delivery) *terminus.Delivery {
	m := l.dedup
	switch {
	case m == nil || d.settled || d.transactional:
		return nil
	case d.entry != nil:
		return d.entry
	}
	return m.Add(string(d.tag[:d.tagged]))
}

// settle settles a delivery.
func (l *incoming) settle(r *terminus.Delivery) {
	l.session.conn.submit() // the log must have its message first
	r.Settle()
	l.replenish()
}

// settleIncoming forgets deliveries that their sender has settled. 2 §2.6.12
func (s *session) settleIncoming(first, last uint32) {
	if len(s.pending) == 0 {
		return
	}
	s.conn.submit() // the log must have their messages first
	s.pending.Settle(s, first, last)
	for _, l := range s.incoming.All() {
		if l.dedup != nil {
			l.replenish()
		}
	}
}
