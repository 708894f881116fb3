package hub_test

import (
	"runtime"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func TestDeletedQueueReleasesItsMemory(t *testing.T) {
	for name, spec := range map[string]object.QueueSpec{"durable": {Durable: true}, "transient": {}} {
		t.Run(name, func(t *testing.T) {
			b := open(t, vfs.NewMemory(), small())
			b.queue("q", spec)
			p := b.publisher(message.AMQP091)
			for range 500 {
				p.send("", "q", message.Message{Payload: make([]byte, 100)})
			}
			last := new([1000]byte)
			p.send("", "q", message.Message{Payload: last[:], Owned: true})
			p.settle()
			body := weak.Make(last)
			if _, err := b.host.Queues.Delete(t.Context(), b.access, "q", 1, false, false); err != nil {
				t.Fatal(err)
			}
			kinds := b.hub.Budget().Kinds()
			if n := b.hub.Storage().MemoryBytes() + kinds[budget.Transient].Bytes + kinds[budget.Backlog].Bytes; n != 0 {
				t.Errorf("%d bytes are still counted", n)
			}
			if runtime.GC(); body.Value() != nil {
				t.Error("the route of an idle publisher keeps the messages")
			}
			runtime.KeepAlive(p)
		})
	}
}

// TestThrottleEndsWhenMemoryIsFree: the consumer settles nothing, so only the queue's timer can end its throttle.
func TestThrottleEndsWhenMemoryIsFree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n = 8000
		b := open(t, vfs.NewMemory(), small())
		q := b.queue("q", object.QueueSpec{Durable: true})
		p := b.publisher(message.AMQP091)
		for i := range n {
			if p.send("", "q", durable("x")); i%1000 == 999 {
				p.settle()
			}
		}
		ballast := b.hub.Budget().Open(budget.Objects, "/")
		ballast.Add(b.hub.Budget().Limit())
		c := b.consume("q", newSink(), hub.ConsumerOptions{Limit: 4000})
		synctest.Wait() // deliveries are counted after the queue's step
		c.SetLimit(n)
		time.Sleep(5 * time.Second)
		if held := q.Stats().Unacked; held <= 4000 || held == n {
			t.Errorf("while memory is short, the consumer has %d of %d messages", held, n)
		}
		ballast.Close()
		time.Sleep(2 * time.Second)
		if held := q.Stats().Unacked; held != n {
			t.Errorf("when memory is free, the consumer has %d of %d messages", held, n)
		}
	})
}
