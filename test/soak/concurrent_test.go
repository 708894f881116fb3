package soak

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// concurrent is a queue with many concurrent clients of all protocols. The order in which the broker serves them is unknown,
// so the model has no exact contents; it checks the invariants of each message and each client.
type concurrent struct {
	history // guarded by mu
	rng     *rand.Rand
	kind    queueKind
	made    bool

	mu      sync.Mutex
	clock   int                    // counts operations of clients, for their order
	sent    [publisherCount]int    // messages, by publisher
	kept    map[messageID]*state   // messages that may still be delivered
	certain map[messageID]struct{} // settled messages, which must not be delivered again; those before floor are settled, too
	floor   [publisherCount]int    // by publisher
	acks    []acknowledged         // processed by the broker, oldest first
	newest  map[int]int            // that was delivered, by group; see groupQueue
	busy    map[int]int            // the consumer that has messages of a group, or is the only one, by group; from one
	holds   map[int]int            // how many messages of a group it has
}

// acknowledged is a message and the clock when the broker had processed its acknowledgement.
type acknowledged struct {
	messageID
	at int
}

// queueKind is the type of a queue.
type queueKind int

const (
	plainQueue          queueKind = iota
	groupQueue                    // messages belong to groups
	singleConsumerQueue           // one consumer at a time
)

// publisherCount is the number of publishers, and of the groups of each.
const publisherCount = 3

// messageID identifies a message by its publisher and its number there.
type messageID struct{ publisher, number int }

func (p messageID) group() int { return p.publisher*publisherCount + p.number%publisherCount }

func (p messageID) body(size int) []byte {
	return append(binary.BigEndian.AppendUint64(nil, uint64(p.publisher)), body(p.number, size)...)
}

func messageIDOf(b []byte) (p messageID, err error) {
	if len(b) < 16 {
		return p, fmt.Errorf("a message with %d bytes", len(b))
	}
	p = messageID{int(binary.BigEndian.Uint64(b)), numberOf(b[8:])}
	if p.publisher >= publisherCount || string(b) != string(p.body(len(b)-8)) {
		return p, fmt.Errorf("a message with another body than it was published with: %.20x", b)
	}
	return p, nil
}

// state is the model's view of a message.
type state struct {
	confirmed bool
	seen      bool // it was delivered
	acked     bool
	life      int // in which it was acknowledged
}

func newConcurrent(s *soak, n int) *concurrent {
	return &concurrent{history: history{name: fmt.Sprint("concurrent-", n), soak: s}, rng: s.random(), kind: queueKind(n % 3), kept: make(map[messageID]*state), certain: make(map[messageID]struct{}), newest: make(map[int]int)}
}

func (c *concurrent) live(l *life, stop <-chan struct{}) {
	c.life = l.number
	c.busy, c.holds = make(map[int]int), make(map[int]int)
	c.acks = nil // they may have gone with the process
	if !c.made {
		if err := c.declare(l); err != nil {
			c.left(l, err)
			return
		}
		c.made = true
	}
	publishing, consuming := make(chan struct{}), make(chan struct{}) // closed when clients are to end
	var publishers, consumers sync.WaitGroup
	for i := range publisherCount {
		rng := rand.New(rand.NewPCG(c.rng.Uint64(), 1))
		publishers.Go(func() { c.ends(l, c.publish(l, rng, i, publishing)) })
	}
	for i := range 2 + c.rng.IntN(3) {
		rng := rand.New(rand.NewPCG(c.rng.Uint64(), 2))
		consumers.Go(func() {
			for {
				if err := c.consume(l, rng, i, consuming); err != nil {
					c.ends(l, err)
					return
				}
				if isClosed(consuming) {
					return
				}
			}
		})
	}
	select {
	case <-stop:
	case <-l.Done():
	}
	close(publishing)
	publishers.Wait()
	err := c.drained(l)
	close(consuming)
	consumers.Wait()
	c.ends(l, err)
}

func (c *concurrent) ends(l *life, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.left(l, err)
}

func (c *concurrent) fault(p messageID, format string, args ...any) error {
	c.soak.faults.about(&c.history, p.number*publisherCount+p.publisher+1, format, args...)
	return errWrong
}

// noteMessage records an event of a message.
func (c *concurrent) noteMessage(p messageID, format string, args ...any) {
	n := p.number*publisherCount + p.publisher + 1
	c.note(n, n, "%s", fmt.Sprintf("%d of publisher %d: ", p.number, p.publisher)+fmt.Sprintf(format, args...))
}

func (c *concurrent) declare(l *life) error {
	conn, err := l.amqp091(c.rng)
	if err != nil {
		return err
	}
	defer conn.Close() //nolint:errcheck // the broker may be gone
	ch, err := conn.Channel()
	if err != nil {
		return err
	}
	args := map[queueKind]amqp.Table{groupQueue: {"x-group-buckets": int32(1024)}, singleConsumerQueue: {"x-single-active-consumer": true}}[c.kind]
	if _, err := ch.QueueDeclare(c.name, true, false, false, false, args); err != nil {
		return err
	}
	return ch.QueueBind(c.name, c.name, "amq.topic", false, nil)
}

// publish publishes until it is to end.
func (c *concurrent) publish(l *life, rng *rand.Rand, i int, stop <-chan struct{}) error {
	p, err := l.publisher(rng, c.name)
	if err != nil {
		return err
	}
	defer p.close()
	for {
		if isClosed(stop) {
			return nil
		}
		c.mu.Lock()
		m := messageID{i, c.sent[i]}
		c.sent[i]++
		st := &state{}
		c.kept[m] = st
		c.clock++
		began := c.clock
		c.noteMessage(m, "published by %T", p)
		c.mu.Unlock()
		if err := p.publish(fmt.Sprint("group-", m.group()), m.body(8+rng.IntN(1000))); err != nil {
			return err
		}
		c.mu.Lock()
		st.confirmed = true
		for ; len(c.acks) > 0 && c.acks[0].at < began; c.acks = c.acks[1:] { // acknowledgements that the broker had earlier are certain
			c.done(c.acks[0].messageID)
		}
		c.mu.Unlock()
		if rng.IntN(10) == 0 {
			time.Sleep(time.Duration(rng.IntN(20)) * time.Millisecond)
		}
	}
}

// delivery is a message that a consumer holds.
type delivery struct {
	messageID
	settle func(accept bool) error
}

// done forgets a message that must not be delivered again. The caller holds mu.
func (c *concurrent) done(m messageID) {
	delete(c.kept, m)
	c.certain[m] = struct{}{}
	for next := (messageID{m.publisher, c.floor[m.publisher]}); ; next.number++ {
		if _, ok := c.certain[next]; !ok {
			c.floor[m.publisher] = next.number
			return
		}
		delete(c.certain, next)
	}
}

// consume consumes for a while and settles some of the deliveries.
func (c *concurrent) consume(l *life, rng *rand.Rand, i int, stop <-chan struct{}) error {
	by, err := l.consumer(rng, c.name)
	if err != nil {
		return err
	}
	var held []delivery
	defer func() {
		c.mu.Lock()
		for _, d := range held { // before the broker can give them to others
			c.drop(d.messageID)
		}
		if c.busy[-1] == i+1 {
			delete(c.busy, -1)
		}
		c.mu.Unlock()
		by.close()
	}()
	for turns := 1 + rng.IntN(200); turns > 0; turns-- {
		if isClosed(stop) {
			return nil // the queue is empty
		}
		body, settle, err := by.next()
		if err != nil {
			return err
		}
		if body != nil {
			m, err := messageIDOf(body)
			if err == nil {
				err = c.deliver(l, m, i)
			}
			if err != nil {
				return err
			}
			held = append(held, delivery{m, settle})
		}
		if body == nil || len(held) > 30 || rng.IntN(10) == 0 {
			if err := c.settle(l, by, &held, rng.IntN(len(held)+1), rng); err != nil {
				return err
			}
		}
	}
	return nil
}

// deliver checks a delivery to consumer i.
func (c *concurrent) deliver(l *life, m messageID, i int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.noteMessage(m, "delivered to consumer %d", i)
	st := c.kept[m]
	switch {
	case m.number >= c.sent[m.publisher]:
		return c.fault(m, "%+v comes, which was not published", m)
	case st == nil:
		return c.fault(m, "%+v comes again, which was acknowledged for certain", m)
	case l.over.Load() && (st.acked || c.kind != plainQueue): // a broker that stops closes one connection before another
		return nil
	case st.acked && st.life == l.number:
		return c.fault(m, "%+v comes again, which was acknowledged in the same life", m)
	case c.kind == plainQueue:
		return nil
	}
	owner, order := -1, m.publisher
	if c.kind == groupQueue {
		owner, order = m.group(), m.group()
	}
	if other := c.busy[owner]; other != 0 && other != i+1 {
		return c.fault(m, "%+v comes to consumer %d while consumer %d has messages of its group, or is the only one", m, i, other-1)
	}
	c.busy[owner] = i + 1
	c.holds[owner]++
	if !st.seen && m.number < c.newest[order] {
		return c.fault(m, "%+v comes for the first time behind number %d", m, c.newest[order])
	}
	st.seen, c.newest[order] = true, max(c.newest[order], m.number)
	return nil
}

// drop removes a message from those that a consumer holds. The caller holds mu.
func (c *concurrent) drop(m messageID) {
	if c.kind != groupQueue {
		return
	}
	if c.holds[m.group()]--; c.holds[m.group()] == 0 {
		delete(c.busy, m.group())
	}
}

// settle settles the first n messages that are held, and waits until the broker has processed that. Some are released.
func (c *concurrent) settle(l *life, by consumer, held *[]delivery, n int, rng *rand.Rand) error {
	var acked []messageID
	for _, d := range (*held)[:n] {
		accept := !by.returns() || rng.IntN(10) > 0
		c.mu.Lock()
		c.noteMessage(d.messageID, "settled, accepted: %v", accept)
		if accept {
			st := c.kept[d.messageID]
			st.acked, st.life = true, l.number
			acked = append(acked, d.messageID)
		}
		c.drop(d.messageID)
		*held = (*held)[1:]
		c.mu.Unlock()
		if err := d.settle(accept); err != nil {
			return err
		}
	}
	if err := by.flush(); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.clock++
	for _, m := range acked {
		c.acks = append(c.acks, acknowledged{m, c.clock})
	}
	return nil
}

// drained waits until the consumers have settled all messages.
func (c *concurrent) drained(l *life) error {
	for until := time.Now().Add(2 * startTimeout); !l.over.Load(); time.Sleep(20 * time.Millisecond) {
		ctx, cancel := soon()
		depth, err := l.unsettled(ctx, c.name)
		cancel()
		if err != nil {
			return err
		}
		if depth == 0 {
			break
		}
		if time.Now().After(until) {
			return fmt.Errorf("%d messages are left after %v", depth, 2*startTimeout)
		}
	}
	if l.over.Load() {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for m, st := range c.kept {
		switch {
		case st.acked && st.life == l.number: // which may not be certain
		case st.confirmed && !st.acked:
			return c.fault(m, "%+v is lost", m)
		default:
			c.done(m)
		}
	}
	return nil
}

func (c *concurrent) count(a *account) {
	if c.made {
		a.queues[c.name] = tally{0, len(c.kept)} // their acknowledgements may not be durable yet
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
