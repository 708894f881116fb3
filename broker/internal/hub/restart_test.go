package hub_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// reopen stops the broker and starts it again on the same disk.
func (b *bench) reopen(fs vfs.FS) *bench {
	b.Helper()
	c := b.hub.Config()
	b.close()
	return open(b.T, fs, c)
}

// TestRestartUnderANewerPolicy: a policy is for messages that come; those that were there before stay as they were, also
// when the log is read under that policy.
func TestRestartUnderANewerPolicy(t *testing.T) {
	for _, c := range []struct {
		name       string
		definition object.Arguments
		want       []string
	}{
		{"message-ttl", object.Arguments{"message-ttl": 0}, []string{"k:1", "k:2", "k:3"}},
		{"last-value-key", object.Arguments{"last-value-key": "x"}, []string{"k:1", "k:2", "k:3", "k:5"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			fs := vfs.NewMemory()
			b := open(t, fs, small())
			b.queue("q", object.QueueSpec{Durable: true})
			p := b.publisher(message.AMQP091)
			for _, body := range []string{"k:1", "k:2", "k:3"} {
				p.send("", "q", durable(body))
			}
			p.settle()
			b.want(object.KindPolicy, "/", "p", object.PolicySpec{Pattern: "^q$", Definition: c.definition})
			for _, body := range []string{"k:4", "k:5"} {
				p.send("", "q", durable(body))
				p.settle()
			}
			b = b.reopen(fs).reopen(fs)
			if got := drain(t, b, "q"); !slices.Equal(got, c.want) {
				t.Errorf("%q wait after a restart, want %q", got, c.want)
			}
		})
	}
}

// retains publishes retained messages of some topics, so many at a time that share an entry of the log.
func (p *publisher) retains(topics, together int, payload func(topic int) string) {
	p.Helper()
	for i := range topics {
		p.send("amq.topic", fmt.Sprintf("t/%04d", i), retained(1, payload(i)))
		if i%together == together-1 {
			p.settle()
		}
	}
	p.settle()
}

// TestRetainedMessagesReplacedSinceACheckpoint: the checkpoint that a start begins with names retained messages that were
// replaced, cleared or expired since, and the log has released them, alone or with the rest of their entry.
func TestRetainedMessagesReplacedSinceACheckpoint(t *testing.T) {
	for _, together := range []int{1, 10} {
		t.Run(fmt.Sprint(together), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const topics = 1000
				fs, c := vfs.NewMemory(), small()
				c.Storage.Shards, c.Storage.SegmentBytes = 1, 64<<10
				b := open(t, fs, c)
				p := b.publisher(message.MQTT)
				large := strings.Repeat("x", 1000)
				p.retains(topics, together, func(i int) string {
					if i%10 == 3 {
						return fmt.Sprint("kept ", i, large)
					}
					return large
				})
				b.hub.Storage().Checkpoint()
				before := b.hub.Storage().JournalSegments()
				want := make([]string, 0, topics)
				for i := range topics {
					switch name := fmt.Sprintf("t/%04d", i); {
					case i%10 == 3:
						want = append(want, fmt.Sprint("kept ", i, large))
						continue
					case i%10 == 4:
						p.send("amq.topic", name, retained(1, ""))
					case i%10 == 5:
						m := retained(1, "expires")
						m.Expiry = time.Now().Add(time.Second).UnixMilli()
						p.send("amq.topic", name, m)
					default:
						want = append(want, fmt.Sprint("new ", i))
						p.send("amq.topic", name, retained(1, fmt.Sprint("new ", i)))
					}
				}
				p.settle()
				time.Sleep(10 * time.Second) // the log is cleaned meanwhile
				if n := b.hub.Storage().JournalSegments(); n >= before {
					t.Fatalf("%d segments are left of %d", n, before)
				}
				for range 2 {
					b = b.reopen(fs)
					s, _ := b.session("s", true, newSink())
					if got := finds(s, "t/#"); !slices.Equal(got, want) {
						t.Errorf("%d retained messages after a restart, want %d", len(got), len(want))
					}
				}
			})
		})
	}
}

// TestRestartCountsNoExpiredRetainedMessages: a message that was retained within the limit is retained after a restart, too.
func TestRestartCountsNoExpiredRetainedMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs, c := vfs.NewMemory(), small()
		c.Limits.RetainedMessages = 10
		b := open(t, fs, c)
		p := b.publisher(message.MQTT)
		for i := range 10 {
			m := retained(1, "old")
			m.Expiry = time.Now().Add(time.Second).UnixMilli()
			p.send("amq.topic", fmt.Sprint("a/", i), m)
		}
		p.settle()
		time.Sleep(5 * time.Second)
		p.retains(11, 20, func(int) string { return "new" })
		for when := range 3 {
			s, _ := b.session("s", true, newSink())
			if n := len(finds(s, "t/#")); n != 10 {
				t.Errorf("%d retained messages after %d restarts, want 10", n, when)
			}
			b = b.reopen(fs)
		}
	})
}

// TestDeliveriesBeforeARestart: a consumer that finds a message not redelivered is the first to see it, however the broker ended before.
func TestDeliveriesBeforeARestart(t *testing.T) {
	check := func(what string, b *bench, want ...bool) {
		t.Helper()
		asking := b.consume("q", newSink(), hub.ConsumerOptions{Passive: true})
		if d, _, ok := asking.Get(); !ok || d.Returned != want[0] {
			t.Errorf("%s: redelivered of the first that is asked for is %t", what, d.Returned)
		}
		asking.Close()
		s := newSink()
		defer b.consume("q", s, hub.ConsumerOptions{Limit: 10}).Close()
		s.wait(t, "the messages", func() bool { return len(s.got) == len(want) })
		for i, d := range s.got {
			if d.Returned != want[i] {
				t.Errorf("%s: redelivered of %q is %t", what, d.Message.Payload, d.Returned)
			}
		}
	}
	disk := vfstest.NewCrash()
	b := open(t, disk, small())
	b.queue("q", object.QueueSpec{Durable: true})
	p := b.publisher(message.AMQP091)
	p.send("", "q", durable("a"))
	p.send("", "q", durable("b"))
	p.settle()
	b = b.reopen(disk)
	s := newSink()
	c := b.consume("q", s, hub.ConsumerOptions{Limit: 1})
	s.expect(t, "a")
	killed := disk.PowerLoss(1)
	c.Close()
	check("after an orderly stop", b.reopen(disk), true, false)

	b = open(t, killed, small()).reopen(killed)
	p = b.publisher(message.AMQP091)
	p.send("", "q", durable("c"))
	p.settle()
	check("after a kill, an orderly stop and a new message", b, true, true, false)
}
