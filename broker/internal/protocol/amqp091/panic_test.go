package amqp091_test

import (
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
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
			b := start(t, defaults())
			client, server := panics.Pair(t)
			check(t, client.SetDeadline(time.Now().Add(waitTimeout)))
			ended := make(chan struct{})
			go b.endpoint.Serve(server, "", func() { close(ended) }) // ends with the connection
			p := &peer{TB: t, conn: client}
			p.enter()
			p.send(1, &frame.QueueDeclare{Queue: "q", Durable: true})
			expect[*frame.QueueDeclareOk](p)
			p.write(join(method(1, &frame.BasicPublish{RoutingKey: []byte("q")}), contentHeader(1), raw(1, frame.TypeBody, 'x')))
			p.send(1, &frame.BasicConsume{Queue: "q", ConsumerTag: "c"})
			expect[*frame.BasicConsumeOk](p)
			expect[*frame.BasicDeliver](p)
			for range 2 { // header and body
				_, err := p.next()
				check(t, err)
			}
			before := crash.Contained()
			fail(server)
			p.send(1, &frame.BasicQos{PrefetchCount: 1})
			if name == "reader" {
				if c := expect[*frame.ConnectionClose](p); c.ReplyCode != uint16(frame.InternalError) {
					t.Errorf("closed with %+v", c)
				}
			}
			<-ended
			if n := crash.Contained() - before; n != 1 {
				t.Errorf("%d panics", n)
			}
			_, ch := b.client()
			d, ok, err := ch.Get("q", false)
			if err != nil || !ok || string(d.Body) != "x" || !d.Redelivered {
				t.Errorf("the queue has %q, %v, %v, redelivered %v", d.Body, ok, err, d.Redelivered)
			}
		})
	}
}
