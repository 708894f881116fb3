package amqp091

import (
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
)

// channelView has the settings of a channel that the reader writes and other goroutines read. Prefetch is the limit of consumers to
// come; zero is none.
type channelView struct {
	consumers, prefetch, globalPrefetch atomic.Int32
	confirming, transactional           atomic.Bool
}

// Describe implements endpoint.Inspectable.
func (c *connection) Describe() client.Connection {
	d := c.Conn.Describe()
	d.Properties = frame.Table(c.properties.Value()).Map()
	d.Name, _ = d.Properties["connection_name"].(string)
	d.Mechanism, d.HeartbeatSeconds, d.FrameMax, d.ChannelMax = c.mechanism, int(c.heartbeat), c.frameMax, c.channelMax
	return d
}

// ListChannels implements endpoint.Inspectable.
func (c *connection) ListChannels() (all []client.Channel) {
	c.channelsMu.Lock()
	defer c.channelsMu.Unlock()
	for _, ch := range c.channels {
		if d, open := ch.describe(); open {
			all = append(all, d)
		}
	}
	return all
}

func (ch *channel) describe() (d client.Channel, open bool) {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	v := &ch.view
	return client.Channel{
		Number: int(ch.number), Consumers: int(v.consumers.Load()), Prefetch: int(v.prefetch.Load()), GlobalPrefetch: int(v.globalPrefetch.Load()),
		Unacked: ch.unacked.set.Len(), Delivered: ch.unacked.set.Next(), Confirm: v.confirming.Load(), Transactional: v.transactional.Load(),
	}, !ch.closed
}

// Location implements hub.Located.
func (s *consumer) Location() (origin uint64, channel uint16) {
	return s.channel.conn.Origin, s.channel.number
}
