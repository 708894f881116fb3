package hub_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/objecttest"
)

// An object changes limits, times to live and dead letters of its queue while the queue lives and holds messages. Clients
// still have to declare the queue with its current arguments, and the change survives a restart.
func TestQueueChangesInPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMemory()
		b := open(t, fs, small())
		b.queue("dead", object.QueueSpec{Durable: true})
		b.bind("amq.fanout", "dead", "")
		b.want(object.KindQueue, "/", "q", object.QueueSpec{Durable: true})
		p := b.publisher(message.AMQP091)
		for _, body := range []string{"1", "2", "3", "4"} {
			p.send("", "q", durable(body))
		}
		p.settle()
		change := func(a object.Arguments) {
			t.Helper()
			o := objecttest.New(t, object.KindQueue, "/", "q", object.QueueSpec{Durable: true, Arguments: a})
			if r := b.apply(object.Change{Object: o}, false); r.Outcome != object.Updated {
				t.Fatalf("change to %v: %+v", a, r)
			}
			time.Sleep(time.Millisecond)
			synctest.Wait()
		}
		expect := func(queue, want string) {
			t.Helper()
			if got := strings.ReplaceAll(strings.Join(b.browse(queue), " "), `"`, ""); got != want {
				t.Errorf("queue %s holds %q, wanted %q", queue, got, want)
			}
		}
		change(object.Arguments{"x-max-length": 3, "x-dead-letter-exchange": "amq.fanout"})
		expect("q", "2 3 4")
		expect("dead", "1")

		declare := func(a object.Arguments) error {
			_, err := b.host.Queues.Declare(context.Background(), b.access, hub.QueueDeclaration{Name: "q", Spec: object.QueueSpec{Durable: true, Arguments: a}})
			return err
		}
		if err := declare(nil); errcode.CodeOf(err) != errcode.Precondition {
			t.Errorf("a declaration as the queue was: %v", err)
		}
		if err := declare(object.Arguments{"x-max-length": 3, "x-dead-letter-exchange": "amq.fanout"}); err != nil {
			t.Errorf("a declaration as the queue is: %v", err)
		}

		b = b.reopen(fs)
		p = b.publisher(message.AMQP091)
		p.send("", "q", durable("5"))
		p.settle()
		synctest.Wait()
		expect("q", "3 4 5")
		change(object.Arguments{"x-message-ttl": 1000})
		p.send("", "q", durable("6"))
		p.settle()
		expect("q", "3 4 5 6")
		time.Sleep(2 * time.Second)
		synctest.Wait()
		expect("q", "3 4 5")
	})
}
