package mqtt

import (
	"context"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/dialect"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

// request has the service of a route carry out a message. The reader waits meanwhile. So a client's requests keep their order and do not
// pile up, and an acknowledged request has taken effect.
func (in *incoming) request(route *hub.Route, p *packet.Publish, m *message.Message, wait time.Duration) (routed int, err error) {
	if wait > 0 || p.QoS == 2 {
		return 0, errcode.Errorf(errcode.Invalid, "a request to '%s' needs QoS 0 or 1, and cannot be delayed", route.Key)
	}
	c := in.conn
	in.submitEarlier(p, m)
	m.Exchange, m.Key, m.Retain = route.Exchange, route.Key, false
	if err := in.publisher.Permit(route, p.QoS, m.Retain); err != nil {
		return 0, err
	}
	if _, err := in.publisher.Publish(route, m, nil, 0); err != nil { // it goes at most to rules, and its limits and rates apply
		return 0, err
	}
	in.routed = endpoint.MaxRouted // the acknowledgement does not wait for the next request
	if err := route.Service(context.Background(), &dialect.Request{Access: c.Access, Payload: p.Payload, Respond: c.respond, Subscribes: c.subscribesTo}); err != nil {
		return 0, err
	}
	if p.QoS > 0 {
		in.publisher.Confirm(in.token)
	}
	return 1, nil
}

// submitEarlier hands the batch over, so that it does not wait with the current message.
func (in *incoming) submitEarlier(p *packet.Publish, m *message.Message) {
	sent, kept := *p, *m
	in.conn.submit()
	*p, *m = sent, kept
}

// prepare has the dialect prepare for the first message of a route, and returns the route as it is afterwards.
func (in *incoming) prepare(route *hub.Route, p *packet.Publish, m *message.Message) (_ *hub.Route, err error) {
	in.submitEarlier(p, m)
	if err := route.Prepare(context.Background()); err != nil {
		return nil, err
	}
	p.Known = p.Known[:0] // Submit may have dropped that route, and emptied the cache
	if route, err = in.find(p.Topic); err != nil {
		return nil, err
	}
	return route, in.publisher.Permit(route, p.QoS, p.Retain)
}

// respond is dialect.Request.Respond.
func (c *connection) respond(topic string, payload []byte) {
	if c.Access.MayReceive(topic) {
		c.deliverOwn(topic, payload)
	}
}

// deliverOwn sends a message of the broker with QoS 0, past the client's session.
func (c *connection) deliverOwn(topic string, payload []byte) {
	var d queue.Delivery
	d.Message = &message.Message{Encoding: message.MQTT, Key: topic, Payload: payload}
	c.Deliver(nil, []queue.Delivery{d})
}
