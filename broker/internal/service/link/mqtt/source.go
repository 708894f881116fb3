package mqtt

import (
	"context"
	"errors"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

// The peer's acknowledgements and its PINGRESP come in one stream with its messages, and a client cannot pause only the messages. So
// messages that the inbox does not take, because it is full or not yet there, become a burden in three steps:
//
//  1. They wait in a backlog, and the reader goes on.
//  2. When the backlog is full, the reader waits, and TCP slows the peer down.
//  3. When it has waited for stallTimeout while the target waits for acknowledgements, it sheds messages: two brokers that are linked
//     in both directions could otherwise wait for each other for ever. Those of QoS 0 are lost. The first other one opens a gap,
//     behind which nothing is delivered. Once all before the gap is settled, the connection ends, and the peer sends the rest again.
//
// While the memory for links is short, the backlog is full with its first batch. A large message takes steps 2 and 3 before it is read.
// While the inbox spills, it takes the backlog, which then counts as full. A backlog without an inbox cannot spill. So it is shed when it has
// waited for stallTimeout while the memory for links is short.
const (
	maxBacklogBytes = 4 << 20
	stallTimeout    = 2 * time.Second
)

// subscribeID is the packet identifier of each SUBSCRIBE and UNSUBSCRIBE. A connection has one of them in flight at most.
const subscribeID = firstID1 - 1

var errGap = errors.New("messages were left with the peer while the link had no room for them: connecting again to get them")

// reading is the reader's state for messages.
type reading struct {
	publish packet.Publish
	topic   string // publish.Known
	keeper  message.Keeper
	count   uint64
	batch   []end.Delivery // of the current read
	// reserved is the memory of a large packet, until its message is handed over.
	reserved int64
	isWhole  bool // that packet has arrived
}

// incoming is the state of the source.
type incoming struct {
	inbox        *end.Inbox // nil while no source is open
	backlog      []end.Delivery
	backlogBytes int64
	unsettled    int // in the backlog and the inbox
	shedding     bool
	gap          bool
	stopped      bool
	requested    []end.Filter // of the SUBSCRIBE that awaits its answer

	waiting end.Signal // the backlog may have deliveries for the inbox
	moved   end.Signal // the backlog is empty
	opened  end.Signal // OpenSource may return

	refused      end.Signal // a SUBACK has refused filters
	unsubscribed end.Signal // an UNSUBACK has come
	declined     end.Signal // a message that the peer keeps has come after the stop
}

func newIncoming() incoming {
	return incoming{
		waiting: end.NewSignal(), moved: end.NewSignal(), opened: end.NewSignal(),
		refused: end.NewSignal(), unsubscribed: end.NewSignal(), declined: end.NewSignal(),
	}
}

// stopLocked hands the backlog over, and drops all further messages. The peer keeps those with QoS 1 and 2.
func (c *connection) stopLocked() {
	c.in.stopped = true
	c.emptyBacklogLocked()
}

// emptyBacklogLocked moves the backlog into the inbox, or drops it if there is none.
func (c *connection) emptyBacklogLocked() {
	in := &c.in
	if in.inbox != nil && len(in.backlog) > 0 {
		in.inbox.Put(in.backlog...)
	}
	c.account.Add(-in.backlogBytes)
	in.backlog, in.backlogBytes, in.shedding = nil, 0, false
	in.moved.Raise()
}

func (c *connection) isShort() bool { return !c.account.Fits(0) }

func (c *connection) isBacklogFullLocked() bool {
	return c.in.backlogBytes >= maxBacklogBytes || c.in.backlogBytes > 0 && c.isShort() || c.spillsLocked()
}

func (c *connection) spillsLocked() bool { return c.in.inbox != nil && c.in.inbox.Spills() }

// followSpill hands the backlog over at the beginning of a spill, and wakes the reader at its end.
func (c *connection) followSpill() {
	c.moveBacklog()
	c.in.moved.Raise()
}

// reserve waits for the memory of a large packet. It returns false for a message that is shed.
func (c *connection) reserve(head []byte, size int) (wanted bool) {
	if packet.TypeOf(head) != packet.TypePublish {
		return true
	}
	const qosBits = 0b110 // [MQTT 3.1.1 §3.3.1.2]
	wanted = c.account.TryTakeKept(int64(size))
	for stalled := false; !wanted && !c.shedsLarge(head[0]&qosBits != 0, stalled); stalled = true {
		wait, cancel := context.WithTimeout(c.stream.Context(), stallTimeout)
		c.stream.Pause(func() { wanted = c.account.AwaitKept(int64(size), wait.Done(), nil) })
		cancel()
	}
	if wanted {
		c.reading.reserved = int64(size)
	}
	return wanted
}

// shedsLarge reports whether a large message that has no memory is shed. The peer repeats a message that it keeps.
func (c *connection) shedsLarge(peerKeeps, stalled bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	in := &c.in
	if in.stopped || in.gap || c.stream.Err() != nil {
		if peerKeeps {
			in.declined.Raise()
		}
		return true
	}
	if in.inbox != nil {
		in.opened.Raise() // the SUBACK is out of reach
	}
	if !stalled || c.out.inFlight() == 0 {
		return false
	}
	c.warnOfShedding()
	in.gap = peerKeeps
	c.endAtGapLocked()
	return true
}

func (c *connection) warnOfShedding() {
	c.client.Logger.Warn("link has no room for the peer's messages, and skips them to read the acknowledgements of its other direction")
}

// endAtGapLocked ends the source when all messages before a gap are settled.
func (c *connection) endAtGapLocked() {
	if in := &c.in; in.gap && in.unsettled == 0 && !in.stopped && in.inbox != nil {
		in.inbox.Fail(errGap)
	}
}

// A delivery's tag has a count above its QoS and its packet identifier.
const (
	tagQoSShift   = 16
	tagCountShift = 18
)

func qosOf(tag uint64) uint8 { return uint8(tag >> tagQoSShift & 3) }

func (c *connection) attachSource(inbox *end.Inbox) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.isUsableLocked() {
		return false
	}
	c.in.inbox = inbox
	inbox.OnSpill(c.followSpill)
	c.endAtGapLocked()
	c.in.waiting.Raise()
	return true
}

func (c *connection) handlePublish(frame []byte) error {
	r := &c.reading
	p := &r.publish
	if err := p.Decode(frame, c.client.version); err != nil {
		return err
	}
	r.count++
	r.isWhole = r.reserved > 0
	tag := r.count<<tagCountShift | uint64(p.QoS)<<tagQoSShift | uint64(p.PacketID)
	if len(c.client.Filters) == 0 { // the session has subscriptions from a time when the link read this end
		return c.stream.Reply(func(dst []byte) []byte { return c.appendSettlement(dst, tag, packet.Success) })
	}
	if int64(len(p.Payload)) > c.client.MaxMessageBytes {
		r.batch = append(r.batch, end.Unreadable(tag, end.TooLarge(c.client.MaxMessageBytes)))
		return nil
	}
	if _, ok := p.Properties.Get(packet.TopicAlias); ok { // [MQTT5-3.1.2-27]
		return errors.New("the peer has sent a topic alias, although the link takes none")
	}
	if r.topic != string(p.Topic) {
		r.topic, p.Known = string(p.Topic), append(p.Known[:0], p.Topic...)
	}
	m := message.Message{Encoding: message.MQTT, Key: r.topic, QoS: p.QoS, Durable: p.QoS > 0, Retain: p.Retain, Payload: p.Payload}
	m.Properties = p.Properties.Keep(func(id packet.PropertyID, v packet.Value) bool {
		switch id {
		case packet.MessageExpiry:
			m.Expiry = time.Now().UnixMilli() + 1000*int64(v.Number)
			return false
		case packet.PayloadFormat: // the broker stores no false claim of UTF-8, and a refusal would lose the message
			return v.Number == 0 || utf8.Valid(p.Payload)
		}
		return id != packet.SubscriptionID
	})
	// The chunks of a read double in size, so that a lone message holds no spare memory.
	r.batch = append(r.batch, end.Delivery{Message: r.keeper.Clone(&m, len(r.batch)+1), Tag: tag, Redelivered: p.Dup})
	p.Topic, p.Properties, p.Payload = nil, nil, nil // they would keep a large read buffer alive
	return nil
}

// handlePubrel completes any identifier, also one from an earlier connection. [MQTT-4.3.3-2]
func (c *connection) handlePubrel(frame []byte) error {
	var p packet.Pubrel
	if err := p.Decode(frame, c.client.version); err != nil {
		return err
	}
	return c.stream.Reply(func(dst []byte) []byte { return (&packet.Pubcomp{PacketID: p.PacketID}).Append(dst, c.client.version) })
}

// deliver hands the messages of a read over, and waits while the backlog is full.
func (c *connection) deliver() error {
	r := &c.reading
	if len(r.batch) == 0 {
		c.endReservation()
		return nil
	}
	full := c.enqueue(r.batch)
	c.endReservation()
	clear(r.batch)
	r.batch = r.batch[:0]
	r.keeper.Done()
	if full {
		c.stream.Pause(c.awaitBacklog)
	}
	return c.stream.Err()
}

// endReservation releases the memory of a large packet that has arrived. The backlog or the inbox counts its message now.
func (c *connection) endReservation() {
	if r := &c.reading; r.isWhole {
		c.account.Add(-r.reserved)
		r.reserved, r.isWhole = 0, false
	}
}

func (c *connection) enqueue(batch []end.Delivery) (full bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	in := &c.in
	switch {
	case in.stopped || in.gap:
		if peerKeepsAny(batch) {
			in.declined.Raise()
		}
		return false
	case in.shedding:
		in.gap = peerKeepsAny(batch)
		in.shedding = c.out.inFlight() > 0
		return !in.shedding && !in.gap
	}
	in.unsettled += len(batch)
	if in.inbox != nil && len(in.backlog) == 0 && (in.inbox.HasRoom() || in.inbox.Spills()) {
		return !in.inbox.Put(batch...) && in.inbox.Spills()
	}
	in.backlog = append(in.backlog, batch...)
	var bytes int64
	for _, d := range batch {
		bytes += d.Size()
	}
	in.backlogBytes += bytes
	c.account.Add(bytes)
	in.waiting.Raise()
	return c.isBacklogFullLocked()
}

// awaitBacklog waits until the backlog has room, or messages must be shed.
func (c *connection) awaitBacklog() {
	stall := time.NewTicker(stallTimeout)
	defer stall.Stop()
	for stalled := false; !c.mayRead(stalled); {
		select {
		case <-c.in.moved:
			stalled = false
		case <-stall.C:
			stalled = true
		case <-c.stream.Done():
			return
		}
	}
}

func (c *connection) mayRead(stalled bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.isBacklogFullLocked() {
		return true
	}
	if c.in.inbox != nil && !c.in.inbox.HasRoom() {
		c.in.opened.Raise() // the SUBACK is out of reach
	}
	if c.in.shedding = stalled && c.out.inFlight() > 0; c.in.shedding {
		c.warnOfShedding()
	}
	return c.in.shedding
}

// feed moves the backlog into the inbox whenever that has room.
func (c *connection) feed() {
	var unclaimed <-chan time.Time // nil unless a backlog waits for a source
	for {
		select {
		case <-c.in.waiting:
		case <-unclaimed:
			unclaimed = nil
			c.shedUnclaimed()
		case <-c.stream.Done():
			return
		}
		c.mu.Lock()
		inbox, waits := c.in.inbox, len(c.in.backlog) > 0
		c.mu.Unlock()
		switch {
		case inbox == nil && waits && unclaimed == nil:
			unclaimed = time.After(stallTimeout)
		case inbox != nil && inbox.AwaitRoom(c.stream.Done()):
			c.moveBacklog()
		}
	}
}

// shedUnclaimed drops the backlog of a connection that only a target has opened, if the memory for links is short.
func (c *connection) shedUnclaimed() {
	c.mu.Lock()
	defer c.mu.Unlock()
	in := &c.in
	if in.inbox != nil || len(in.backlog) == 0 || !c.isShort() {
		return
	}
	c.client.Logger.Warn("link has no memory for the peer's messages while its inbound direction is not running, and skips them: "+
		"the peer repeats those of QoS 1 and 2", "messages", len(in.backlog))
	in.gap = in.gap || peerKeepsAny(in.backlog)
	in.unsettled -= len(in.backlog)
	c.emptyBacklogLocked()
}

// peerKeepsAny reports whether the peer sends any of the deliveries again, if it gets no acknowledgement.
func peerKeepsAny(deliveries []end.Delivery) bool {
	return slices.ContainsFunc(deliveries, func(d end.Delivery) bool { return qosOf(d.Tag) > 0 })
}

func (c *connection) moveBacklog() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.in.backlog) > 0 && c.in.inbox != nil {
		c.emptyBacklogLocked()
	}
}

// appendSettlement writes the PUBACK or the PUBREC of a delivery that needs one.
func (c *connection) appendSettlement(dst []byte, tag uint64, reason packet.ReasonCode) []byte {
	switch qosOf(tag) {
	case 1:
		return (&packet.Puback{PacketID: uint16(tag), Reason: reason}).Append(dst, c.client.version)
	case 2:
		return (&packet.Pubrec{PacketID: uint16(tag), Reason: reason}).Append(dst, c.client.version)
	}
	return dst
}

// A source is a connection as an end.Source.
type source struct{ *connection }

// IsVolatile implements end.Volatile. No peer repeats a message of QoS 0 or of a clean session, and Mosquitto forwards before it stores.
func (source) IsVolatile() {}

func (s source) Settle(_ context.Context, tags []uint64, how end.Settlement) error {
	reason := packet.Success
	if how == end.Reject {
		reason = packet.Failure // version 3.1.1 has no reasons
	}
	err := s.stream.Reply(func(dst []byte) []byte {
		for _, tag := range tags {
			dst = s.appendSettlement(dst, tag, reason)
		}
		return dst
	})
	s.stream.Flush()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.in.unsettled -= len(tags)
	s.endAtGapLocked()
	if err != nil {
		return err
	}
	return s.stream.Err()
}

// Stop keeps the subscriptions, so that the peer's session gathers the further messages.
func (s source) Stop(context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopLocked()
	return nil
}

func (s source) Close() {
	s.mu.Lock()
	s.in.inbox = nil
	s.stopLocked()
	s.mu.Unlock()
	s.close()
}
