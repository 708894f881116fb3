package publish

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/deadletter"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/publish/batch"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/bugs"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Death describes how a message died, for the dead-letter header of the protocol.
type Death struct {
	Queue, Exchange, RoutingKey string // the queue where it died, and the exchange and key to which it had been published
	Reason                      string // rejected, expired, maxlen, delivery_limit, forwarded
	At                          int64  // milliseconds since 1970
	Rekeyed                     bool   // the queue's x-dead-letter-routing-key replaces the message's keys
	Annotations                 []byte // left on the message by consumers, see queue.Delivery
}

// Dead is a message for a dead-letter exchange.
type Dead struct {
	Message    *message.Message
	ExtraKeys  []string                // its further keys
	Attributes router.Attributes       // nil: none
	Cycle      func(queue string) bool // reports whether the message must not go to a queue again; nil: it may go to all
	DiedIn     func(queue string) bool // reports whether the message has ever died in a queue; may be nil
}

// deadLetter publishes the dead letters of a queue, and the messages that it forwards, according to its arguments. It is replaced when
// these change.
type deadLetter struct {
	host          *Host
	queue         *client.Queue
	dead, forward *target // each may be nil
	atLeastOnce   bool    // the user wants them pending, even if they go round in a cycle
	atMostOnce    bool    // the user wants dead letters dropped that no queue takes
	byDefault     bool    // dead is the default dead-letter queue of the virtual host
	buries        bool    // the user wants those in the sub-queue

	mu      sync.Mutex
	letters []deadletter.Letter // guarded by mu
	working bool                // guarded by mu: a goroutine is publishing
	parking *parking            // guarded by mu, and set only by that goroutine; nil while no letter is parked
}

// A target is an exchange to which a queue publishes.
type target struct {
	exchange string
	key      string // replaces the message's own key if hasKey
	hasKey   bool
}

// targetOf returns the target that two arguments name; nil for none.
func targetOf(a object.Arguments, exchange, key string) *target {
	var t target
	var ok bool
	if t.exchange, ok, _ = a.Text(exchange); !ok {
		return nil
	}
	t.key, t.hasKey, _ = a.Text(key)
	return &t
}

// DeadLetterExchange returns the exchanges of a queue from its arguments and its other settings, which it completes; nil when it has none.
func (h *Host) DeadLetterExchange(q *client.Queue, a object.Arguments, s *shard.Settings) shard.DeadLetterExchange {
	dead, forward := targetOf(a, "x-dead-letter-exchange", "x-dead-letter-routing-key"), (*target)(nil)
	if s.Work != nil && s.Work.Forwards {
		forward = targetOf(a, object.ForwardExchange, object.ForwardRoutingKey)
	}
	usual := h.Conventions.DeadLetterQueue
	byDefault := dead == nil && usual != "" && !s.Buries && q.Spec().Durable && !q.Exclusive() && !q.IsSession() && q.Name() != usual
	if byDefault {
		dead, s.NoDeadLetter = &target{key: usual, hasKey: true}, false
	}
	if dead == nil && forward == nil {
		return nil
	}
	d := &deadLetter{host: h, queue: q, dead: dead, byDefault: byDefault, forward: forward, buries: s.Buries, atMostOnce: s.AtMostOnce || bugs.DropDeadLetters}
	strategy, _, _ := a.Text(object.DeadLetterStrategy)
	d.atLeastOnce = strategy == object.AtLeastOnce
	s.CountsPending = d.atLeastOnce || s.Buries || forward != nil
	return d
}

func (d *deadLetter) targetFor(why queue.DeathReason) *target {
	if why == queue.Forwarded {
		return d.forward
	}
	if d.byDefault && !takesByDefault(why) {
		return nil
	}
	return d.dead
}

func (d *deadLetter) Takes(why queue.DeathReason) bool { return d.targetFor(why) != nil }

// fallsBack reports whether a letter that no queue takes goes to the sub-queue.
func (d *deadLetter) fallsBack(l *deadletter.Letter) bool {
	return d.buries || d.queue.Durable() && (l.Reason == queue.Forwarded || l.Reason == queue.Failed)
}

// keeps reports whether a letter must not be dropped when no queue takes it.
func (d *deadLetter) keeps(l *deadletter.Letter) bool {
	return !d.atMostOnce || l.Reason == queue.Failed || d.fallsBack(l)
}

func (d *deadLetter) Waiting() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.parking != nil {
		return len(d.letters) + len(d.parking.letters)
	}
	return len(d.letters)
}

func (d *deadLetter) Name() string { return cmp.Or(d.forward, d.dead).exchange }

// Publish takes dead letters; it does not wait, because shards call it.
func (d *deadLetter) Publish(dead []deadletter.Letter) {
	d.host.State.Memory().AddTransient(refusedBytes(dead))
	d.mu.Lock()
	defer d.mu.Unlock()
	d.letters = append(d.letters, dead...)
	if d.parking != nil {
		syncs.Offer(d.parking.more, struct{}{})
	}
	if !d.working {
		d.working = true
		d.host.Running.Go(d.work) // ends when no dead letter waits
	}
}

// refusedBytes returns the size of the messages that a full queue refused, which no queue counts. Their publishers
// wait while it is too much.
func refusedBytes(letters []deadletter.Letter) (n int64) {
	for i := range letters {
		if letters[i].ID == 0 {
			n += int64(letters[i].Size) + message.Overhead
		}
	}
	return n
}

func (d *deadLetter) work() {
	for {
		moves := d.queue.MovesDeadLetters()
		d.mu.Lock()
		d.unparkLocked()
		letters, bytes := firstBatch(d.letters, moves)
		d.letters = d.letters[len(letters):]
		if len(letters) == 0 && d.parking == nil {
			d.working, d.letters = false, nil
			d.mu.Unlock()
			return
		}
		d.mu.Unlock()
		if len(letters) == 0 {
			d.parking.await(d.host.Closing)
			continue
		}
		d.send(letters, bytes, moves && letters[0].Durable)
	}
}

const (
	// maxMoved is the length of a batch that is a transaction. That takes three commits, so it takes more letters.
	maxMoved = 4 * deadletter.MaxBatch
	// maxBatchBytes bounds the messages of a batch, which are read into memory together, and must fit into an entry of the log.
	maxBatchBytes = 1 << 20
	// maxSendingBytes bounds the batches of all queues of a virtual host. One message can die in thousands of them at once.
	maxSendingBytes = 8 * maxBatchBytes
)

// firstBatch returns the letters that are sent together, and the size of their messages. A transaction's letters are all durable.
func firstBatch(letters []deadletter.Letter, moves bool) (batch []deadletter.Letter, bytes int64) {
	most := deadletter.MaxBatch
	if moves {
		most = maxMoved
	}
	for i := range letters {
		size := int64(letters[i].Size)
		if i == most || i > 0 && (bytes+size > maxBatchBytes || moves && letters[i].Durable != letters[0].Durable) {
			return letters[:i], bytes
		}
		bytes += size
	}
	return letters, bytes
}

// awaitTurn waits until the virtual host may send a batch of dead letters. A batch above maxSendingBytes goes alone.
func (h *Host) awaitTurn(bytes int64) (done func()) {
	h.newSending.Do(func() { h.sending = semaphore.NewWeighted(maxSendingBytes) })
	bytes = min(bytes, maxSendingBytes)
	h.sending.Acquire(context.Background(), bytes) //nolint:errcheck // the context does not end; other batches do, also when the node stops
	return func() { h.sending.Release(bytes) }
}

// send publishes a batch, waits until it is in its queues, and reports the outcome. It does not wait for room in memory or on the disk:
// consumers of the queue, which free space, may be waiting for expired messages to leave its head.
func (d *deadLetter) send(letters []deadletter.Letter, bytes int64, moves bool) {
	err := d.host.AwaitLease(nil)
	if err == nil && d.byDefault && slices.ContainsFunc(letters, func(l deadletter.Letter) bool { return l.Durable }) {
		_, err = d.host.DeclareQueue(d.dead.key)
	}
	if err != nil {
		postpone(letters, err)
		d.report(letters)
		return
	}
	defer d.host.awaitTurn(bytes)()
	var deposed func() bool // nil for a queue without a shard
	if s := d.queue.Shard(); s != nil {
		deposed = s.WatchLeadership() // before Load, which leaves out the letters of earlier leaderships
	}
	dead, memoryFull := make([]Dead, len(letters)), d.host.State.Memory().Full()
	for i, m := range d.queue.Unwrap().DeadLetters().Load(letters) {
		switch {
		case m == nil, d.dropsByDefault(&letters[i], m):
		case !d.Takes(letters[i].Reason): // it was pending when the settings changed, or only the default queue could take it
			if d.fallsBack(&letters[i]) || letters[i].WasPending() {
				letters[i].Err, letters[i].Final = errNoQueue, d.queue.Durable()
			}
		case memoryFull && letters[i].Durable: // transient ones already count in memory
			letters[i].Err = errMemoryFull
		default:
			dead[i] = d.message(m, &letters[i].Dead)
		}
	}
	letters, dead = byEncoding(letters, dead)
	for len(letters) > 0 {
		n, encoding := sameEncoding(dead)
		d.sendAlike(letters[:n], dead[:n], encoding, moves, deposed)
		letters, dead = letters[n:], dead[n:]
	}
}

// sendAlike is the part of send for the letters of one encoding.
func (d *deadLetter) sendAlike(letters []deadletter.Letter, dead []Dead, e message.Encoding, moves bool, deposed func() bool) {
	for outcome := homeLeft; outcome == homeLeft; {
		if letters, dead = d.park(letters, dead, e); len(letters) == 0 {
			return
		}
		outcome = notMoved
		if moves {
			outcome = d.move(letters, dead, e, deposed)
		}
		if outcome == notMoved {
			d.submit(letters, dead, e, deposed)
		}
	}
}

// byEncoding puts dead letters of one encoding together, so that they share a commit. One publisher's letters keep their order.
func byEncoding(letters []deadletter.Letter, dead []Dead) ([]deadletter.Letter, []Dead) {
	if n, _ := sameEncoding(dead); n == len(dead) {
		return letters, dead
	}
	sortedLetters, sortedDead := make([]deadletter.Letter, 0, len(letters)), make([]Dead, 0, len(dead))
	for _, e := range message.Encodings {
		for i := range dead {
			if m := dead[i].Message; m == nil && e == message.AMQP091 || m != nil && m.Encoding == e {
				sortedLetters, sortedDead = append(sortedLetters, letters[i]), append(sortedDead, dead[i])
			}
		}
	}
	return sortedLetters, sortedDead
}

// sameEncoding returns how many of the first dead letters one publisher can take, and its encoding. Some may have no message.
func sameEncoding(dead []Dead) (n int, e message.Encoding) {
	var first *message.Message
	for ; n < len(dead); n++ {
		if m := dead[n].Message; m != nil {
			if first = cmp.Or(first, m); m.Encoding != first.Encoding {
				break
			}
		}
	}
	if first == nil {
		return n, message.AMQP091
	}
	return n, first.Encoding
}

func (d *deadLetter) report(letters []deadletter.Letter) {
	d.setAside(letters)
	d.host.State.Memory().AddTransient(-refusedBytes(letters))
	d.queue.Unwrap().DeadLetters().Sent(letters)
}

// routeAll returns a publisher whose batch has the dead letters. Confirmed may be nil.
func (d *deadLetter) routeAll(letters []deadletter.Letter, dead []Dead, e message.Encoding, confirmed func(batch.Confirmation)) (p *Publisher, series batch.Series) {
	p = d.host.NewPublisher(Options{Access: internal, Encoding: e, Confirmed: confirmed})
	if !d.atMostOnce {
		p.KeepRefused()
	}
	p.SetSource(d.queue.Name())
	p.batch.ReportEachRefusal()
	p.batch.Rerouter = nil // a refused dead letter stays pending, and must know which queues have it
	for i := range letters {
		p.batch.BeginIn(&series)
		if dead[i].Message == nil {
			continue
		}
		token := uint64(i + 1)
		if confirmed == nil {
			token = 0
		}
		p.seed = 0
		if letters[i].Durable {
			p.beginMove(letters[i].MoveKey(d.queue.Identity()))
		}
		letters[i].Err = d.route(p, &letters[i], dead[i], token)
	}
	return p, series
}

// submit publishes dead letters as a client does. Their queue settles them afterwards. If a home goes away before it has them, submit
// returns, and the letters wait in the stream to that home.
func (d *deadLetter) submit(letters []deadletter.Letter, dead []Dead, e message.Encoding, deposed func() bool) {
	var refused []batch.Refusal
	confirmed := make(chan struct{}) // is closed also when the broker stops
	p, _ := d.routeAll(letters, dead, e, func(c batch.Confirmation) {
		refused = slices.Clone(c.Refused)
		close(confirmed)
	})
	if !p.batch.HasToken() { // a batch without tokens is not confirmed
		d.report(letters)
		return
	}
	if deposed != nil && deposed() {
		postpone(letters, shard.ErrNotMoving) // the next leader has them
		d.report(letters)
		return
	}
	p.batch.SendAsLeader(deposed)
	forget := p.batch.ForgetMoved(d.queue.Shard())
	p.batch.OutlastHomes()
	p.Submit()
	finish := func() {
		<-confirmed
		for _, r := range refused {
			d.refused(&letters[r.Token-1], r)
		}
		if deposed == nil || !deposed() { // otherwise the next leader sends the letters again, and the homes need the keys
			forget()
		}
		d.report(letters)
	}
	if p.batch.AwaitAbsence(confirmed) {
		d.host.Running.Go(finish) // ends when the home returns, or either tenure ends
	} else {
		finish()
	}
}

// A moveOutcome is what a transaction has done with dead letters.
type moveOutcome uint8

const (
	reported moveOutcome = iota // their attempt has ended
	notMoved                    // it was refused for their size or for a full queue: only submit can tell which queues take which letters
	homeLeft                    // the node of one of their queues has gone away, and their attempt goes on
)

// move publishes and settles dead letters in one transaction.
func (d *deadLetter) move(letters []deadletter.Letter, dead []Dead, e message.Encoding, deposed func() bool) moveOutcome {
	p, _ := d.routeAll(letters, dead, e, nil)
	if slices.ContainsFunc(letters, func(l deadletter.Letter) bool { return errors.Is(l.Err, batch.ErrBacklogFull) }) {
		p.batch.Discard()
		postpone(letters, batch.ErrBacklogFull)
		return notMoved
	}
	taken := false
	err := p.batch.MoveDead(d.queue.Shard(), deposed, func(id record.TransactionID, deadline time.Time) (err error) {
		taken, err = d.queue.DecideMove(id, deadline, letters)
		return err
	})
	if err == nil {
		p.Submit()
	}
	if taken {
		return reported
	}
	if errors.Is(err, batch.ErrHomeAway) && !syncs.Closed(d.host.Closing) {
		p.discard()
		for i := range letters {
			if dead[i].Message != nil {
				letters[i].Postpone(nil)
			}
		}
		return homeLeft
	}
	if err != nil {
		postpone(letters, err)
	}
	if errors.Is(err, journal.ErrTooLarge) || errcode.CodeOf(err) == errcode.Precondition {
		return notMoved
	}
	d.report(letters)
	return reported
}

// postpone leaves dead letters pending.
func postpone(letters []deadletter.Letter, why error) {
	for i := range letters {
		letters[i].Postpone(why)
	}
}

// Reasons why a dead letter is pending: the exchange routes it to no queue that may have it, or the target may be a transient queue.
var (
	errNoQueue    = errors.New("no queue is bound to the exchange for its key")
	errCycle      = errors.New("the exchange routes it only to queues that have dead-lettered it before")
	errMemoryFull = errors.New("the messages of the virtual host fill the memory that they may have")
)

// route adds a dead letter to the publisher's batch, for the queues that do not have it yet. The error is the reason
// why it is pending.
func (d *deadLetter) route(p *Publisher, a *deadletter.Letter, dead Dead, token uint64) error {
	done, why := len(a.Has) > 0, errNoQueue
	waits := false // for the backlog of one of its queues
	p.skip = func(q *client.Queue) bool {
		switch {
		case dead.Cycle != nil && dead.Cycle(q.Name()):
			why = errCycle
			return true
		case slices.Contains(a.Has, q.Name()):
			return true
		case p.batch.IsOverrun(q) && (dead.DiedIn == nil || !dead.DiedIn(q.Name())): // the queues of a cycle would wait for each other
			waits = true
			return true
		}
		a.Has = append(a.Has, q.Name())
		return false
	}
	r, err := p.RouteKeys([]byte(dead.Message.Exchange), []byte(dead.Message.Key), dead.ExtraKeys)
	routed := 0
	if err == nil {
		routed, err = p.Publish(r, dead.Message, dead.Attributes, token)
	}
	switch {
	case err == nil && waits && d.keeps(a):
		return batch.ErrBacklogFull
	case err == nil && (routed > 0 || done):
		return nil
	case !d.keeps(a):
		return nil
	case err != nil:
		a.Final = d.fallsBack(a) && errcode.CodeOf(err) == errcode.NotFound
		return err
	case a.Reason == queue.Forwarded && why == errNoQueue && d.offers(dead.Message.Exchange):
		return nil
	}
	a.Loops = why == errCycle
	a.Final = d.fallsBack(a) || a.Loops && !d.atLeastOnce && d.queue.Durable()
	return why
}

// offers reports whether the queue forwards to subscribers, who may all decline a message: by their topics, or by the filters of a fanout
// exchange's bindings. An inbox only stands in for the publishers of its exchange. In every other case a message needs a route.
func (d *deadLetter) offers(exchange string) bool {
	spec, _ := d.host.Router.Exchange(exchange)
	return spec.Type == object.ExchangeTopic || spec.Type == object.ExchangeFanout && d.host.Router.InUse(exchange) ||
		d.queue.Name() == exchange+object.InboxSuffix
}

// refused records that a queue refused the dead letter.
func (d *deadLetter) refused(a *deadletter.Letter, r batch.Refusal) {
	if r.Queue == nil {
		a.Postpone(a.Err) // it is not known which queues lack it
	} else {
		a.Has = slices.DeleteFunc(a.Has, func(name string) bool { return name == r.Queue.Name() })
	}
	if full := errors.As(r.Err, new(queue.FullError)); d.keeps(a) || !full {
		a.Err, a.Final = r.Err, full && d.fallsBack(a)
	}
}

// message returns the message for the dead-letter exchange.
func (d *deadLetter) message(m *message.Message, dead *queue.Dead) (out Dead) {
	h, to := d.host, d.targetFor(dead.Reason)
	out.Message = m
	if h.DeadLetter != nil {
		out = h.DeadLetter(m, Death{
			Rekeyed: to.hasKey, Queue: d.queue.Name(), Exchange: m.Exchange, RoutingKey: m.RoutingKey(), Reason: dead.Reason.String(), At: h.Node.Now(), Annotations: dead.Annotations,
		})
	}
	c := *out.Message
	c.Exchange, c.Expiry, c.Retain = to.exchange, 0, false
	if dead.Reason == queue.Forwarded {
		c.Expiry = m.Expiry
	}
	if to.hasKey {
		c.Key = to.key
		if c.Encoding == message.MQTT {
			c.Key = c.Mapping.Topic(to.key)
		}
	}
	out.Message = &c
	return out
}
