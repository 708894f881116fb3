package hub_test

import (
	"fmt"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// TestUnreadableMessagesStay: a message that the disk does not give is neither delivered nor lost, and does not keep others from their
// consumers.
func TestUnreadableMessagesStay(t *testing.T) {
	const messages = 5
	take := map[string]func(b *bench) []string{
		"consumer": func(b *bench) []string {
			s := newSink()
			c := b.consume("q", s, hub.ConsumerOptions{Limit: 1})
			for i := range messages {
				if synctest.Wait(); i < len(s.got) {
					c.Settle(queue.Accept, hub.Range{From: s.got[i].Tag, To: s.got[i].Tag})
				}
			}
			return s.bodies
		},
		"consumer without acknowledgements": func(b *bench) []string {
			s := b.collect("q")
			synctest.Wait()
			return s.bodies
		},
		"get": func(b *bench) (bodies []string) {
			c := b.consume("q", newSink(), hub.ConsumerOptions{Passive: true, NoAck: true})
			for d, _, ok := c.Get(); ok; d, _, ok = c.Get() {
				bodies = append(bodies, string(d.Message.Payload))
			}
			return bodies
		},
		"dead letters": func(b *bench) []string {
			b.want(object.KindPolicy, "/", "p", object.PolicySpec{Pattern: "^q$", Definition: object.Arguments{"max-length": 0, "dead-letter-exchange": "", "dead-letter-routing-key": "dead"}})
			synctest.Wait()
			got := drain(b.T, b, "dead")
			time.Sleep(time.Minute) // it is tried again
			synctest.Wait()
			return append(got, drain(b.T, b, "dead")...)
		},
	}
	for name, take := range take {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				disk, c := vfstest.NewFaulty(vfs.NewMemory()), small()
				c.Limits.BodyCacheBytes = 1 // the log alone has them
				b := open(t, disk, c)
				b.queue("q", object.QueueSpec{Durable: true})
				b.queue("dead", object.QueueSpec{Durable: true})
				p := b.publisher(message.AMQP091)
				var want []string
				for i := range messages {
					want = append(want, fmt.Sprint(i))
					p.send("", "q", durable(want[i]))
				}
				p.settle()
				disk.Inject(vfstest.Fault{Op: vfstest.OpRead, Times: 1, Err: syscall.EIO})
				got := take(b)
				if n := len(got); name == "dead letters" && n != messages || name != "dead letters" && n != messages-1 {
					t.Errorf("%q came", got)
				}
				b = b.reopen(disk)
				got = append(got, drain(t, b, "q")...)
				if slices.Sort(got); !slices.Equal(got, want) {
					t.Errorf("%q came in the end", got)
				}
			})
		})
	}
}
