package amqp10

import (
	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/section"
)

// Describe implements endpoint.Inspectable.
func (c *connection) Describe() client.Connection {
	d := c.Conn.Describe()
	d.Name, d.Properties = c.container, section.Arguments(frame.Map(c.properties.Value()))
	d.HeartbeatSeconds, d.FrameMax, d.ChannelMax = int(c.announcedIdle()/1000), c.maxSent, c.channelMax
	return d
}

// ListChannels returns the sessions.
func (c *connection) ListChannels() (all []client.Channel) {
	c.sessionsMu.Lock()
	defer c.sessionsMu.Unlock()
	for _, s := range c.sessions.All() {
		if d, open := s.describe(); open {
			all = append(all, d)
		}
	}
	return all
}

func (s *session) describe() (d client.Channel, open bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return client.Channel{
		Number: int(s.channel), Consumers: int(s.consumers.Load()), Unacked: s.unsettled.Len(), Delivered: s.unsettled.Next(), Confirm: true,
	}, !s.closed
}

// countConsumers publishes the number of the session's outgoing links. The reader calls it.
func (s *session) countConsumers() { s.consumers.Store(int32(s.outgoing.Len())) }

// Location implements hub.Located.
func (l *outgoing) Location() (origin uint64, channel uint16) {
	return l.session.conn.Origin, l.session.channel
}
