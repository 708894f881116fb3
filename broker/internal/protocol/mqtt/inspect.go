package mqtt

import "github.com/turnstone-mq/turnstone/broker/admin/client"

// Describe implements endpoint.Inspectable.
func (c *connection) Describe() client.Connection {
	d := c.Conn.Describe()
	d.Name, d.HeartbeatSeconds = c.clientID, int(c.keepAlive)
	return d
}

// Location implements hub.Located.
func (c *connection) Location() (origin uint64, channel uint16) { return c.Origin, 0 }

// Location implements hub.Located.
func (q *queueConsumer) Location() (origin uint64, channel uint16) { return q.connection.Location() }
