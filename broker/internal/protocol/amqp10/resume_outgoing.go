package amqp10

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/outcome"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/section"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/terminus"
)

// Resuming a link on which the broker sends. Both peers list their unsettled deliveries in attach, and the broker compares
// them. To it a delivery has no state before it has an outcome, with which it is settled, so that of the cases of 2 §2.6.13
// there are these:
//
//	the receiver's state       the broker's action
//	none, it does not know it  it is sent anew, under the same tag
//	null                       it is resumed from the beginning
//	received                   it is resumed at the receiver's position
//	an outcome                 the outcome is taken, and the delivery is not in the broker's map any more
//
// Deliveries that only the receiver has are settled. A delivery of a durable queue is known by its tag after a restart,
// too: one that waits in the queue is with the link again.

// The tag of a delivery is the identity of its queue, on links that ask for a durable source or may move to another node, and the
// number of the message in the queue.
const messageNumberBytes = 8

// restart is how a delivery that the receiver knows is sent again.
type restart struct {
	known bool // it is resumed, and not sent anew
	from  frame.Optional[frame.Received]
}

// reconciled is the result of comparing both maps when a link is attached; empty if nothing is left of an earlier link.
type reconciled struct {
	exchanged bool     // maps were exchanged: the link is resumed
	again     []uint64 // tags of the hub, in order
	only      bool     // nothing new may be sent before the link was attached once more
	restarts  map[uint64]restart
	unsettled []queue.Holding
	identity  []byte
}

// ownership is the ownership of a source's node.
type ownership uint8

const (
	nodeShared       ownership = iota // a queue that others use, too
	nodeOwned                         // a queue of the link's own, which is deleted with the connection
	nodeSubscription                  // a queue of the link's own, which is made to live as long as it is asked for
)

// setLifetime determines which state the source of a link keeps, and puts that into the answer. Only a subscription's queue
// is the link's alone: for others, the broker does not know after a restart which deliveries the link held, and responds
// with durability none. A durable subscription lives until its link is closed, if nothing else is asked for.
func (l *outgoing) setLifetime(wanted, source *frame.Source, of ownership) error {
	asked := terminus.Lifetime{Durable: wanted.Durable, Policy: wanted.ExpiryPolicy, Timeout: wanted.Timeout}
	if of == nodeSubscription && asked.Durable != frame.DurabilityNone && !asked.Lasts() {
		asked.Policy = frame.ExpireNever
	}
	if of != nodeSubscription || !asked.Lasts() {
		asked.Durable = frame.DurabilityNone
	}
	l.exact = wanted.Durable == frame.DurabilityUnsettledState
	c := l.session.conn
	if err := c.endpoint.termini.SetLifetime(l.terminus, c.client(), asked, of == nodeOwned || of == nodeSubscription && !asked.Lasts()); err != nil {
		return err
	}
	l.identity = nil
	if wanted.Durable != frame.DurabilityNone || l.terminus.IsMovable() {
		l.identity = []byte{} // consume fills it
	}
	source.Durable, source.ExpiryPolicy, source.Timeout = l.terminus.Durable, l.terminus.Policy, l.terminus.Timeout
	return nil
}

// reuseConsumer continues with the terminus's consumer if the link has the same source and options. Otherwise that consumer's
// deliveries still have to be returned.
func (l *outgoing) reuseConsumer(name string, o hub.ConsumerOptions) (took bool, err error) {
	t := l.terminus
	options := fmt.Sprintf("%q %t %t %d %t %q %t", name, o.Exclusive, o.Browse, o.Priority, o.NoAck, l.filters.Encoded(), l.identity != nil)
	l.identify(name)
	same := t.Options == options
	t.Options = options
	if t.Consumer == nil {
		return false, nil
	}
	if same {
		ok, err := t.Consumer.Reattach(l, o.Exclusive)
		if errcode.CodeOf(err) == errcode.Refused {
			err = fault.Link(frame.ResourceLocked, "%v", err)
		}
		if ok && err == nil {
			l.hub, t.Consumer = t.Consumer, nil
		}
		if ok {
			return true, err
		}
	}
	t.Link.dropDeliveries() // another source now
	return false, nil
}

// identify determines the identity of the link's queue.
func (l *outgoing) identify(name string) {
	c := l.session.conn
	q, err := c.Host.Queues.Get(name, c.Origin)
	if l.identity == nil || err != nil || !q.Durable() && !l.terminus.IsMovable() {
		l.identity, l.exact = nil, false
		return
	}
	h := fnv.New64a()
	h.Write([]byte(c.endpoint.Hub.Incarnation()))
	h.Write(binary.BigEndian.AppendUint64(nil, q.Identity()))
	l.identity = h.Sum(nil)
}

// message returns the number of the message that a tag stands for.
func (l *outgoing) message(tag []byte) (id uint64, ok bool) {
	n := len(l.identity)
	if len(tag) != n+messageNumberBytes || string(tag[:n]) != string(l.identity) {
		return 0, false
	}
	return binary.BigEndian.Uint64(tag[n:]), true
}

// reconcile compares the unsettled deliveries of both peers.
func (l *outgoing) reconcile(a *frame.Attach) (r reconciled, err error) {
	t, s := l.terminus, l.session
	old := t.Link.holder
	t.Link.holder, t.Link.session = nil, nil
	if l.settled || l.browses || l.answering || l.hub == nil {
		return r, nil
	}
	if old != nil && old.session == s && a.Unsettled == nil {
		r.again = l.reattach(old) // 2 §2.6.5
		return r, nil
	}
	if old != nil {
		old.abandon()
		old.drop()
	}
	theirs, err := l.peerStates(a)
	if err != nil {
		return r, err
	}
	if l.identity != nil && len(theirs) > 0 {
		l.claim(theirs)
	}
	if t.Failed && !a.IncompleteUnsettled {
		l.countLost(theirs)
	}
	held := l.hub.Holdings()
	r.exchanged = len(held) > 0 || a.Unsettled != nil
	r.only = a.IncompleteUnsettled
	r.identity = l.identity
	r.restarts = make(map[uint64]restart)
	if err := l.applyPeerOutcomes(held, theirs); err != nil {
		return r, err
	}
	for _, h := range held {
		state, known := theirs[h.ID]
		if state.IsOutcome() {
			continue
		}
		r.unsettled = append(r.unsettled, h)
		if known {
			r.restarts[h.Tag] = restart{known: true, from: position(state)}
		}
		if known || !a.IncompleteUnsettled { // the receiver may know a delivery that an incomplete map lacks
			r.again = append(r.again, h.Tag)
		}
	}
	return r, nil
}

// peerStates returns the receiver's map by the numbers of the messages; tags that are not of this queue are left out.
func (l *outgoing) peerStates(a *frame.Attach) (map[uint64]frame.State, error) {
	states := make(map[uint64]frame.State)
	for k, v := range a.Unsettled.All() {
		tag, _ := k.Bytes()
		state, err := unsettledState(v)
		if err != nil {
			return nil, err
		}
		if state.Code == frame.CodeDeclared {
			return nil, fault.Link(frame.InvalidField, "unsettled has the state declared for a delivery, which is only an outcome of requests to a coordinator")
		}
		if id, ok := l.message(tag); ok {
			states[id] = state
		}
	}
	return states, nil
}

// position returns the position in a receiver's state.
func position(state frame.State) (p frame.Optional[frame.Received]) {
	if state.Code == frame.CodeReceived && p.Value.Decode(state) == nil {
		p.Present = true
	}
	return p
}

// countLost counts the deliveries that a failed receiver no longer knows towards the delivery limit: one may have made it crash.
func (l *outgoing) countLost(theirs map[uint64]frame.State) {
	var lost []uint64
	for _, h := range l.hub.Holdings() {
		if _, known := theirs[h.ID]; !known {
			lost = append(lost, h.Tag)
		}
	}
	l.hub.CountLost(lost)
}

// claim takes messages that the receiver had before the broker was started, or through another node.
func (l *outgoing) claim(theirs map[uint64]frame.State) {
	missing := maps.Clone(theirs)
	for _, h := range l.hub.Holdings() {
		delete(missing, h.ID)
	}
	l.hub.Claim(slices.Sorted(maps.Keys(missing))) // they are resumed in this order
}

// applyPeerOutcomes applies the outcomes in the receiver's map, durably if the link asks for that: when the receiver sees that
// the broker does not have a delivery any more, it forgets it, too.
func (l *outgoing) applyPeerOutcomes(held []queue.Holding, theirs map[uint64]frame.State) error {
	found := false
	for _, h := range held {
		state := theirs[h.ID]
		if !state.IsOutcome() {
			continue
		}
		o, annotations, err := outcome.Of(state)
		if err != nil {
			return err
		}
		found = true
		r := hub.Range{From: h.Tag, To: h.Tag}
		if len(annotations) > 0 {
			l.hub.SettleAnnotated(o, r, bytes.Clone(annotations))
		} else {
			l.hub.Settle(o, r)
		}
	}
	if !found || !l.exact {
		return nil
	}
	done := make(chan error, 1)
	l.hub.SettleDurably(queue.Accept, func(err error) { done <- err })
	return <-done
}

// describe puts the broker's map into attach, as much of it as fits: the receiver's first.
func (r *reconciled) describe(a *frame.Attach, frameBytes int) {
	if !r.exchanged {
		return
	}
	const overhead = 64 // of the frame, and of the map
	room := frameBytes - len(a.Append(nil)) - overhead
	m := frame.Map{}
	add := func(h queue.Holding) {
		if room -= len(r.identity) + messageNumberBytes + 3; room < 0 {
			a.IncompleteUnsettled = true
			return
		}
		m = frame.AppendNull(frame.AppendBinary(m, binary.BigEndian.AppendUint64(append([]byte(nil), r.identity...), h.ID)))
	}
	for _, known := range [...]bool{true, false} {
		for _, h := range r.unsettled {
			if r.restarts[h.Tag].known == known {
				add(h)
			}
		}
	}
	a.Unsettled = m
	r.only = r.only || a.IncompleteUnsettled
}

// resume begins deliveries: first those that the link had.
func (l *outgoing) resume(r reconciled) {
	if r.only { // a delivery that the receiver does not know is new to it
		r.again = slices.DeleteFunc(r.again, func(tag uint64) bool { return !r.restarts[tag].known })
	}
	if len(r.again) > 0 || r.only {
		l.hub.Redeliver(r.again, r.only)
	}
	l.hub.Resume()
}

// reattach moves the deliveries of a detached link to the link that is attached in its place, and returns the tags that have
// not been sent.
func (l *outgoing) reattach(old *outgoing) (unsent []uint64) {
	s, held := l.session, l.hub.Holdings()
	s.mu.Lock()
	defer s.mu.Unlock()
	l.ids = old.ids
	sent := s.unsettled.Move(old, l, l.ids)
	for _, h := range held {
		if !sent[h.Tag] {
			unsent = append(unsent, h.Tag)
		}
	}
	return unsent
}

// restart continues a delivery at the receiver's position, or from its beginning. Session.mu is held. 2 §2.6.13
func (l *outgoing) restart(w *undelivered, t *frame.Transfer) {
	r, ok := l.resuming[w.delivery.Tag]
	if !ok {
		return
	}
	if delete(l.resuming, w.delivery.Tag); len(l.resuming) == 0 {
		l.resuming = nil
	}
	t.Resume = r.known
	if !r.from.Present {
		return
	}
	at, ok := section.SentOffset(r.from.Value, w.head, w.delivery.Message.Payload)
	if !ok {
		r.from.Value, at = frame.Received{}, 0
	}
	t.State, w.sent = r.from.Value.State(), at
}
