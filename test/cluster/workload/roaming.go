package workload

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
	"github.com/turnstone-mq/turnstone/test/cluster/history"
)

const (
	// maxStay is how long a device uses a connection.
	maxStay = 4 * time.Second
	// probeID is a packet identifier that no flight has.
	probeID = maxInFlight + 1
)

// roam moves a device from one random member to the next until ctx ends.
func (w *Workload) roam(ctx context.Context, d *device, random *rand.Rand) {
	for ctx.Err() == nil {
		members, left := w.cluster.Members(), make(chan struct{})
		n, leave := members[random.IntN(len(members))], sync.OnceFunc(func() { close(left) })
		w.running.Go(func() { // ends with the connection
			defer leave()
			if w.connect(ctx, mqttClient(d.id, d.visit(leave)), n, random) != nil {
				poll.Sleep(ctx, redialInterval) //nolint:errcheck // the loop looks at ctx
			}
		})
		<-left
	}
}

// visit returns the role of a device on one of its connections, which it leaves with messages in flight: by DISCONNECT, by
// closing the socket, or for a takeover. For that it calls leave, and uses neither the device's state nor s.random afterwards.
func (d *device) visit(leave func()) role {
	return func(ctx context.Context, s *session) error {
		l, err := d.dial(s)
		for end := time.Now().Add(s.upTo(maxStay)); err == nil && ctx.Err() == nil && time.Now().Before(end); {
			if err = l.serve(s.upTo(maxPublishPause)); err == nil {
				err = l.burst()
			}
		}
		if err == nil {
			err = l.serve(s.upTo(20 * time.Millisecond)) // to the middle of the exchanges
		}
		switch way := s.random.IntN(4); {
		case err != nil || way == 0:
			return err
		case way == 1:
			return l.close()
		}
		s.end()
		takenOver := d.connected.next()
		leave()
		select {
		case <-takenOver:
			l.probe(d.topics[0])
		case <-ctx.Done():
		}
		return nil
	}
}

func (l link) burst() error {
	for range 1 + l.random.IntN(maxBurst/2) {
		if err := l.publish(); err != nil {
			return err
		}
	}
	return nil
}

// probe publishes on a connection that was taken over, and reads until the broker closes it. [MQTT-3.1.4-2]
func (c *connMQTT) probe(topic string) {
	defer c.track("PUBLISH after a takeover")()
	record := c.history.Publish(history.Publish{ID: c.nextMessage(), Connection: c.Connection, Topic: topic, QoS: 1, Displaced: true})
	err := c.write(&packet.Publish{QoS: 1, Topic: []byte(topic), PacketID: probeID, Payload: encodeBody(record.ID)})
	for err == nil {
		var p packet.Packet
		p, err = c.read(time.Time{})
		if ack, ok := p.(*packet.Puback); ok && ack.PacketID == probeID && ack.Reason < packet.Failure {
			record.Outcome, record.Answered = history.Accepted, c.history.Now()
			return
		}
	}
}
