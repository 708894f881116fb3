package workload

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/test/cluster/history"
)

const (
	// maxInFlight is the number of unfinished messages at which a device publishes no more.
	maxInFlight = 32
	// drainTimeout is how long a device waits for messages that it lacks: for delays, for wills, and for those of former members of its group.
	drainTimeout = 20 * time.Second
)

// A device is an MQTT client with a persistent session. It keeps its side of the session from one connection to the next, as
// [MQTT-4.4.0-1] demands. The state belongs to one connection at a time.
type device struct {
	id      string
	version packet.Version
	route   route    // has the QoS of its subscriptions too
	topics  []string // to which it subscribes
	group   string   // the shared filter by which it subscribes to its only topic, if it does

	last      history.MessageID // that it has published
	outgoing  []*flight         // in the order of their first PUBLISH
	received  map[uint16]bool   // identifiers of QoS 2 that await PUBREL
	connected signal            // raised at each CONNACK
}

// A flight is a message whose exchange is not complete.
type flight struct {
	id       uint16
	record   *history.Publish
	released bool // PUBREC has come
}

func (d *device) subscriber() string {
	if d.group != "" {
		return d.group
	}
	return d.id
}

// A link is a device on one connection.
type link struct {
	*device
	*connMQTT
}

// dial connects, and repeats the packets that have no response.
func (d *device) dial(s *session) (link, error) {
	connect := packet.Connect{Version: d.version, ClientID: d.id}
	if d.version == packet.V5 {
		connect = withExpiry(connect, 24*time.Hour)
	}
	c, err := dialMQTT(s, connect)
	if err != nil {
		return link{}, err
	}
	d.connected.raise()
	l := link{d, c}
	c.onPublish = l.receive
	for _, f := range d.outgoing {
		f.record.Repeated = f.record.Repeated || !f.released
		if err := l.transmit(f); err != nil {
			return link{}, err
		}
	}
	return l, nil
}

// enrol is the role that creates the session and its subscriptions.
func (d *device) enrol(_ context.Context, s *session) error {
	d.last, d.received = history.MessageID{Publisher: uint32(s.ID)}, map[uint16]bool{}
	l, err := d.dial(s)
	if err != nil {
		return err
	}
	for _, topic := range d.topics {
		record := s.history.Subscribe(history.Subscription{Connection: s.Connection, Subscriber: d.subscriber(), Topic: topic, Lasting: true, Shared: d.group != ""})
		if record.Shared {
			topic = d.group
		}
		if err := l.subscribe(topic, d.route.qos); err != nil {
			return err
		}
		record.Return = s.history.Now()
	}
	return l.close()
}

// publish uses the lowest free identifier, so that one that the broker has failed to forget returns at once.
func (l link) publish() error {
	if len(l.outgoing) == maxInFlight {
		return nil
	}
	f := &flight{id: 1}
	for l.flight(f.id) != nil {
		f.id++
	}
	l.last.Sequence++
	f.record = l.history.Publish(l.route.message(l.last, l.Connection))
	l.outgoing = append(l.outgoing, f)
	return l.transmit(f)
}

func (d *device) flight(id uint16) *flight {
	if i := slices.IndexFunc(d.outgoing, func(f *flight) bool { return f.id == id }); i >= 0 {
		return d.outgoing[i]
	}
	return nil
}

func (l link) transmit(f *flight) error {
	if f.released {
		return l.write(&packet.Pubrel{PacketID: f.id})
	}
	return l.write(&packet.Publish{Dup: f.record.Repeated, QoS: l.route.qos, Topic: []byte(l.route.key), PacketID: f.id, Payload: encodeBody(f.record.ID)})
}

func (l link) handle(p packet.Packet) error {
	switch p := p.(type) {
	case *packet.Puback:
		return l.acknowledge(p.PacketID, p.Reason, p.Properties)
	case *packet.Pubrec:
		return l.acknowledge(p.PacketID, p.Reason, p.Properties)
	case *packet.Pubcomp:
		f := l.flight(p.PacketID)
		if f == nil || !f.released {
			return unexpected(p)
		}
		l.complete(f)
		return nil
	case *packet.Pubrel:
		delete(l.received, p.PacketID)
		return l.write(&packet.Pubcomp{PacketID: p.PacketID})
	}
	return l.handleMessage(p)
}

func (l link) acknowledge(id uint16, reason packet.ReasonCode, properties packet.Properties) error {
	f := l.flight(id)
	switch {
	case f == nil || f.released:
		return fmt.Errorf("no message awaits the acknowledgement with identifier %d", id)
	case reason >= packet.Failure:
		l.complete(f)
		return refusal("the acknowledgement", reason, properties)
	}
	f.record.Outcome, f.record.Answered = history.Accepted, l.history.Now()
	if l.route.qos == 1 {
		l.complete(f)
		return nil
	}
	f.released = true
	return l.transmit(f)
}

func (d *device) complete(f *flight) {
	d.outgoing = slices.DeleteFunc(d.outgoing, func(other *flight) bool { return other == f })
}

func (l link) receive(p *packet.Publish) error {
	if p.QoS < 2 {
		return l.accept(l.subscriber(), p)
	}
	if !l.received[p.PacketID] { // [MQTT-4.3.3-2]
		l.arrive(l.subscriber(), p)
		l.received[p.PacketID] = true
	}
	return l.write(&packet.Pubrec{PacketID: p.PacketID})
}

// serve handles packets for a while.
func (l link) serve(d time.Duration) error { return l.readUntil(time.Now().Add(d), l.handle) }

// settle returns a role that handles packets until a condition holds.
func (d *device) settle(done func() bool) role {
	return func(_ context.Context, s *session) error {
		l, err := d.dial(s)
		for err == nil {
			if err = l.serve(receiveTimeout); err == nil && done() {
				return l.close()
			}
		}
		return err
	}
}

// finish is the role that completes the device's messages. Other roles leave without waiting for their answers.
func (d *device) finish(ctx context.Context, s *session) error {
	defer s.track("the repeated PUBLISH and PUBREL packets")()
	return d.settle(func() bool { return len(d.outgoing) == 0 })(ctx, s)
}

// drainDevices completes the messages of all devices, and then lets each receive those that it lacks.
func (w *Workload) drainDevices(ctx context.Context) error {
	for _, d := range w.devices {
		if err := w.once(ctx, mqttClient("complete the messages of "+d.id, d.finish)); err != nil {
			return err
		}
	}
	deadline := time.Now().Add(drainTimeout)
	for _, d := range w.devices {
		done := func() bool { return w.history.Outstanding(d.subscriber()) == 0 || time.Now().After(deadline) }
		if err := w.once(ctx, mqttClient("drain "+d.id, d.settle(done))); err != nil {
			return err
		}
	}
	return nil
}
