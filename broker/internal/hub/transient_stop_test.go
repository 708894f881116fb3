package hub_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// The transient messages keep their places, also when the log is compacted afterwards.
func TestOrderlyStopKeepsTransientMessagesInOrder(t *testing.T) {
	for _, arguments := range []object.Arguments{nil, {object.ExclusiveGroups: true}} {
		synctest.Test(t, func(t *testing.T) {
			disk := vfs.NewMemory()
			b := open(t, disk, small())
			b.queue("q", object.QueueSpec{Durable: true, Arguments: arguments})
			b.queue("churn", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-max-length": 0}})
			churn := func() { b.sendAll("churn", slices.Repeat([]string{strings.Repeat("x", 100_000)}, 20)...) }
			want := numbered(5000)
			p := b.publisher(message.AMQP091)
			for i, body := range want {
				m := durable(body)
				m.Durable = i%3 == 0 && i > 600
				p.send("", "q", m)
				if i%1000 == 0 {
					p.settle()
					churn()
				}
			}
			p.settle()
			for range 3 {
				b = b.reopen(disk)
				churn()
				b.hub.Storage().Checkpoint()
				time.Sleep(time.Minute)
				check(t, b.hub.Audit())
			}
			if got := b.bodies("q"); !slices.Equal(got, want) {
				t.Errorf("%d of %d messages, or another order", len(got), len(want))
			}
		})
	}
}

func TestOrderlyStopKeepsTransientMessagesWhereverTheyAre(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMemory()
		b := open(t, disk, small())
		b.queue("q", object.QueueSpec{Durable: true})
		b.queue("dying", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-dead-letter-exchange": "amq.fanout"}})
		p := b.publisher(message.AMQP091)
		for _, body := range []string{"aside", "deferred", "returned"} {
			p.send("", "q", transientDelay(body))
		}
		p.send("", "dying", transientDelay("pending"))
		p.later(time.Hour, "", "q", transientDelay("delayed"))
		p.settle()
		for _, o := range []queue.Outcome{queue.SetAside, queue.Defer, queue.Fail} {
			b.settleNext("q", o)
		}
		b.reject("dying")
		time.Sleep(time.Second)

		b = b.reopen(disk)
		b.expectAside("q", "aside failed")
		b.bind("amq.fanout", "q", "")
		time.Sleep(time.Hour)
		want := []string{`"returned" returned 1`, `"pending"`, `"delayed"`}
		if got := b.browse("q"); !slices.Equal(got, want) || b.host.Queues.Lookup("q").Metrics().Deferred != 1 {
			t.Errorf("got %q, want %q and a deferred message", got, want)
		}
		check(t, b.hub.Audit())
	})
}

func TestQuorumQueueStoresTransientMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfstest.NewCrash()
		b := open(t, disk, small())
		b.queue("q", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-queue-type": "quorum"}})
		p := b.publisher(message.AMQP091)
		p.send("", "q", transientDelay("confirmed"))
		p.settle()
		p.send("", "q", transientDelay("committed"))
		check(t, p.Commit(nil))
		if got := b.loss(&disk).bodies("q"); !slices.Equal(got, []string{"confirmed", "committed"}) {
			t.Errorf("after a power loss: %q", got)
		}
	})
}

// TestOrderlyStopOnAFullDiskKeepsTransientMessages fills the disk after the messages are confirmed, as another program would.
func TestOrderlyStopOnAFullDiskKeepsTransientMessages(t *testing.T) {
	want := bulk(500)
	for name, publish := range map[string]func(*bench){
		"backlog": func(b *bench) { b.feed("", "q", 0, want) },
		"delayed": func(b *bench) {
			p := b.publisher(message.AMQP091)
			for i, body := range want {
				p.later(time.Hour+time.Duration(i)*time.Second, "", "q", message.Message{Payload: []byte(body)})
				p.settle()
			}
		},
		"transactions": func(b *bench) {
			p := b.publisher(message.AMQP091)
			for i, body := range want {
				if i < len(want)/2 {
					p.send("", "q", message.Message{Payload: []byte(body)})
				} else {
					p.later(time.Hour+time.Duration(i)*time.Second, "", "q", message.Message{Payload: []byte(body)})
				}
				check(b.T, p.Hold())
				if i%5 == 4 {
					check(b.T, p.Commit(nil))
				}
			}
		},
	} {
		for _, c := range []config.Config{small(), tight()} {
			t.Run(name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					disk := &smallDisk{FS: vfs.NewMemory(), free: 100 << 20, size: make(map[string]int64)}
					b := open(t, disk, c)
					b.queue("q", object.QueueSpec{Durable: true})
					b.queue("filler", object.QueueSpec{Durable: true})
					publish(b)
					disk.fill()
					for p := b.publisher(message.AMQP091); b.hub.Storage().Alarm() == ""; p.await() {
						p.send("", "filler", durable(string(make([]byte, 100<<10))))
						p.Submit()
					}
					check(t, b.hub.Close(t.Context()))
					b = open(t, disk.FS, c)
					time.Sleep(2 * time.Hour)
					expectBodies(t, b.bodies("q"), want)
				})
			})
		}
	}
}
