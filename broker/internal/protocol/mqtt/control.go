package mqtt

import (
	"cmp"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/counters"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

// The requests of dynamic security contain passwords, and the responses list users. Neither is routed or stored: the connection's reader runs
// a request, and sends the response to its own client.

func (in *incoming) isSecurityRequest(p *packet.Publish) bool {
	return string(p.Topic) == topic.SecurityRequests && in.conn.endpoint.Hub.Configuration().MQTT.DynamicSecurity
}

// handleSecurityRequest runs a request, and then acknowledges it. An empty message takes a route without destinations, so that rates, the order
// of acknowledgements and the exchange of QoS 2 work as for any message.
func (in *incoming) handleSecurityRequest(request packet.Publish, empty message.Message) error {
	c, p, m, token := in.conn, &request, &empty, uint64(0)
	c.submit() // earlier messages do not wait for the request
	if p.QoS > 0 {
		in.token++
		token = in.token
	}
	repeated := in.isRepeated(p)
	refused := cmp.Or(in.check(p, m), c.Access.ManageSecurity())
	m.Payload, m.Retain = nil, false
	switch {
	case refused != nil:
	case p.QoS == 2:
		_, refused = in.publisher.PublishOnce(new(hub.Route), m, nil, token, c.session, p.PacketID)
	default:
		_, refused = in.publisher.Publish(new(hub.Route), m, nil, token)
	}
	const receivers = 1
	if err := in.answer(p, receivers, repeated, refused); err != nil || refused != nil || repeated {
		return err
	}
	c.Blockage.Set(counters.RequestLimit) // its pings are answered meanwhile
	c.endpoint.OnSecurityRequest(c.NewRequest(p.Payload, c.sendSecurityResponse))
	c.Blockage.Set(counters.NoLimit)
	c.flush()
	return nil
}

// sendSecurityResponse delivers a response with QoS 0, if the client has subscribed to it.
func (c *connection) sendSecurityResponse(payload []byte) {
	c.submit()
	delivers := func(s hub.Subscription) bool {
		return topic.Match(s.Filter, topic.SecurityResponses) && c.Access.WithQoS(s.QoS).Delivers(s.Filter, topic.SecurityResponses)
	}
	if slices.ContainsFunc(c.session.Subscriptions(), delivers) {
		c.deliverOwn(topic.SecurityResponses, payload)
	}
}
