package soak

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	client "github.com/turnstone-mq/turnstone/test/kit/amqp10"
	"github.com/turnstone-mq/turnstone/test/kit/churn/request"
)

// transactions moves messages among its queues, in transactions of both versions of AMQP. The last queue is small and refuses.
type transactions struct {
	history
	rng   *rand.Rand
	next  int
	made  bool
	now   moves // the queues' contents
	after moves // their contents if the last commit was made, whose answer did not come; nil when there is none

	conn *request.Connection
	ch   *request.Channel
}

// moves are the numbers of the messages in each queue, in their order.
type moves [][]int

func (m moves) clone() moves {
	c := make(moves, len(m))
	for i := range m {
		c[i] = slices.Clone(m[i])
	}
	return c
}

func (m moves) equal(o moves) bool { return slices.EqualFunc(m, o, slices.Equal) }

const (
	moveQueues       = 4
	maxTransactional = 5 // in the last queue
)

func newTransactions(s *soak, n int) *transactions {
	return &transactions{history: history{name: fmt.Sprint("transaction-", n), soak: s}, rng: s.random(), next: 1, now: make(moves, moveQueues)}
}

func (t *transactions) queue(i int) string { return fmt.Sprintf("%s-%d", t.name, i) }

func (t *transactions) live(l *life, stop <-chan struct{}) {
	t.life = l.number
	err := t.work(l, stop)
	if t.conn != nil {
		t.conn.Close() //nolint:errcheck // the broker may be gone
		t.conn = nil
	}
	t.left(l, err)
}

func (t *transactions) work(l *life, stop <-chan struct{}) (err error) {
	if t.conn, err = l.amqp091(t.rng); err != nil {
		return err
	}
	if t.ch, err = t.conn.Channel(); err != nil {
		return err
	}
	if !t.made {
		if err := t.declare(); err != nil {
			return err
		}
		t.made = true
	}
	if err := t.recognise(); err != nil {
		return err
	}
	by, err := t.transactor(l)
	if err != nil {
		return err
	}
	defer by.close()
	for {
		if isClosed(stop) {
			return nil
		}
		if err := t.transact(by); err != nil {
			return err
		}
	}
}

func (t *transactions) declare() error {
	for i := range moveQueues {
		var args amqp.Table
		if i == moveQueues-1 {
			args = amqp.Table{"x-max-length": maxTransactional, "x-overflow": "reject-publish"}
		}
		if _, err := t.ch.QueueDeclare(t.queue(i), true, false, false, false, args); err != nil {
			return err
		}
	}
	return nil
}

func (t *transactions) fault(number int, format string, args ...any) error {
	t.soak.faults.about(&t.history, number, format, args...)
	return errWrong
}

// recognise compares the queues with their expected contents: all that the last transaction did, or nothing of it.
func (t *transactions) recognise() error {
	found := make(moves, moveQueues)
	for i := range found {
		for {
			d, ok, err := t.ch.Get(t.queue(i), false)
			if err != nil {
				return err
			}
			if !ok {
				break
			}
			n := numberOf(d.Body)
			if string(body(n, len(d.Body))) != string(d.Body) {
				return t.fault(n, "%d has another body", n)
			}
			found[i] = append(found[i], n)
		}
	}
	if err := t.ch.Close(); err != nil {
		return err
	}
	switch {
	case t.now.equal(found):
	case t.after != nil && t.after.equal(found):
		t.now = t.after
	case t.after != nil:
		return t.fault(t.odd(found), "the queues hold\n    %v\nand must hold\n    %v\nor\n    %v", found, t.now, t.after)
	default:
		return t.fault(t.odd(found), "the queues hold\n    %v\nand must hold\n    %v", found, t.now)
	}
	t.after = nil
	return nil
}

// odd is a message that is not where it must be.
func (t *transactions) odd(found moves) int {
	for i := range found {
		for _, n := range slices.Concat(found[i], t.now[i]) {
			if slices.Contains(found[i], n) != slices.Contains(t.now[i], n) {
				return n
			}
		}
	}
	return -1
}

// transactor makes transactions in one of the protocols. Its errors are those of a connection that has ended.
type transactor interface {
	begin() error
	take(queue int) (body []byte, err error) // there must be a message
	put(queue int, body []byte) error
	// end commits or rolls back, and reports whether the transaction took effect.
	end(commit bool) (bool, error)
	close()
}

// transact makes one transaction.
func (t *transactions) transact(by transactor) error {
	if err := by.begin(); err != nil {
		return err
	}
	rest, added := t.now.clone(), make(moves, moveQueues)
	var numbers []int
	for range 1 + t.rng.IntN(5) {
		m, number, err := t.message(by, rest)
		if err != nil {
			return err
		}
		numbers = append(numbers, number)
		for copies := []int{0, 1, 1, 1, 1, 2}[t.rng.IntN(6)]; number > 0 && copies > 0; copies-- {
			to := t.rng.IntN(moveQueues)
			if slices.Contains(added[to], number) {
				continue
			}
			t.note(number, number, "put %d into queue %d", number, to)
			if err := by.put(to, m); err != nil {
				return err
			}
			added[to] = append(added[to], number)
		}
	}
	last := moveQueues - 1 // consuming from it frees space
	fits := len(added[last]) == 0 || len(rest[last])+len(added[last]) <= maxTransactional
	for i := range rest {
		rest[i] = append(rest[i], added[i]...)
	}
	commit := t.rng.IntN(6) > 0
	if commit && fits {
		t.after = rest
	}
	t.these(numbers, "%T: commit: %v; there is room: %v", by, commit, fits)
	done, err := by.end(commit)
	if err != nil {
		return err
	}
	if done != (commit && fits) {
		return t.fault(numbers[0], "the transaction takes effect: %v", done)
	}
	if done {
		t.now = rest
	}
	t.after = nil
	return nil
}

// message is a new one, or one that is taken from a queue.
func (t *transactions) message(by transactor, rest moves) (m []byte, number int, err error) {
	from := t.rng.IntN(moveQueues)
	if len(rest[from]) == 0 || t.rng.IntN(20) == 0 {
		if len(slices.Concat(t.now...)) > 100 {
			return nil, 0, nil
		}
		number, t.next = t.next, t.next+1
		return body(number, 8+t.rng.IntN(5000)), number, nil
	}
	number = rest[from][0]
	t.note(number, number, "take %d from queue %d", number, from)
	if m, err = by.take(from); err != nil {
		return nil, 0, err
	}
	if len(m) < 8 || numberOf(m) != number {
		return nil, 0, t.fault(number, "queue %d gives %.8x, not %d", from, m, number)
	}
	rest[from] = rest[from][1:]
	return m, number, nil
}

func (t *transactions) count(a *account) {
	for i := range t.now {
		a.queues[t.queue(i)] = tally{len(t.now[i]), len(t.now[i])}
	}
}

// transactor is one of either version of AMQP.
func (t *transactions) transactor(l *life) (transactor, error) {
	if t.rng.IntN(2) == 0 {
		by := &transactor091{t: t}
		return by, by.open()
	}
	return t.transactor10(l)
}

// transactor091 makes transactions of AMQP 0-9-1.
type transactor091 struct {
	t  *transactions
	ch *request.Channel
}

func (x *transactor091) open() (err error) {
	if x.ch, err = x.t.conn.Channel(); err != nil {
		return err
	}
	return x.ch.Tx()
}

func (x *transactor091) begin() error { return nil }
func (x *transactor091) close()       {}

func (x *transactor091) take(queue int) ([]byte, error) {
	d, ok, err := x.ch.Get(x.t.queue(queue), false)
	if err != nil || !ok {
		return nil, err
	}
	return d.Body, d.Ack(false)
}

func (x *transactor091) put(queue int, body []byte) error {
	_, err := x.ch.Publish("", x.t.queue(queue), amqp.Publishing{DeliveryMode: amqp.Persistent, Body: body})
	return err
}

func (x *transactor091) end(commit bool) (bool, error) {
	if commit {
		err := x.ch.TxCommit()
		var refused *amqp.Error
		if errors.As(err, &refused) && refused.Code == amqp.PreconditionFailed {
			return false, x.open()
		}
		return err == nil, err
	}
	if err := x.ch.TxRollback(); err != nil {
		return false, err
	}
	if err := x.ch.Close(); err != nil { // which requeues the unacked messages
		return false, err
	}
	return false, x.open()
}

// transactor10 makes transactions of AMQP 1.0, in which it acquires the messages that it consumes.
type transactor10 struct {
	*client.Client
	txn   []byte
	given [moveQueues]uint32 // deliveries that came, by queue
}

// The handles of its links are those of a receiver and a sender for each queue, and that of the coordinator.
const coordinator = 2 * moveQueues

func (t *transactions) transactor10(l *life) (transactor, error) {
	c, err := l.frames(t.name)
	if err != nil {
		return nil, err
	}
	x := &transactor10{Client: c}
	links := []*frame.Attach{{Name: "coordinator", Handle: coordinator, Role: frame.Sender, Coordinator: &frame.Coordinator{}}}
	for i := range moveQueues {
		address := "/queues/" + t.queue(i)
		links = append(links,
			&frame.Attach{Name: fmt.Sprint("from-", i), Handle: uint32(2 * i), Role: frame.Receiver, Source: &frame.Source{Address: address, ExpiryPolicy: frame.ExpireSessionEnd}},
			&frame.Attach{Name: fmt.Sprint("to-", i), Handle: uint32(2*i + 1), Role: frame.Sender, Target: &frame.Target{Address: address, ExpiryPolicy: frame.ExpireSessionEnd}})
	}
	for _, a := range links {
		if _, err := c.Attach(a); err != nil {
			c.Close()
			return nil, err
		}
	}
	return x, nil
}

func (x *transactor10) close() { x.Close() }

func (x *transactor10) begin() error {
	state, err := x.ask(frame.Transfer{Handle: coordinator, DeliveryTag: []byte("d"), Payload: frame.AppendValue(nil, valueOf(new(frame.Declare).Append(nil)))})
	if err != nil {
		return err
	}
	var d frame.Declared
	err = d.Decode(state)
	x.txn = d.TxnID
	return err
}

func (x *transactor10) take(queue int) ([]byte, error) {
	x.CreditIn(x.txn, uint32(2*queue), x.given[queue], 1)
	if err := x.Flush(); err != nil {
		return nil, err
	}
	for {
		p, err := x.Next()
		if err != nil {
			return nil, err
		}
		d, ok := p.(*frame.Transfer)
		if !ok {
			if err := passing(p); err != nil {
				return nil, err
			}
			continue
		}
		x.given[queue]++
		x.Send(&frame.Disposition{Role: frame.Receiver, First: d.DeliveryID.Value, Settled: true, State: (&frame.TransactionalState{TxnID: x.txn, Outcome: frame.Accepted}).State()})
		return client.Body(d.Payload)
	}
}

func (x *transactor10) put(queue int, body []byte) error {
	state, err := x.ask(frame.Transfer{Handle: uint32(2*queue + 1), DeliveryTag: []byte("m"), State: (&frame.TransactionalState{TxnID: x.txn}).State(), Payload: client.Message(body)})
	if err == nil && state.Code != frame.CodeTransactionalState {
		err = fmt.Errorf("a message in a transaction has the state %v", state.Code)
	}
	return err
}

func (x *transactor10) end(commit bool) (bool, error) {
	state, err := x.ask(frame.Transfer{Handle: coordinator, DeliveryTag: []byte("e"), Payload: frame.AppendValue(nil, valueOf((&frame.Discharge{TxnID: x.txn, Fail: !commit}).Append(nil)))})
	return commit && err == nil && state.Code == frame.CodeAccepted, err
}

// ask sends a delivery and waits for its outcome.
func (x *transactor10) ask(t frame.Transfer) (frame.State, error) {
	id := x.Transfer(t)
	if err := x.Flush(); err != nil {
		return frame.State{}, err
	}
	for {
		p, err := x.Next()
		if err != nil {
			return frame.State{}, err
		}
		if d, ok := p.(*frame.Disposition); ok && d.Role == frame.Receiver && d.First == id {
			return d.State, nil
		}
		if err := passing(p); err != nil {
			return frame.State{}, err
		}
	}
}

// passing returns an error for a performative that ends a link, a session or the connection.
func passing(p frame.Performative) error {
	switch p.(type) {
	case *frame.Flow, *frame.Disposition:
		return nil
	}
	return fmt.Errorf("%v comes: %+v", p.Descriptor(), p)
}

func valueOf(encoded []byte) frame.Value {
	v, _, err := frame.ReadValue(encoded, frame.Limits{Depth: 10, Elements: 100})
	if err != nil {
		panic(err)
	}
	return v
}
