package soak

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/test/kit/churn/request"
)

// queue is a queue with one client, which does one thing after the other. So it knows the queue's exact contents, but for
// the time after a kill: then the queue is as it was after some operation that was not certain yet, and not after another
// one.
type queue struct {
	history
	rng         *rand.Rand
	next        int       // message
	now         *contents // nil while the queue does not exist
	own         rules     // those of its arguments
	asked       *rules    // those with a policy that was not confirmed; nil if there is none
	deadLetters *mailbox  // where its dead letters go

	known   int               // the life in which its contents were compared last
	unsure  bool              // whether there is a queue at all
	certain *contents         // the state that is known to be durable
	since   []func(*contents) // the operations since then, in this order

	server *life
	conn   *request.Connection
	ch     *request.Channel
	tags   map[int]uint64 // of messages that are held
}

func newQueue(s *soak, n int) *queue {
	q := &queue{history: history{name: fmt.Sprint("queue-", n), soak: s}, rng: s.random(), next: 1}
	q.deadLetters = newMailbox(s, q.name+"-dead")
	q.deadLetters.history = &q.history
	q.deadLetters.arrived = func(number int) {
		at := time.Now()
		q.do(func(c *contents) { c.left(number, at) })
	}
	return q
}

func (q *queue) live(l *life, stop <-chan struct{}) {
	q.life, q.server = l.number, l
	err := q.work(l, stop)
	if q.conn != nil {
		if l.over.Load() {
			<-l.Done() // else the client would end the connection before a broker that stops does, and its unacked messages would count as failed
		}
		q.conn.Close() //nolint:errcheck // the broker may be gone
		q.conn = nil
	}
	q.left(l, err)
}

func (q *queue) fault(number int, format string, args ...any) error {
	q.soak.faults.about(&q.history, number, format, args...)
	return errWrong
}

func (q *queue) work(l *life, stop <-chan struct{}) (err error) {
	if q.conn, err = l.amqp091(q.rng); err != nil {
		return err
	}
	if err := q.open(); err != nil {
		return err
	}
	if err := q.recognise(); err != nil {
		return err
	}
	q.known = q.life
	for {
		if isClosed(stop) {
			return q.giveBack()
		}
		if err := q.step(); err != nil {
			return err
		}
	}
}

// open opens a channel: the previous channel's unacked messages are requeued.
func (q *queue) open() (err error) {
	if q.ch != nil {
		if err := q.ch.Close(); err != nil && !errors.Is(err, amqp.ErrClosed) {
			return err
		}
	}
	if q.ch, err = q.conn.Channel(); err != nil {
		return err
	}
	q.tags = make(map[int]uint64)
	q.deadLetters.server, q.deadLetters.ch = q.server, q.ch
	return q.ch.Confirm(false)
}

// do changes the queue's contents, by an operation that is certain only when a later one is.
func (q *queue) do(change func(*contents)) {
	at := time.Now()
	q.since = append(q.since, func(c *contents) {
		c.at = at
		change(c)
	})
	q.since[len(q.since)-1](q.now)
	q.expectDeadLetters()
}

// expectDeadLetters adds the messages that were dead-lettered since the last call to those that must arrive.
func (q *queue) expectDeadLetters() {
	for _, it := range q.now.dead {
		l := q.deadLetter(it, 1)
		l.sure, l.due, l.died = true, span{}, it.died
	}
	q.now.dead = nil
}

// deadLetter returns the dead letter that a message may become n times more.
func (q *queue) deadLetter(it item, n int) *arrival {
	l := q.deadLetters.letters[it.number]
	if l == nil {
		l = &arrival{}
		q.deadLetters.letters[it.number] = l
	}
	l.max += n
	return l
}

// transferTimeout is how long the settlement of a dead letter in its queue may take to be durable.
const transferTimeout = startTimeout

// settled notes that all changes so far are durable.
func (q *queue) settled() {
	q.now.transferring = slices.DeleteFunc(q.now.transferring, func(it item) bool { return time.Since(it.died) > transferTimeout })
	q.certain, q.since = q.now.clone(), nil
}

// declare makes the queue with new rules.
func (q *queue) declare() error {
	if !q.deadLetters.made {
		if _, err := q.ch.QueueDeclare(q.deadLetters.name, true, false, false, false, nil); err != nil {
			return err
		}
		q.deadLetters.made = true
	}
	r := q.choose()
	args := map[string]any{}
	for name, v := range r.arguments() {
		args["x-"+name] = v
	}
	if q.rng.IntN(4) == 0 {
		args["x-queue-mode"] = "lazy"
	}
	q.own, q.now, q.unsure = r, &contents{rules: r}, true
	if err := q.policy(r); err != nil { // deletes the policy of an earlier queue of that name
		return err
	}
	q.settled()
	if q.rng.IntN(3) == 0 {
		q.begin("import %v", args)
		return q.define(args)
	}
	q.begin("declare %v", args)
	if _, err := q.ch.QueueDeclare(q.name, true, false, false, false, amqp.Table(args)); err != nil {
		return err
	}
	q.unsure = false
	return nil
}

// define declares the queue by an import of definitions.
func (q *queue) define(args map[string]any) error {
	file, err := json.Marshal(map[string]any{"queues": []any{map[string]any{"name": q.name, "vhost": "/", "durable": true, "auto_delete": false, "arguments": args}}})
	if err != nil {
		return err
	}
	ctx, cancel := soon()
	defer cancel()
	report, err := q.server.admin.Import(ctx, file, "", false)
	if err != nil {
		return err
	}
	if report.Created != 1 || len(report.Skipped) > 0 {
		return q.fault(-1, "the import answers %+v", report)
	}
	q.unsure = false
	return nil
}

// choose chooses the arguments of the queue. It leaves out combinations whose outcome depends on times that only the broker knows.
func (q *queue) choose() (r rules) {
	one := func(feature string, in int) bool { return q.soak.has(feature) && q.rng.IntN(in) == 0 }
	r.kind = []string{"", "classic", "quorum"}[q.rng.IntN(3)]
	if one("dead", 3) {
		r.dead = q.deadLetters.name
	}
	if one("length", 3) {
		r.maxLength, r.bytes = 1+q.rng.IntN(60), q.rng.IntN(4) == 0
		if r.bytes {
			r.maxLength = min(r.maxLength, 20)
		}
		r.overflow = []string{"", "drop-head", "reject-publish", "reject-publish-dlx"}[q.rng.IntN(4)]
	}
	if r.dead != "" && r.maxLength == 0 && q.rng.IntN(2) == 0 { // otherwise pending dead letters take space, too
		r.overflow, r.atLeastOnce = "reject-publish", true
	}
	if one("priorities", 4) {
		r.maxPriority = 1 + q.rng.IntN(5)
	}
	if one("returns", 3) && (r.dead == "" || r.maxLength == 0) {
		r.deliveryLimit = 1 + q.rng.IntN(4)
	}
	if r.maxPriority == 0 && one("values", 4) {
		r.lastValue = true
	}
	if r.maxLength == 0 && !r.lastValue {
		if one("ttl", 3) {
			r.ttl = time.Duration(500+q.rng.IntN(4000)) * time.Millisecond
		}
		r.expires = one("ttl", 4)
	}
	return r
}

// arguments are the rules as a policy names them; an argument has x- before it.
func (r rules) arguments() map[string]any {
	args := map[string]any{}
	put := func(name string, v any, is bool) {
		if is {
			args[name] = v
		}
	}
	put("queue-type", r.kind, r.kind != "")
	put("max-length", int32(r.maxLength), r.maxLength > 0 && !r.bytes)
	put("max-length-bytes", int32(r.maxLength*uniform+uniform/2), r.bytes)
	put("overflow", r.overflow, r.overflow != "")
	put("max-priority", int32(r.maxPriority), r.maxPriority > 0)
	put("delivery-limit", int32(r.deliveryLimit), r.deliveryLimit > 0)
	put("last-value-key", "key", r.lastValue)
	put("dead-letter-exchange", "", r.dead != "")
	put("dead-letter-routing-key", r.dead, r.dead != "")
	put("dead-letter-strategy", "at-least-once", r.atLeastOnce)
	put("message-ttl", int32(r.ttl/time.Millisecond), r.ttl > 0)
	return args
}

// uniform is the size of messages in a queue that counts bytes: whether properties count as well makes no difference.
const uniform = 10_000

// recognise compares the queue with its possible states after a start, and continues with the actual one.
func (q *queue) recognise() error {
	if q.now == nil {
		return q.declare()
	}
	there, err := q.inspect()
	if err != nil {
		return err
	}
	if there < 0 {
		if !q.unsure {
			return q.fault(-1, "the queue is gone")
		}
		return q.declare()
	}
	q.unsure = false
	if r := q.asked; r != nil { // whether it is in force is not known: it is asked for again
		q.now.restart()
		q.settled()
		if err := q.policy(*r); err != nil {
			return err
		}
	}
	found, err := q.browse()
	if err != nil {
		return err
	}
	answered := time.Now()
	q.all("after the start the queue holds %s", list(found))
	states, text := q.states(), ""
	left := q.now.clone()
	left.restart()
	var possible []*contents // the queue may have been in more than one state that has left these messages
	for i, s := range states {
		if i < 30 {
			text += "\n    " + list(s.order())
		}
		if s.holds(found, answered) {
			possible = append(possible, s)
		}
	}
	if len(possible) > 0 {
		q.allowDeadLetters(states)
		q.now = q.reviseDeadLetters(possible, left.ready)
		q.expectDeadLetters()
		q.settled()
		return nil
	}
	return q.fault(odd(states, found), "after a start the queue holds\n    %s\nand must hold one of%s", list(found), text)
}

// allowDeadLetters lets messages become dead letters that the client held when the process ended, if any state of the queue
// has no place for them: the client's unconfirmed messages may have reached the queue before they returned to it or after.
func (q *queue) allowDeadLetters(states []*contents) {
	for _, s := range states {
		for _, it := range s.dead {
			if q.deadLetters.letters[it.number] == nil {
				q.deadLetter(it, q.life-q.known)
			}
		}
	}
}

// reviseDeadLetters changes which dead letters must arrive, and how often they may, after a start in which the queue holds
// the messages of each of the possible states, and returns the resulting state. A dead letter must arrive if it does in each
// of them, and may if it does in any. Left is the queue's contents if everything had been durable, including the broker's
// own actions.
func (q *queue) reviseDeadLetters(possible []*contents, left []item) *contents {
	starts := q.life - q.known // each may find a dead letter in the queue again, and transfer it once more
	s, transferring := possible[0], slices.Clone(possible[0].transferring)
	for _, o := range possible[1:] {
		for _, it := range o.transferring {
			if !contains(s.transferring, it.number) {
				s.transferring = append(s.transferring, it)
			}
		}
		transferring = slices.DeleteFunc(transferring, func(it item) bool { return !contains(o.transferring, it.number) })
		s.dead = slices.DeleteFunc(s.dead, func(it item) bool { return !contains(o.dead, it.number) })
	}
	for n, l := range q.deadLetters.letters {
		if l.sure && !l.came && (s.rules.lastValue || !contains(transferring, n)) && time.Since(l.died) < transferTimeout {
			l.sure = false // it is in the queue again, or was refused, or never came, or a newer one of its key has replaced it
		}
	}
	for _, it := range s.transferring {
		q.deadLetter(it, starts)
	}
	s.dead = slices.DeleteFunc(s.dead, func(it item) bool {
		settled := !contains(left, it.number)
		if settled { // it has expired, unless its settlement was durable
			q.deadLetter(it, starts)
		} else {
			q.deadLetter(it, starts-1) // see expectDeadLetters
		}
		return settled
	})
	return s
}

// states returns the queue's possible states after the process ended: as it was after some operation since all was certain.
func (q *queue) states() (all []*contents) {
	at := q.certain.clone()
	for i := 0; ; i++ {
		s := at.clone()
		s.restart()
		if n := len(all); n == 0 || !slices.Equal(all[n-1].ready, s.ready) || !slices.Equal(all[n-1].transferring, s.transferring) {
			all = append(all, s)
		}
		if i == len(q.since) {
			return all
		}
		q.since[i](at)
	}
}

func contains(all []item, number int) bool {
	return slices.ContainsFunc(all, func(it item) bool { return it.number == number })
}

// odd returns a message by which the found messages differ from the last state; -1 when there is none.
func odd(states []*contents, found []item) int {
	want := states[len(states)-1].order()
	for _, w := range want {
		if !contains(found, w.number) {
			return w.number
		}
	}
	for _, f := range found {
		if !slices.ContainsFunc(want, func(w item) bool { return f.number == w.number && f.count == w.count }) {
			return f.number
		}
	}
	return -1
}

// inspect asks how many messages wait; -1 when there is no queue. That costs the channel.
func (q *queue) inspect() (int, error) {
	ch, err := q.conn.Channel()
	if err != nil {
		return 0, err
	}
	state, err := ch.QueueDeclarePassive(q.name, true, false, false, false, nil)
	var refused *amqp.Error
	if errors.As(err, &refused) && refused.Code == amqp.NotFound {
		return -1, nil
	}
	if err != nil {
		return 0, err
	}
	return state.Messages, ch.Close()
}

// browse looks at everything that waits, on another connection.
func (q *queue) browse() (found []item, err error) {
	all, err := q.server.browse(q.name)
	if err != nil {
		return nil, err
	}
	for _, m := range all {
		it, err := q.message(m.id, m.body)
		if err != nil {
			return nil, err
		}
		it.priority, it.count = m.priority, m.count
		found = append(found, it)
	}
	return found, nil
}

// look compares everything that waits with the model, and the dead letters. The browser has a connection of its own, so that
// settlements on the channel must have taken effect before: that is so when the queue's depth is answered.
func (q *queue) look() error {
	if err := q.depth(); err != nil {
		return err
	}
	found, err := q.browse()
	if err != nil {
		return err
	}
	q.now.at = time.Now()
	if text := list(q.now.order()); !q.now.holds(found, q.now.at) {
		return q.fault(odd([]*contents{q.now}, found), "the queue holds\n    %s\nand must hold\n    %s", list(found), text)
	}
	q.expectDeadLetters()
	return q.deadLetters.look()
}

// read is the message of a delivery.
func (q *queue) read(d *amqp.Delivery) (it item, err error) {
	if it, err = q.message(d.MessageId, d.Body); err != nil {
		return it, err
	}
	it.priority, it.seen = int(d.Priority), d.Redelivered
	if n, ok := d.Headers["x-delivery-count"].(int64); ok {
		it.count = int(n)
	}
	return it, nil
}

func (q *queue) message(id string, content []byte) (it item, err error) {
	if len(content) < 8 || id != q.name {
		return it, q.fault(-1, "a message of %q comes, with %d bytes", id, len(content))
	}
	it = item{number: numberOf(content), size: len(content)}
	if !slices.Equal(content, body(it.number, it.size)) {
		return it, q.fault(it.number, "message %d has another body than it was published with", it.number)
	}
	return it, nil
}

// body is that of a message: its number, and bytes that no other one has in their place.
func body(number, size int) []byte {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, size), uint64(number))
	for i := len(b); i < size; i++ {
		b = append(b, byte(number+i))
	}
	return b
}

// numberOf is the number of the message that has a body.
func numberOf(body []byte) int { return int(binary.BigEndian.Uint64(body)) }

// step does one thing.
func (q *queue) step() error {
	switch n := q.rng.IntN(100); {
	case n < 35:
		return q.publish(1 + q.rng.IntN(12))
	case n < 70:
		return q.get()
	case n < 85:
		return q.settle()
	case n < 90:
		return q.depth()
	case n < 91:
		return q.purge()
	case n < 92:
		return q.remove()
	case n < 93:
		return q.look()
	case n < 94 && q.soak.has("policies"):
		return q.change()
	case n < 96:
		q.do((*contents).leave)
		q.all("close the channel")
		return q.open()
	}
	time.Sleep(time.Duration(q.rng.IntN(20)) * time.Millisecond)
	return nil
}

// publish publishes messages, and waits for the broker to confirm or refuse them.
func (q *queue) publish(n int) error {
	first := q.next
	var answers []request.Confirmation
	refused := make([]bool, n)
	lives := make([]*span, n)
	defer func() { // the broker had the messages by now, if at all
		for _, l := range lives {
			if l != nil {
				l.to = l.from.Add(time.Since(l.to))
			}
		}
	}()
	for i := range n {
		it, p := q.compose()
		lives[i] = it.life
		q.note(it.number, it.number, "publish %v", it)
		refused[i] = q.now.refuses(it)
		q.do(func(c *contents) { c.publish(it) })
		answer, err := q.ch.Publish("", q.name, p)
		if err != nil {
			return err
		}
		answers = append(answers, answer)
	}
	for i, a := range answers {
		ctx, cancel := soon()
		ack, err := a.Wait(ctx)
		cancel()
		if err != nil {
			return fmt.Errorf("no confirm for message %d: %w", first+i, err)
		}
		if !ack && q.ch.IsClosed() {
			return amqp.ErrClosed
		}
		if ack == refused[i] {
			return q.fault(first+i, "message %d is confirmed: %v; refused by a queue with room: %v", first+i, ack, !refused[i])
		}
	}
	q.note(first, first+n-1, "%d-%d are confirmed, or refused as must be", first, first+n-1)
	q.settled()
	return nil
}

// compose makes a message.
func (q *queue) compose() (item, amqp.Publishing) {
	r := q.now.rules
	it := item{number: q.next, size: 8 + q.rng.IntN(600)}
	q.next++
	if q.rng.IntN(30) == 0 {
		it.size = 10_000 + q.rng.IntN(100_000)
	}
	if r.bytes {
		it.size = uniform
	}
	if q.rng.IntN(2) == 0 {
		it.priority = q.rng.IntN(8)
	}
	p := amqp.Publishing{DeliveryMode: amqp.Persistent, MessageId: q.name, Priority: uint8(it.priority), Body: body(it.number, it.size)}
	if key := 1 + q.rng.IntN(10); q.rng.IntN(5) > 0 && !r.refuses() || !q.now.has(key) {
		it.key = key
		p.Headers = amqp.Table{"key": fmt.Sprint(it.key)}
	}
	ttl := r.ttl
	if r.expires && q.rng.IntN(2) == 0 {
		own := time.Duration(200+q.rng.IntN(5000)) * time.Millisecond
		p.Expiration = fmt.Sprint(own.Milliseconds())
		if ttl == 0 || own < ttl {
			ttl = own
		}
	}
	if ttl > 0 {
		it.life = &span{from: time.Now().Add(ttl), to: time.Now()} // to is the time of publishing until the broker has the message
		if r.dead != "" {
			q.deadLetters.letters[it.number] = &arrival{due: span{from: it.life.from}, max: 1}
		}
	}
	return it, p
}

// get takes a few messages, one by one.
func (q *queue) get() error {
	for range 1 + q.rng.IntN(10) {
		asked := time.Now()
		d, ok, err := q.ch.Get(q.name, false)
		if err != nil {
			return err
		}
		q.now.at = time.Now()
		if !ok {
			if n := q.now.pass(0); n != 0 {
				return q.fault(n, "the queue reports that it is empty, and must hold %s", list(q.now.order()))
			}
			q.expectDeadLetters()
			return nil
		}
		it, err := q.read(&d)
		if err != nil {
			return err
		}
		q.note(it.number, it.number, "get %d", it.number)
		text := list(q.now.order())
		n := q.now.pass(it.number)
		i := q.now.next()
		if n != 0 || i < 0 || q.now.ready[i].number != it.number || q.now.ready[i].count != it.count || !q.now.waits(int(d.MessageCount)+1) {
			return q.fault(it.number, "message %s comes, and %d wait behind it; the queue must hold %s", list([]item{it}), d.MessageCount, text)
		}
		if l := q.now.ready[i].life; l != nil && asked.After(l.to.Add(clocks)) {
			return q.fault(it.number, "message %d comes, which expired %v ago", it.number, asked.Sub(l.to))
		}
		q.expectDeadLetters()
		q.do(func(c *contents) { c.deliver(it.number) })
		q.tags[it.number] = d.DeliveryTag
	}
	return nil
}

// settle settles some of the unacked messages.
func (q *queue) settle() error {
	for len(q.now.held) > 0 && q.rng.IntN(8) > 0 {
		it := q.now.held[q.rng.IntN(len(q.now.held))]
		n := it.number
		tag := q.tags[n]
		ways := 6
		if q.now.rules.dead != "" && q.now.rules.maxLength > 0 && !q.now.rules.refuses() {
			ways = 1 // messages requeued after a kill would push out others
		}
		var err error
		switch way := q.rng.IntN(ways); {
		case way == 1 && !q.now.outdated(it):
			q.note(n, n, "give %d back", n)
			q.do(func(c *contents) { c.requeue(n) })
			err = q.ch.Nack(tag, false, true)
		case way == 2:
			q.note(n, n, "reject %d", n)
			q.do(func(c *contents) { c.reject(n) })
			err = q.ch.Reject(tag, false)
		default:
			q.note(n, n, "acknowledge %d", n)
			q.do(func(c *contents) { c.settle(n) })
			err = q.ch.Ack(tag, false)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// depth compares the number of messages that wait.
func (q *queue) depth() error {
	state, err := q.ch.QueueDeclarePassive(q.name, true, false, false, false, nil)
	if err != nil {
		return err
	}
	if !q.now.waits(state.Messages) {
		return q.fault(-1, "the queue reports that %d messages wait; they are %s", state.Messages, list(q.now.order()))
	}
	return nil
}

// policy gives the queue other rules by a policy with those that differ from its arguments. All earlier changes must be durable.
func (q *queue) policy(r rules) error {
	definition := object.Arguments{}
	own := q.own.arguments()
	for name, v := range r.arguments() {
		if own[name] != v {
			definition[name] = v
		}
	}
	o, err := object.New(object.KindPolicy, "/", q.name, object.PolicySpec{Pattern: "^" + q.name + "$", Definition: definition})
	if err != nil {
		return err
	}
	c := object.Change{Object: o}
	if len(definition) == 0 {
		c = object.Change{Object: object.Object{Key: o.Key}, Delete: object.DeleteAlways}
	}
	q.all("policy %v", definition)
	q.asked = &r
	ctx, cancel := soon()
	defer cancel()
	a, err := q.server.admin.Apply(ctx, client.ApplyRequest{Changes: []object.Change{c}})
	if err != nil {
		return err
	}
	if out := a.Results[0]; out.Outcome == object.Refused || out.Outcome == object.Conflict {
		return q.fault(-1, "the policy is answered with %+v", out)
	}
	q.asked = nil
	q.do(func(c *contents) { c.applyRules(r) })
	q.settled() // an acknowledged operation is durable
	return nil
}

// change gives the queue another policy, or none.
func (q *queue) change() error {
	if err := q.publish(1); err != nil { // which makes all certain
		return err
	}
	r := q.own
	expiring := slices.ContainsFunc(slices.Concat(q.now.ready, q.now.held), func(it item) bool { return it.life != nil })
	plain := r.maxLength == 0 && !r.lastValue && r.ttl == 0 && !r.expires
	switch n := q.rng.IntN(5); {
	case n == 0 && !r.bytes && r.ttl == 0 && !r.expires && !expiring && r.dead == "":
		r.maxLength = 1 + q.rng.IntN(60)
		if q.own.maxLength > 0 {
			r.maxLength = min(r.maxLength, q.own.maxLength)
		}
	case n == 1 && r.dead == "":
		r.deliveryLimit = 1 + q.rng.IntN(5)
		if limit := q.own.limit(); limit > 0 {
			r.deliveryLimit = min(r.deliveryLimit, limit)
		}
	case n == 2 && r.maxLength == 0 && !r.lastValue:
		r.ttl = time.Duration(500+q.rng.IntN(4000)) * time.Millisecond
		if q.own.ttl > 0 {
			r.ttl = min(r.ttl, q.own.ttl)
		}
	case n == 3 && plain && !expiring && r.maxPriority == 0 && !r.fair(): // messages that wait keep their places when a fair queue is keyed no longer
		r.lastValue = true
	}
	if q.now.rules.loosened(r) {
		// The client's unacked messages are requeued when the broker stops, which may be before the old rules end or after it.
		if err := q.giveBack(); err != nil {
			return err
		}
	}
	return q.policy(r)
}

// loosened reports whether other rules keep messages that come back which these drop.
func (r rules) loosened(to rules) bool {
	less := func(limit, to int) bool { return limit > 0 && (to == 0 || to > limit) }
	return less(r.maxLength, to.maxLength) || less(r.limit(), to.limit()) || r.lastValue && !to.lastValue
}

func (q *queue) purge() error {
	q.all("purge")
	before := q.now.clone()
	q.do(func(c *contents) { c.ready = nil })
	n, err := q.ch.QueuePurge(q.name, false)
	if err == nil && !before.waits(n) {
		return q.fault(-1, "%d messages are purged; they were %s", n, list(before.order()))
	}
	return err
}

// remove deletes the queue and declares another one of that name.
func (q *queue) remove() error {
	if err := q.deadLetters.look(); err != nil { // messages that expire while the queue is deleted may be dead-lettered or not
		return err
	}
	q.all("delete")
	q.unsure = true
	if _, err := q.ch.QueueDelete(q.name, false, false, false); err != nil {
		return err
	}
	if err := q.open(); err != nil {
		return err
	}
	return q.declare()
}

// giveBack closes the channel, so that its unacked messages are requeued, and makes everything certain.
func (q *queue) giveBack() error {
	q.do((*contents).leave)
	q.all("close the channel")
	if err := q.open(); err != nil {
		return err
	}
	return q.publish(1)
}

func (q *queue) count(a *account) {
	waiting, dead := tally{0, len(q.now.ready)}, tally{q.deadLetters.markers, q.deadLetters.markers}
	for _, it := range q.now.ready {
		if !it.expired(time.Now()) {
			waiting.min++
		}
	}
	starts := q.soak.broker.lives - q.known // since the client looked: each may transfer a dead letter once more
	for _, l := range q.deadLetters.letters {
		minimum := 0
		if !l.out && (l.sure || l.came) {
			minimum = 1
		}
		dead.add(minimum, l.max+starts)
	}
	a.queues[q.name], a.queues[q.deadLetters.name] = waiting, dead
}

// explain returns which dead letters are expected and not there, and the first of them; -1 is none.
func (q *queue) explain(l *life) (number int, text string) {
	all, err := l.browse(q.deadLetters.name)
	if err != nil {
		return -1, fmt.Sprintf("the dead letters cannot be browsed: %v", err)
	}
	found := make(map[int]int)
	for _, m := range all {
		if len(m.body) > 0 {
			found[numberOf(m.body)]++
		}
	}
	number = -1
	for _, n := range slices.Sorted(maps.Keys(q.deadLetters.letters)) {
		if a := q.deadLetters.letters[n]; !a.out && (a.sure || a.came) && found[n] == 0 {
			text += fmt.Sprintf("\n    %d: sure %v, came %v, died %v", n, a.sure, a.came, a.died.Sub(began))
			if number < 0 {
				number = n
			}
		}
	}
	return number, fmt.Sprintf("%d messages are in %s; these are missing:%s", len(all), q.deadLetters.name, text)
}
