package mqtt

import (
	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
)

// AppendLive appends the authenticated connections.
func (e *Endpoint) AppendLive(dst []endpoint.Inspectable) []endpoint.Inspectable {
	return endpoint.AppendLive(dst, e.connections)
}

// Summary implements endpoint.Inspectable.
func (c *connection) Summary() endpoint.Summary {
	s := endpoint.Summary{ID: c.origin, VirtualHost: c.host.Name(), User: c.access.User(), Received: c.in.BytesRead(), Sent: c.out.BytesWritten()}
	if c.sends.Load() {
		s.Publishers = 1
	}
	return s
}

// Describe implements endpoint.Inspectable.
func (c *connection) Describe() client.Connection {
	d := endpoint.Describe(c.State(), c.conn, &c.in.Buffer, c.out, &c.blockage)
	d.Name, d.HeartbeatSeconds = c.clientID, int(c.maxSilence*2/3) // the inverse of silenceOf
	return d
}

// ListChannels returns nothing: MQTT has no channels.
func (c *connection) ListChannels() []client.Channel { return nil }

// Location implements hub.Located.
func (c *connection) Location() (origin uint64, channel uint16) { return c.origin, 0 }

// Location implements hub.Located.
func (q *queueConsumer) Location() (origin uint64, channel uint16) { return q.connection.Location() }
