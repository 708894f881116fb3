package hub

import (
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/model/events"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func (v *VirtualHost) installTrace(c catalog.Change) {
	if c.After == nil {
		v.Traces.Put(c.Before.Name, nil)
	} else {
		v.Traces.Put(c.After.Name, new(catalog.Stored[object.TraceSpec](c.After)))
	}
}

// Payload returns the payload of a message as a client of MQTT gets it.
func (v *VirtualHost) Payload(m *message.Message) []byte { return v.publishers.Payload(m) }

// traceEvent records the event of a client.
func (v *VirtualHost) traceEvent(e *events.Event) {
	by, filter, detail := message.Sender{ClientID: e.ClientID, User: e.User, Address: e.Address}, "", string(e.Kind)
	switch {
	case e.Subscribed != nil:
		if filter = e.Filter; e.Kind == object.EventSubscribed && e.QoS != nil {
			detail += fmt.Sprint(" with QoS ", *e.QoS)
		}
	case e.Connected != nil:
		detail += fmt.Sprintf(" with %s; clean start %t, session present %t", e.Protocol, e.CleanStart, e.SessionPresent)
	case e.Disconnected != nil && e.Text != "":
		detail += fmt.Sprintf(" (%s): %s", e.Reason, e.Text)
	case e.Disconnected != nil:
		detail += fmt.Sprintf(" (%s)", e.Reason)
	default:
		detail += " with " + e.Protocol
	}
	v.Traces.Select(filter, by).Add(object.TraceClient, by, filter, nil, detail)
}
