package publish

import (
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
)

// RouteVia returns a route with the permission and the limits of another one, whose messages go to a queue that forwards to its exchange.
// It is valid for the next message.
func (p *Publisher) RouteVia(r *Route, q *client.Queue) *Route {
	via := *r
	via.to, via.perMessage, via.cached, via.Delays = []destination{p.destination(q, router.Options{QoS: router.MaxQoS})}, false, false, false
	return &via
}
