package inproc

import (
	"context"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
)

// A Pipeline publishes batches without waiting for their confirmations, for a service that keeps many messages in flight. Its
// messages have the numbers from 1 on.
type Pipeline struct {
	publisher *hub.Publisher
	route     *hub.Route // of the last message, unless that had extra keys
	exchange  string
	key       string
	added     uint64
}

// NewPipeline returns a pipeline for keys in the form of an encoding. Alarms and the user's rates slow it down until ctx ends.
// OnConfirm gets the outcomes of all messages in their order. It must not block or call the hub.
func (c *Client) NewPipeline(ctx context.Context, keys message.Encoding, onConfirm func(hub.Confirmation)) *Pipeline {
	return c.newPipeline(ctx, hub.PublisherOptions{Encoding: keys, Confirmed: onConfirm})
}

// NewDrainingPipeline is NewPipeline for a service that settles messages of the virtual host only when it has published. It does not wait
// for their memory. Far over the virtual host's share, its messages are refused with budget.ErrExhausted. Source is the
// queue that the service consumes.
func (c *Client) NewDrainingPipeline(ctx context.Context, source string, keys message.Encoding, onConfirm func(hub.Confirmation)) *Pipeline {
	p := c.newPipeline(ctx, hub.PublisherOptions{Encoding: keys, Confirmed: onConfirm, Drains: true})
	p.publisher.SetSource(source)
	p.SetFindSource(func() *hub.Queue { return c.host.Queues.Lookup(source) })
	return p
}

// SetFindSource is for a service that passes on the messages of a queue in this broker. Find returns that queue, or nil. Services that feed
// each other's queues then do not wait for each other when their backlogs are full.
func (p *Pipeline) SetFindSource(find func() *hub.Queue) { p.publisher.SetFindSource(find) }

func (c *Client) newPipeline(ctx context.Context, o hub.PublisherOptions) *Pipeline {
	o.Access, o.Ended, o.ReportsUnretained = c.access, ctx.Done(), true
	o.Relays = true
	o.RateLimiter = c.hub.NewRateLimiter(hub.RateLimiterOptions{Access: c.access})
	p := &Pipeline{publisher: c.host.NewPublisher(o)}
	p.publisher.KeepRefused()
	return p
}

// Route returns the route of messages to an exchange, which is valid until the next call. An error refuses the next message.
func (p *Pipeline) Route(exchange, key string, extraKeys []string) (r *hub.Route, err error) {
	if p.publisher.MustWait() {
		p.Flush()
	}
	if p.route != nil && exchange == p.exchange && key == p.key && len(extraKeys) == 0 {
		r, err = p.publisher.RouteAgain(p.route)
	} else {
		r, err = p.publisher.RouteKeys([]byte(exchange), []byte(key), extraKeys)
	}
	if p.route, p.exchange, p.key = r, exchange, key; len(extraKeys) > 0 {
		p.route = nil
	}
	return r, err
}

// MayWrite reports whether an exchange exists, and the user may publish to it with some key.
func (p *Pipeline) MayWrite(exchange string) bool { return p.publisher.MayWrite(exchange) == nil }

// Add adds the next message to the batch, and returns to how many queues it goes. The message's bytes must not change until Flush
// has returned. After an error the caller calls Refuse.
func (p *Pipeline) Add(r *hub.Route, m *message.Message, a router.Attributes) (queues int, err error) {
	if queues, err = p.publisher.Publish(r, m, a, p.added+1); err == nil {
		p.added++
		const confirmed = true
		p.publisher.Observe(r, m.Payload, confirmed)
	}
	return queues, err
}

// AddDelayed is Add for a message that is routed after a time.
func (p *Pipeline) AddDelayed(r *hub.Route, m *message.Message, wait time.Duration) (err error) {
	p.publisher.Delay(wait)
	if _, err = p.publisher.Publish(r, m, nil, p.added+1); err == nil {
		p.added++
	}
	return err
}

// Refuse makes an error the outcome of the next message.
func (p *Pipeline) Refuse(err error) {
	p.added++
	p.publisher.Refuse(p.added, err)
}

// Flush hands the batch to its queues, and waits while an alarm or a rate blocks the user's publishers.
func (p *Pipeline) Flush() { p.publisher.Flush() }
