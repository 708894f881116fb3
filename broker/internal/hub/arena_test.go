package hub_test

import (
	"sync"
	"testing"
	"testing/synctest"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A member of a shared subscription loses its permission while a message for it waits for the disk. The message is delivered from the
// memory of its batch, and forwarded later.
func TestWithheldMessageOutlivesItsBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfstest.NewFaulty(vfs.NewMemory())
		b := open(t, disk, small())
		sinks := map[string]*sink{"ann": newSink(), "bob": newSink()}
		for _, user := range []string{"ann", "bob"} {
			b.user(user, object.UserLimits{})
			b.permit(user, "#")
			s, _ := b.connects(user, user, sinks[user])
			b.subscribes(s, "$share/g/t", 1)
		}
		b.access = b.login("bob", "", "/")
		permitted, stored := make(chan struct{}), make(chan struct{})
		disk.Inject(vfstest.Fault{Op: vfstest.OpSync, Times: 1, Hang: permitted})
		disk.Inject(vfstest.Fault{Op: vfstest.OpSync, Times: 1, Hang: stored})
		var admin sync.WaitGroup
		admin.Go(func() { b.permit("ann", "other") }) // ends when the disk goes on
		synctest.Wait()
		p := b.publisher(message.MQTT)
		p.send("amq.topic", "t", durable("m"))
		p.send("amq.topic", "t", durable("m"))
		p.Submit()
		synctest.Wait()
		close(permitted)
		synctest.Wait()
		close(stored)
		admin.Wait()
		p.await()
		sinks["bob"].expect(t, "m", "m")
		if got := sinks["ann"].all(); len(got) > 0 {
			t.Errorf("the member without a permission gets %q", got)
		}
	})
}

// A dead letter has its body with it, since the log of its queue may end before it is published.
func TestDeadLetterOutlivesItsQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := open(t, vfs.NewMemory(), small())
		b.queue("out", object.QueueSpec{Durable: true})
		b.queue("in", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "out"}})
		_, c := b.hold(1)
		if b.hub.Storage().BodyBytes() == 0 {
			t.Error("the consumer holds the message without its body")
		}
		c.Settle(queue.Reject, hub.Range{From: 1, To: 1})
		_, err := b.host.Queues.Delete(t.Context(), b.access, "in", 1, false, false)
		check(t, err)
		out := newSink()
		b.consume("out", out, hub.ConsumerOptions{})
		out.expect(t, "0")
	})
}
