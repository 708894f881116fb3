package soak

import (
	"fmt"
	"math/rand/v2"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/test/kit/churn/request"
)

// mailbox is a durable queue to which the broker publishes by itself: delayed messages, wills, dead letters. The time of their arrival is
// known within limits. They stay in the queue for a while, so that duplicates are found.
type mailbox struct {
	*history
	name    string // of the queue
	rng     *rand.Rand
	next    int
	letters map[int]*arrival // messages that may come, and those that are there, by number
	markers int              // messages without a body; see empty
	made    bool             // the queue is declared
	arrived func(number int) // called when a message is seen there first; may be nil

	server *life
	conn   *request.Connection
	ch     *request.Channel
}

// arrival is the model's view of a message that may come to the mailbox, or is there.
type arrival struct {
	due   span
	max   int  // how often it may come
	sure  bool // the broker has it for certain
	never bool // it must not come
	// volatile is true for a will of a session that ends with its connection: until it is published, it is lost with the process.
	volatile bool
	came     bool
	out      bool // acknowledged; until that is durable, it may be in the queue again
	died     time.Time
	order    int // messages of one order come in the order of their times; zero is none
}

// mayCome reports whether a message may come to the mailbox at a time; nil is one that may not.
func (a *arrival) mayCome(now time.Time) bool {
	return a != nil && !a.never && !a.out && !now.Before(a.due.from.Add(-clocks))
}

func newMailbox(s *soak, name string) *mailbox {
	return &mailbox{history: &history{name: name, soak: s}, name: name, rng: s.random(), next: 1, letters: make(map[int]*arrival)}
}

func (b *mailbox) open(l *life) (err error) {
	b.life, b.server = l.number, l
	if b.conn, err = l.amqp091(b.rng); err != nil {
		return err
	}
	if b.ch, err = b.conn.Channel(); err != nil {
		return err
	}
	return b.ch.Confirm(false)
}

func (b *mailbox) close() {
	if b.conn != nil {
		b.conn.Close() //nolint:errcheck // the broker may be gone
		b.conn = nil
	}
}

func (b *mailbox) fault(number int, format string, args ...any) error {
	b.soak.faults.about(b.history, number, format, args...)
	return errWrong
}

// expect begins to wait for a message.
func (b *mailbox) expect(a *arrival) (number int) {
	number, a.max = b.next, 1
	b.next++
	b.letters[number] = a
	return number
}

// publish publishes a message and waits for the confirm.
func (b *mailbox) publish(exchange, key string, m amqp.Publishing) error {
	ctx, cancel := soon()
	defer cancel()
	c, err := b.ch.Publish(exchange, key, m)
	if err != nil {
		return err
	}
	if ack, err := c.Wait(ctx); err != nil || !ack {
		return fmt.Errorf("a message is confirmed: %v, %v", ack, err)
	}
	return nil
}

// look compares the queue with the expected messages, and waits for them. Sometimes it empties the queue.
func (b *mailbox) look() error {
	for until := time.Now().Add(startTimeout); ; time.Sleep(50 * time.Millisecond) {
		now := time.Now()
		found, err := b.browse()
		if err != nil {
			return err
		}
		missing := b.missing(found, now)
		switch {
		case missing == 0 && len(found) > 0 && b.rng.IntN(4) == 0:
			return b.empty(found)
		case missing == 0:
			return nil
		case now.After(until):
			return b.fault(missing, "%d does not come to %s", missing, b.name)
		}
	}
}

// browse looks at all messages of the queue, and counts each.
func (b *mailbox) browse() (found map[int]int, err error) {
	all, err := b.server.browse(b.name)
	if err != nil {
		return nil, err
	}
	found = make(map[int]int)
	last := make(map[int]int) // by order
	b.markers = 0
	for _, m := range all {
		if len(m.body) == 0 {
			b.markers++
			continue
		}
		n := numberOf(m.body)
		found[n]++
		a := b.letters[n]
		switch now := time.Now(); {
		case string(body(n, len(m.body))) != string(m.body):
			return nil, b.fault(n, "%d comes to %s with another body", n, b.name)
		case a == nil, a.never:
			return nil, b.fault(n, "%d comes to %s, and must not, or not again", n, b.name)
		case found[n] > a.max:
			return nil, b.fault(n, "%d is in %s %d times", n, b.name, found[n])
		case now.Before(a.due.from.Add(-clocks)):
			return nil, b.fault(n, "%d comes to %s %v before its time", n, b.name, a.due.from.Sub(now))
		}
		if before := b.letters[last[a.order]]; a.order > 0 && before != nil && before.due.from.After(a.due.to.Add(clocks)) {
			return nil, b.fault(n, "%d comes behind %d, whose time is %v later", n, last[a.order], before.due.from.Sub(a.due.to))
		}
		if !a.came {
			b.note(n, n, "%d is in %s", n, b.name)
			if b.arrived != nil {
				b.arrived(n)
			}
		}
		last[a.order], a.came = n, true
	}
	return found, nil
}

// missing is a message that must be in the queue at a time; zero is none.
func (b *mailbox) missing(found map[int]int, now time.Time) int {
	for n, a := range b.letters {
		if found[n] == 0 && !a.out && (a.came || a.sure && !a.never && now.After(a.due.to)) {
			return n
		}
	}
	return 0
}

// empty acknowledges the messages that were found in the queue, and makes that durable by a message behind them that is confirmed.
func (b *mailbox) empty(found map[int]int) error {
	b.all("empty %s", b.name)
	left := b.markers
	for n, times := range found {
		b.letters[n].out = true
		left += times
	}
	for ; left > 0; left-- {
		d, ok, err := b.ch.Get(b.name, false)
		if err != nil {
			return err
		}
		if ok && len(d.Body) > 0 {
			n := numberOf(d.Body)
			if found[n] == 0 && b.letters[n].mayCome(time.Now()) && string(body(n, len(d.Body))) == string(d.Body) {
				b.note(n, n, "%d has come since, to the place that it got when its transaction was prepared", n)
				b.letters[n].out, found[n] = true, 1
				left++
			}
		}
		if !ok || len(d.Body) > 0 && found[numberOf(d.Body)] == 0 {
			return b.fault(-1, "%s gives %.8x, which did not wait there, or nothing: %v", b.name, d.Body, !ok)
		}
		if err := d.Ack(false); err != nil {
			return err
		}
	}
	if err := b.publish("", b.name, amqp.Publishing{DeliveryMode: amqp.Persistent}); err != nil {
		return err
	}
	b.all("that is certain")
	b.markers = 1
	for n, a := range b.letters {
		if a.out {
			a.max -= max(found[n], 1)
			a.came, a.out, a.sure = false, false, false
		}
		if a.max <= 0 || a.never && time.Now().After(a.due.to.Add(startTimeout)) {
			delete(b.letters, n)
		}
	}
	return nil
}

// count adds delayed messages, and those in the queue, to an account.
func (b *mailbox) count(a *account) {
	queue := tally{b.markers, b.markers}
	for _, l := range b.letters {
		sure := 0
		if l.sure {
			sure = 1
		}
		switch now := time.Now(); {
		case l.came && l.out:
			queue.add(0, l.max)
		case l.came:
			queue.add(1, l.max)
		case now.Before(l.due.from.Add(-clocks)): // also a message that expires early
			a.delayed.add(sure, 1)
		case now.Before(l.due.to.Add(time.Second)):
			a.delayed.add(0, 1)
			queue.add(0, 1)
		case !l.never:
			queue.add(sure, l.max)
		}
	}
	a.queues[b.name] = queue
}
