package hub_test

import (
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// stepSink takes all that it gets, and counts the steps of its queue by the counts that each publishes.
type stepSink struct {
	left  int
	steps map[int]bool
	done  chan struct{}
}

func (s *stepSink) Cancelled(*hub.Consumer) {}

func (s *stepSink) Deliver(c *hub.Consumer, ds []queue.Delivery) bool {
	s.steps[c.Queue().Stats().Ready] = true
	if s.left -= len(ds); s.left == 0 {
		close(s.done)
	}
	return true
}

func TestDrainingABacklogYieldsItsShard(t *testing.T) {
	b := open(t, vfs.NewMemory(), small())
	b.queue("q", object.QueueSpec{Durable: true})
	const n = 25_000
	p := b.publisher(message.AMQP091)
	for i := range n {
		if p.send("", "q", durable("x")); i%1000 == 999 {
			p.settle()
		}
	}
	s := &stepSink{left: n, steps: make(map[int]bool), done: make(chan struct{})}
	c, err := b.host.Queues.Consume(b.access, "q", hub.ConsumerOptions{Sink: s, NoAck: true, Origin: 1})
	if err != nil {
		t.Fatal(err)
	}
	c.Resume()
	if <-s.done; len(s.steps) < 3 {
		t.Errorf("%d messages are delivered in %d steps", n, len(s.steps))
	}
}
