package session

import (
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
)

// Sessions change the router one at a time, so only one of them waits for its lock. The plan of an exchange in this virtual host
// needs that lock too, and meanwhile holds up the declarations of all others: it must not stand in line behind thousands of subscribers.

func (r *Registry) route(exchange, filter string, to *client.Queue, o router.Options) error {
	r.routing.Lock()
	defer r.routing.Unlock()
	return r.o.Router.Subscribe(exchange, filter, to, o)
}

func (r *Registry) unroute(exchange, filter string, to *client.Queue) {
	r.routing.Lock()
	defer r.routing.Unlock()
	r.o.Router.Unsubscribe(exchange, filter, to)
}

func (r *Registry) unrouteAll(to *client.Queue) {
	r.routing.Lock()
	defer r.routing.Unlock()
	r.o.Router.RemoveTarget(to)
}
