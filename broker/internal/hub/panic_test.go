package hub_test

import (
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/crash"
	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
)

// stopped is a connection that records whether a panic was contained.
type stopped bool

func (s *stopped) Stop(error) { *s = true }

// TestPanicInAQueueEndsTheProcess: a panic under the lock of a transient queue leaves it locked, so the process ends, also
// when the goroutine is that of a connection.
func TestPanicInAQueueEndsTheProcess(t *testing.T) {
	panics.Expect(t)
	for name, steps := range map[string][]string{"publisher": {"resume", "publish"}, "consumer": {"publish", "resume"}} {
		t.Run(name, func(t *testing.T) {
			b := open(t, vfs.NewMemory(), small())
			b.queue("q", object.QueueSpec{})
			c, err := b.host.Queues.Consume(b.access, "q", hub.ConsumerOptions{Sink: newSink(), Select: func(*queue.Item) (bool, int) { panic("in the queue") }})
			if err != nil {
				t.Fatal(err)
			}
			p := b.publisher(message.AMQP091)
			p.send("", "q", durable("x"))
			run := map[string]func(){"publish": p.Submit, "resume": c.Resume}
			var connection stopped
			defer func() { // without crash.OnExit the panic continues
				if _, ends := recover().(*crash.Panic); !ends || bool(connection) {
					t.Errorf("the process ends: %v; the connection ends: %v", ends, connection)
				}
			}()
			crash.Each(&connection, func() {
				for _, step := range steps {
					run[step]()
				}
			})
		})
	}
}
