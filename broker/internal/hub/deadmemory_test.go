package hub_test

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func TestQueuesSendLargeDeadLettersInTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const queues, size = 60, 200 << 10
		var begun atomic.Int32
		proceed := make(chan struct{})
		b := openLettered(t, vfs.NewMemory(), func() { begun.Add(1); <-proceed })
		for i := range queues {
			b.queue(fmt.Sprint(i), object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-dead-letter-exchange": "amq.direct", "x-message-ttl": 1000}})
			b.bind("amq.fanout", fmt.Sprint(i), "")
		}
		p := b.publisher(message.AMQP091)
		p.send("amq.fanout", "", durable(strings.Repeat("x", size)))
		p.settle()
		time.Sleep(5 * time.Second)
		if n := begun.Load(); n == 0 || n*size > 8<<20 {
			t.Errorf("%d dead letters of %d bytes are in memory at once", n, size)
		}
		close(proceed)
		if synctest.Wait(); begun.Load() != queues {
			t.Errorf("%d of %d dead letters were sent", begun.Load(), queues)
		}
	})
}

// TestDeadLettersOfOneEncodingAreSentTogether: each change of encoding costs a commit. Every publisher's messages keep their order.
func TestDeadLettersOfOneEncodingAreSentTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rounds = 10
		b := openLettered(t, vfs.NewMemory(), func() {})
		b.queue("dead", object.QueueSpec{Durable: true})
		b.bind("amq.direct", "dead", "q")
		b.queue("q", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-dead-letter-exchange": "amq.direct"}})
		var want []string
		for i := range rounds {
			for e, encoding := range message.Encodings {
				p, body := b.publisher(encoding), fmt.Sprint(e, i)
				p.send("", "q", durable(body))
				p.settle()
				want = append(want, body)
			}
		}
		dead := b.collect("dead")
		c := b.consume("q", newSink(), hub.ConsumerOptions{})
		synctest.Wait()
		c.Settle(queue.Reject, hub.Range{From: 1, To: uint64(len(want))})
		slices.Sort(want)
		dead.expect(t, want...)
	})
}
