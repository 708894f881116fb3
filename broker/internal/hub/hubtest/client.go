package hubtest

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A Client uses the virtual host "/" of a hub as the default user.
type Client struct {
	Hub    *hub.Hub
	Host   *hub.VirtualHost
	Access *auth.Access
	t      testing.TB
}

// NewClient logs in.
func NewClient(t testing.TB, h *hub.Hub) *Client {
	host, access := Guest(t, h)
	return &Client{h, host, access, t}
}

// Declare declares a durable queue.
func (c *Client) Declare(name string, spec object.QueueSpec) {
	c.t.Helper()
	spec.Durable = true
	_, err := c.Host.Queues.Declare(c.t.Context(), c.Access, hub.QueueDeclaration{Name: name, Spec: spec, Origin: 1})
	check(c.t, err)
}

// Publish sends durable messages to a queue in one batch, with the tokens 1, 2 and so on. It waits until all are confirmed, and returns
// the refusals among the confirmations.
func (c *Client) Publish(name string, bodies ...string) (refused []hub.Refusal) {
	c.t.Helper()
	var upTo atomic.Uint64
	p := c.Host.NewPublisher(hub.PublisherOptions{Access: c.Access, Origin: c.Hub.NewOrigin(), Encoding: message.AMQP091, Confirmed: func(f hub.Confirmation) {
		refused = append(refused, f.Refused...)
		upTo.Store(f.UpTo)
	}})
	defer p.Close()
	for i, body := range bodies {
		r, err := p.Route(nil, []byte(name))
		check(c.t, err)
		_, err = p.Publish(r, &message.Message{Exchange: r.Exchange, Key: r.Key, Encoding: message.AMQP091, Durable: true, QoS: 1, Payload: []byte(body)}, nil, uint64(i+1))
		check(c.t, err)
	}
	p.Flush()
	Patience.Until(c.t, "all messages are confirmed", func() bool { return upTo.Load() == uint64(len(bodies)) })
	return refused
}

// Consume starts a consumer of a queue. The options need a Sink.
func (c *Client) Consume(name string, o hub.ConsumerOptions) *hub.Consumer {
	c.t.Helper()
	consumer, err := c.Host.Queues.Consume(c.Access, name, o)
	check(c.t, err)
	consumer.Resume()
	return consumer
}

// A Sink collects the deliveries of a consumer.
type Sink struct {
	mu  sync.Mutex
	got []queue.Delivery // guarded by mu
}

// Deliver keeps copies of the deliveries.
func (s *Sink) Deliver(_ *hub.Consumer, ds []queue.Delivery) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range ds {
		d.Message = d.Message.Clone()
		s.got = append(s.got, d)
	}
	return true
}

// Cancelled does nothing.
func (s *Sink) Cancelled(*hub.Consumer) {}

// Expect lets ten seconds pass in the bubble, compares the bodies of all deliveries so far, and returns the deliveries.
func (s *Sink) Expect(t testing.TB, want ...string) []queue.Delivery {
	t.Helper()
	time.Sleep(10 * time.Second)
	s.mu.Lock()
	defer s.mu.Unlock()
	var got []string
	for _, d := range s.got {
		got = append(got, string(d.Message.Payload))
	}
	if !slices.Equal(got, want) {
		t.Fatalf("got %q, want %q", got, want)
	}
	return slices.Clone(s.got)
}
