package endpoint

import (
	"cmp"
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// IsTraced reports whether the connection's virtual host has a trace. A front end asks once for a batch of deliveries.
func (c *Conn) IsTraced() bool { return c.Host != nil && c.Host.Traces.On() }

func (c *Conn) asSender() message.Sender {
	return message.Sender{ClientID: c.Access.ClientID(), User: c.Access.User(), Address: c.Address()}
}

// TraceDeliveries records that deliveries of a queue are written for the client, if IsTraced.
func (c *Conn) TraceDeliveries(from *hub.Consumer, ds ...queue.Delivery) {
	if !c.IsTraced() {
		return
	}
	for i := range ds {
		c.TraceMessage(object.TraceDelivered, ds[i].Message, func() string {
			if ds[i].Returned {
				return fmt.Sprintf("again from queue %q", from.Queue().Name())
			}
			return fmt.Sprintf("from queue %q", from.Queue().Name())
		})
	}
}

// TraceMessage records what happens to a message for the client. The trace of its publisher has the record too. The message may be nil.
func (c *Conn) TraceMessage(event object.TraceEvent, m *message.Message, detail func() string) {
	if m == nil {
		return // its body is lost; the journal has logged that
	}
	to, name := c.asSender(), m.Topic()
	if traces := c.Host.Traces.Select(name, to, m.Sender()); traces.Any() {
		traces.Add(event, to, name, c.Host.Payload(m), detail())
	}
}

func (c *Conn) traceRefusal(err error) {
	if err != nil && c.Access != nil && c.IsTraced() {
		by := c.asSender()
		c.Host.Traces.Select("", by).Add(object.TraceRefused, by, "", nil, auth.Reason(err))
	}
}

// TraceRefusedFilter records a refused subscription in the traces of topics. AuditRefusal does that for the others.
func (c *Conn) TraceRefusedFilter(filter string, err error) {
	if c.IsTraced() {
		by := c.asSender()
		c.Host.Traces.Select(filter, by).WithTopic().Add(object.TraceRefused, by, filter, nil, auth.Reason(err))
	}
}

// traceRefusedLogin records in the virtual host that the peer has named. One of AMQP names none before its login.
func (c *Conn) traceRefusedLogin(sent auth.Credentials, err error) {
	if v, _ := c.endpoint.Hub.VirtualHost(cmp.Or(sent.VirtualHost, object.DefaultVirtualHost)); v != nil && v.Traces.On() {
		by := message.Sender{ClientID: sent.ClientID, User: sent.User, Address: c.Address()}
		v.Traces.Select("", by).Add(object.TraceRefused, by, "", nil, "login: "+auth.Reason(err))
	}
}
