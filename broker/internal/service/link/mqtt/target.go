package mqtt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

// A resumed session may hold packet identifiers of QoS 2 that an earlier connection has not released, perhaps on another node. The peer
// would take a new message with such an identifier for a repetition, acknowledge it and drop it. So QoS 2 has a small range of its
// own, all of which is released before its first use in a resumed session.
const (
	firstID2 = 1
	ids2     = 128
	firstID1 = firstID2 + ids2 + 1 // subscribeID lies in between
	ids1     = 1 << 14
	// window311 is how many messages of QoS 2 may be in flight with version 3.1.1, where a peer cannot say it: Mosquitto's default.
	// QoS 1 needs no such bound, because a broker keeps no state for it.
	window311 = 20
)

var errNoSubscriber = errors.New("the peer has no subscriber for the message's topic: subscribe there, with a session that lasts")

// A flight is a packet identifier in use.
type flight struct {
	number uint64      // of the message in its Outcomes; zero for a packet of the end's own
	awaits packet.Type // zero while the identifier is free
	// needsRoute means that the message must reach a subscriber, and isUnrouted that the peer has said it has not.
	needsRoute, isUnrouted bool
}

// A lane has the packet identifiers of one QoS, and gives them out in turn.
type lane struct {
	first   uint16
	size    int
	flights []flight // made at the first use
	next    int
	used    int
}

func (l *lane) hasRoom() bool { return l.flights == nil || l.flights[l.next].awaits == 0 }

func (l *lane) take(f flight) (id uint16) {
	if l.flights == nil {
		l.flights = make([]flight, l.size)
	}
	id = l.first + uint16(l.next)
	l.flights[l.next] = f
	l.next, l.used = (l.next+1)%l.size, l.used+1
	return id
}

// find returns the flight of an identifier; nil if it has none.
func (l *lane) find(id uint16) *flight {
	if i := int(id) - int(l.first); i >= 0 && i < len(l.flights) && l.flights[i].awaits != 0 {
		return &l.flights[i]
	}
	return nil
}

// outgoing is the state of the target.
type outgoing struct {
	outcomes   *end.Outcomes // nil while no target is open
	qos1, qos2 lane
	window     int // of both lanes together [MQTT5-3.3.4-7]
	window2    int
	unreleased int        // flights that await PUBREC
	room       end.Signal // an acknowledgement has come
}

func (o *outgoing) setWindows(v packet.Version, receiveMaximum, inFlight int) {
	o.qos1, o.qos2 = lane{first: firstID1, size: min(inFlight+1, ids1)}, lane{first: firstID2, size: ids2}
	o.window, o.window2 = receiveMaximum, ids2
	if v != packet.V5 {
		o.window2 = window311
	}
}

func (o *outgoing) inFlight() int { return o.qos1.used + o.qos2.used }

// hasRoom reports whether a message may be sent now. Mosquitto passes a message of QoS 2 on at its PUBREL, so others stay behind that.
func (o *outgoing) hasRoom(qos uint8) bool {
	switch qos {
	case 0:
		return o.unreleased == 0
	case 1:
		return o.unreleased == 0 && o.inFlight() < o.window && o.qos1.hasRoom()
	}
	return o.qos2.used < o.window2 && o.inFlight() < o.window && o.qos2.hasRoom()
}

// take returns the packet identifier for a message that has room.
func (o *outgoing) take(qos uint8, number uint64, needsRoute bool) uint16 {
	switch qos {
	case 0:
		return 0
	case 1:
		return o.qos1.take(flight{number: number, awaits: packet.TypePuback, needsRoute: needsRoute})
	}
	o.unreleased++
	return o.qos2.take(flight{number: number, awaits: packet.TypePubrec, needsRoute: needsRoute})
}

func (c *connection) attachTarget(outcomes *end.Outcomes) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.isUsableLocked() {
		return false
	}
	c.out.outcomes = outcomes
	return true
}

// reportStateLocked publishes to the state topic, if there is one.
func (c *connection) reportStateLocked(state string) {
	if !c.reportsState {
		return
	}
	flags := packet.PublishFlags{Retain: c.mayRetain}
	if c.out.hasRoom(1) {
		flags.QoS = min(1, c.maxQoS)
	}
	id := c.out.take(flags.QoS, 0, false)
	c.stream.Append(func(dst []byte) []byte {
		return packet.AppendPublish(dst, c.client.version, flags, c.client.End.MQTT.StateTopic, id, nil, []byte(state))
	})
}

// handleAck handles PUBACK, PUBREC and PUBCOMP. A message of QoS 2 is confirmed by its PUBCOMP.
func (c *connection) handleAck(t packet.Type, frame []byte) (err error) {
	var p packet.Puback
	switch t {
	case packet.TypePuback:
		err = p.Decode(frame, c.client.version)
	case packet.TypePubrec:
		err = (*packet.Pubrec)(&p).Decode(frame, c.client.version)
	default:
		err = (*packet.Pubcomp)(&p).Decode(frame, c.client.version)
	}
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	o, l := &c.out, &c.out.qos1
	if p.PacketID < firstID1 {
		l = &o.qos2
	}
	f := l.find(p.PacketID)
	if f == nil || f.awaits != t && (f.awaits != packet.TypePubrec || t != packet.TypePuback) { // a peer without QoS 2 answers PUBACK
		return nil // Mosquitto repeats the PUBRECs of a resumed session
	}
	if f.awaits == packet.TypePubrec {
		o.unreleased--
	}
	o.room.Raise()
	f.isUnrouted = f.isUnrouted || f.needsRoute && p.Reason == packet.NoMatchingSubscribers
	if t == packet.TypePubrec && p.Reason < packet.Failure {
		f.awaits = packet.TypePubcomp
		return c.stream.Reply(func(dst []byte) []byte { return (&packet.Pubrel{PacketID: p.PacketID}).Append(dst, c.client.version) })
	}
	answer := refusal(p.Reason, p.Properties)
	if f.isUnrouted {
		answer = errNoSubscriber
	}
	if f.number != 0 && o.outcomes != nil {
		o.outcomes.Answer(f.number, answer)
	}
	*f = flight{}
	l.used--
	return nil
}

// refusal returns the answer that a reason code means.
func refusal(reason packet.ReasonCode, p packet.Properties) error {
	if reason < packet.Failure {
		return nil
	}
	return &end.Refusal{
		Err:   fmt.Errorf("the peer has refused the message: %s", describe(reason, p)),
		Final: reason == packet.NotAuthorized || reason == packet.TopicNameInvalid || reason == packet.PayloadFormatInvalid,
	}
}

// A target is a connection as an end.Target.
type target struct {
	*connection
	outcomes   *end.Outcomes
	number     uint64 // of the last message
	released   bool   // the identifiers of QoS 2 are known to be free
	topic      string // the last one that was valid
	properties packet.Properties
	unwritten  []uint64 // numbers of the messages of QoS 0 in the output
}

func (t *target) Send(ctx context.Context, messages []*message.Message) error {
	for _, m := range messages {
		t.number++
		if err := t.publish(ctx, m); err != nil {
			return err
		}
	}
	if cap(t.properties) > maxText {
		t.properties = nil
	}
	if len(t.unwritten) > 0 {
		return t.drain(ctx)
	}
	t.stream.Flush()
	return t.stream.Err()
}

func (t *target) publish(ctx context.Context, m *message.Message) error {
	flags := packet.PublishFlags{QoS: min(m.QoS, t.maxQoS), Retain: m.Retain && t.mayRetain}
	payload := mapping.Payload(m)
	if err := t.prepare(m, flags.QoS, len(payload)); err != nil {
		t.outcomes.Answer(t.number, end.Final(err))
		return nil
	}
	if flags.QoS == 2 && t.resumed && !t.released {
		if err := t.releaseAll(ctx); err != nil {
			return err
		}
	}
	if err := t.lockWhen(ctx, func() bool { return t.out.hasRoom(flags.QoS) }); err != nil {
		return err
	}
	id := t.out.take(flags.QoS, t.number, !flags.Retain && t.client.Spec.NeedsRoute())
	t.mu.Unlock()
	if flags.QoS == 0 {
		t.unwritten = append(t.unwritten, t.number)
	}
	if t.stream.Append(func(dst []byte) []byte {
		return packet.AppendPublish(dst, t.client.version, flags, t.topic, id, t.properties, payload)
	}) {
		return nil
	}
	return t.drain(ctx)
}

// prepare sets the topic and the properties for a message, or returns why the peer cannot take it.
func (t *target) prepare(m *message.Message, qos uint8, payloadBytes int) error {
	if name := cmp.Or(t.client.End.Topic, m.Topic()); name != t.topic || name == "" {
		if err := topic.CheckName(name, 0); err != nil {
			return fmt.Errorf("cannot publish to %.200q: %w", name, err)
		}
		t.topic = name
	}
	length := 2 + len(t.topic) + 2*int(min(qos, 1)) + payloadBytes
	if t.client.version == packet.V5 {
		t.properties = t.properties[:0]
		if m.Expiry != 0 { // [MQTT5-3.3.2-6]
			seconds := (max(m.Expiry-time.Now().UnixMilli(), 1) + 999) / 1000
			t.properties = t.properties.AppendNumber(packet.MessageExpiry, uint32(min(seconds, math.MaxUint32)))
		}
		t.properties = mapping.AppendMQTT(t.properties, m)
		length += lengthBytes(len(t.properties)) + len(t.properties)
	}
	if size := 1 + lengthBytes(length) + length; size > t.maxPacketBytes {
		return fmt.Errorf("the message needs a packet of %d bytes, and the peer's maximum is %d", size, t.maxPacketBytes)
	}
	return nil
}

// lengthBytes returns the size of a variable byte integer. [MQTT 5 §1.5.5]
func lengthBytes(n int) (size int) {
	for size = 1; n >= 1<<7; n >>= 7 {
		size++
	}
	return size
}

// lockWhen waits for a condition on the acknowledgements, and returns with the lock held unless it fails.
func (t *target) lockWhen(ctx context.Context, holds func() bool) error {
	for t.mu.Lock(); !holds(); t.mu.Lock() {
		t.mu.Unlock()
		if err := t.stream.Await(ctx, t.out.room); err != nil {
			return err
		}
	}
	return nil
}

// releaseAll frees the identifiers of QoS 2 in the peer's session.
func (t *target) releaseAll(ctx context.Context) error {
	t.mu.Lock()
	t.stream.Append(func(dst []byte) []byte {
		for range ids2 {
			dst = (&packet.Pubrel{PacketID: t.out.qos2.take(flight{awaits: packet.TypePubcomp})}).Append(dst, t.client.version)
		}
		return dst
	})
	t.mu.Unlock()
	if err := t.lockWhen(ctx, func() bool { return t.out.qos2.used == 0 }); err != nil {
		return err
	}
	t.mu.Unlock()
	t.released = true
	return nil
}

// drain waits until the output is written, which confirms its messages of QoS 0.
func (t *target) drain(ctx context.Context) error {
	if err := t.stream.Drain(ctx); err != nil {
		return err
	}
	for _, number := range t.unwritten {
		t.outcomes.Answer(number, nil)
	}
	t.unwritten = t.unwritten[:0]
	return nil
}

func (t *target) Close() {
	t.mu.Lock()
	t.out.outcomes = nil
	t.mu.Unlock()
	t.close()
}
