package hub_test

import (
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// maxDeadInHand is how many dead messages a queue may keep in memory: 4096, and the two for which the newest publish makes room.
const maxDeadInHand = 4098

// openLettered opens a hub that calls onDeadLetter for each dead letter, also before openLettered returns.
func openLettered(t *testing.T, fs vfs.FS, onDeadLetter func()) *bench {
	t.Helper()
	return openWith(t, hub.Options{
		Config: small(), FS: fs,
		Formats: deadLetterFormats{convert: func(m *message.Message, _ hub.Death) hub.Dead {
			onDeadLetter()
			return hub.Dead{Message: m}
		}},
	})
}

// openCounting opens a hub in which peak returns the highest number of dead items that a queue kept, as seen with every hundredth dead
// letter and whenever peak was called.
func openCounting(t *testing.T, fs vfs.FS, name string) (b *bench, peak func() int) {
	t.Helper()
	var host atomic.Pointer[hub.VirtualHost]
	var highest, sent atomic.Int64
	count := func() {
		if v := host.Load(); v != nil {
			if q, err := v.Queues.Get(name, 1); err == nil {
				highest.Store(max(highest.Load(), int64(q.Unwrap().DeadLetters().InHand())))
			}
		}
	}
	b = openLettered(t, fs, func() {
		if sent.Add(1)%100 == 1 {
			count()
		}
	})
	host.Store(b.host)
	return b, func() int { count(); return int(highest.Load()) }
}

// TestDeathsTogether: however many messages die together, few of them are in memory at a time, and each goes where it belongs.
func TestDeathsTogether(t *testing.T) {
	const count = 3*maxDeadInHand + 100
	for name, c := range map[string]struct {
		arguments object.Arguments
		transient bool
		die       func(b *bench) // nil: the messages expire
		restart   bool           // they expire while the broker is down
		letters   int
		pending   int
		left      int
	}{
		"expired":                         {arguments: object.Arguments{"x-dead-letter-exchange": "amq.fanout"}, letters: count},
		"expired, transient":              {arguments: object.Arguments{"x-dead-letter-exchange": "amq.fanout"}, transient: true, letters: count},
		"expired while down":              {arguments: object.Arguments{"x-dead-letter-exchange": "amq.fanout"}, restart: true, letters: count},
		"expired, at least once":          {arguments: letters("amq.fanout").Arguments, letters: count},
		"expired, unrouted":               {arguments: letters("amq.headers").Arguments, pending: count},
		"expired, to itself":              {arguments: object.Arguments{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "q"}, left: count},
		"expired, no exchange":            {},
		"expired while down, no exchange": {restart: true},
		"too many": {
			arguments: object.Arguments{"x-dead-letter-exchange": "amq.fanout"}, letters: count - 10, left: 10,
			die: func(b *bench) {
				b.want(object.KindPolicy, "/", "p", object.PolicySpec{Pattern: "^q$", Definition: object.Arguments{"max-length": 10}})
			},
		},
		"too many, no exchange": {
			left: 10,
			die: func(b *bench) {
				b.want(object.KindPolicy, "/", "p", object.PolicySpec{Pattern: "^q$", Definition: object.Arguments{"max-length": 10}})
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fs := vfs.NewMemory()
				b, peak := openCounting(t, fs, "q")
				b.queue("dead", object.QueueSpec{Durable: true})
				b.bind("amq.fanout", "dead", "")
				b.queue("q", object.QueueSpec{Durable: !c.transient, Arguments: c.arguments})
				p := b.publisher(message.AMQP091)
				for i := range count {
					m := durable(strconv.Itoa(i))
					if c.die == nil {
						m.Expiry = time.Now().Add(time.Minute).UnixMilli()
					}
					p.send("", "q", m)
				}
				p.settle()
				if c.restart {
					b.close()
					time.Sleep(time.Hour)
					b, peak = openCounting(t, fs, "q")
				} else if c.die != nil {
					c.die(b)
				} else {
					time.Sleep(time.Minute - time.Second)
				}
				for range 3000 {
					time.Sleep(time.Millisecond)
					peak()
				}
				if n := peak(); n == 0 && !c.transient || n > maxDeadInHand {
					t.Errorf("%d dead messages were in memory", n)
				}
				if letters, pending, left := b.ready("dead"), b.waiting("q"), b.ready("q"); letters != c.letters || pending != c.pending || left != c.left {
					t.Errorf("%d dead letters came, %d are pending and %d messages are left; wanted %d, %d and %d", letters, pending, left, c.letters, c.pending, c.left)
				}
				if err := b.hub.Audit(); err != nil {
					t.Error(err)
				}
				if c.letters == 0 {
					return
				}
				s := b.collect("dead")
				synctest.Wait()
				for i, body := range s.bodies {
					if body != strconv.Itoa(i) {
						t.Fatalf("dead letter %d is message %s", i, body)
					}
				}
			})
		})
	}
}

// TestRefusedMessagesCountAsMemory: while messages that a full queue refused go to its dead-letter exchange, publishers are held back
// by the memory that they take.
func TestRefusedMessagesCountAsMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var opened atomic.Pointer[hub.Hub]
		var highest atomic.Int64
		b := openLettered(t, vfs.NewMemory(), func() {
			if h := opened.Load(); h != nil {
				highest.Store(max(highest.Load(), h.Storage().MemoryBytes()))
			}
		})
		opened.Store(b.hub)
		b.queue("dead", object.QueueSpec{Durable: true})
		b.queue("q", object.QueueSpec{Durable: true, Arguments: object.Arguments{
			"x-max-length": 0, "x-overflow": "reject-publish-dlx", "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead",
		}})
		p := b.publisher(message.AMQP091)
		p.fill("q", 100, durable("refused"))
		synctest.Wait()
		if n := b.ready("dead"); n != 100 {
			t.Errorf("%d dead letters came", n)
		}
		if n := highest.Load(); n < message.Overhead {
			t.Errorf("they took %d bytes of memory", n)
		}
		if err := b.hub.Audit(); err != nil {
			t.Error(err)
		}
	})
}

// deadLetterFormats has a test's own conversion of dead letters.
type deadLetterFormats struct {
	hub.PlainFormats
	convert func(*message.Message, hub.Death) hub.Dead
}

func (f deadLetterFormats) DeadLetter(m *message.Message, d hub.Death) hub.Dead {
	return f.convert(m, d)
}
