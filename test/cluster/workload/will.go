package workload

import (
	"context"
	"time"

	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/test/cluster/history"
)

const (
	// A client with a will stays for up to maxLife, and shows with pauses of up to maxPulse that it is served.
	maxLife, maxPulse = 5 * time.Second, time.Second
	// shortExpiry is shorter than many connections and most faults.
	shortExpiry = 2 * time.Second
)

// bequeath returns the role of a client with a will, which ends half of its connections with DISCONNECT. Half of them have
// the same client id, so that a clean start ends the session of a lost one. The others leave that to the cluster.
func bequeath(clientID string) role {
	return func(ctx context.Context, s *session) error {
		will := s.history.Will(history.Will{ID: s.nextMessage(), Connection: s.Connection, Topic: wills})
		connect := s.cleanStart([]string{clientID, s.uniqueID()}[s.random.IntN(2)])
		connect.Will = &packet.Will{QoS: 2, Topic: wills, Payload: encodeBody(will.ID)}
		if s.random.IntN(2) == 0 {
			connect = withExpiry(connect, shortExpiry)
		}
		c, err := dialMQTT(s, connect)
		if err != nil {
			return err
		}
		will.Accepted = s.history.Now()
		if err := c.pulse(ctx, will); err != nil || s.random.IntN(2) == 0 {
			return err
		}
		will.Disconnecting = s.history.Now()
		if err := c.close(); err != nil {
			return err
		}
		defer s.track("DISCONNECT")()
		if p, _ := c.read(time.Time{}); p != nil { // any end of the connection will do
			return unexpected(p)
		}
		will.Closed = s.history.Now()
		return nil
	}
}

func (c *connMQTT) pulse(ctx context.Context, will *history.Will) error {
	ctx, cancel := context.WithTimeout(ctx, c.upTo(maxLife))
	defer cancel()
	for c.pause(ctx, maxPulse) {
		sent := c.history.Now()
		if err := c.publishAndWait(packet.Publish{Topic: []byte("pulse")}); err != nil {
			return err
		}
		will.Served = sent
	}
	return nil
}
