package amqp10_test

import (
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/internal/crash"
	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
)

// TestPanicEndsTheConnection: its deliveries go back to their queue, and its client gets an error if possible.
func TestPanicEndsTheConnection(t *testing.T) {
	panics.Expect(t)
	for name, fail := range map[string]func(*panics.Conn){
		"reader": func(c *panics.Conn) { c.PanicInRead.Store(true) },
		"writer": func(c *panics.Conn) { c.PanicInWrite.Store(true) },
	} {
		t.Run(name, func(t *testing.T) {
			b := startWithQueues(t, "q")
			client, server := panics.Pair(t)
			check(t, client.SetDeadline(time.Now().Add(waitTimeout)))
			go b.serve(server) // ends with the connection
			p := &peer{TB: t, conn: client}
			p.enter()
			p.sender(1, "/queues/q")
			p.transfer(1, 0, data("x"))
			expect[*frame.Disposition](p)
			p.receiverWithCredit(2, "/queues/q", 5)
			expect[*frame.Transfer](p)
			before := crash.Contained()
			fail(server)
			p.send(0, &frame.Flow{NextIncomingID: frame.Some[uint32](0), IncomingWindow: 1000, OutgoingWindow: 1000, Echo: true})
			if name == "reader" {
				if c := expect[*frame.Close](p); c.Error == nil || c.Error.Condition != frame.InternalError {
					t.Errorf("closed with %+v", c.Error)
				}
			}
			b.connections(0)
			if n := crash.Contained() - before; n != 1 {
				t.Errorf("%d panics", n)
			}
			b.holds("q", 1)
		})
	}
}
