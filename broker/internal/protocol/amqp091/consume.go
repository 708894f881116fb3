package amqp091

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/known"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/capacity"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint/outbox"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/unacked"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// consumer takes messages of one queue for one channel; it is the hub's Sink. Those of basic.get have no tag.
type consumer struct {
	channel  *channel
	tag      string
	noAck    bool
	releases bool          // see mapping.ReleaseOnClose
	hub      *hub.Consumer // set before its first delivery, immutable
	buried   bool          // likewise; its queue is a sub-queue

	// Owned by the reader.
	settled  [outcomes][]hub.Range // since the last flush
	settling bool                  // in channel.settling
	lastSize uint32                // of the message of the last basic.get

	unsettled int  // guarded by channel.mu
	announced bool // guarded by channel.mu; the client knows of it
	gone      bool // guarded by channel.mu; its queue is, or its right to the queue
}

// outcomes is how many there are that AMQP 0-9-1 has a word for.
const outcomes = int(queue.Release) + 1

func (ch *channel) qos(m *frame.BasicQos) error {
	if m.PrefetchSize != 0 {
		return errorf(frame.NotImplemented, "prefetch_size!=0 (%d)", m.PrefetchSize)
	}
	if m.Global { // RabbitMQ's meaning: of the channel together, beside the limit of each consumer
		ch.share().SetLimit(int(m.PrefetchCount))
		ch.view.globalPrefetch.Store(int32(m.PrefetchCount))
		ch.resumeAll()
	} else {
		ch.view.prefetch.Store(int32(m.PrefetchCount))
		ch.view.globalPrefetch.Store(0)
		if ch.shared != nil { // as in RabbitMQ, it ends the limit of the channel
			ch.shared.SetLimit(0)
			ch.resumeAll()
		}
	}
	return nil
}

func (ch *channel) consume(m *frame.BasicConsume) error {
	name, err := ch.queueName(m.Queue)
	if err != nil {
		return err
	}
	arguments, err := ch.arguments(m.Arguments)
	if err != nil {
		return err
	}
	priority, _, err := arguments.Int("x-priority")
	if err != nil {
		return errorf(frame.PreconditionFailed, "invalid arg 'x-priority': %v", err)
	}
	releases, _, err := arguments.Bool(mapping.ReleaseOnClose)
	if err != nil {
		return errorf(frame.PreconditionFailed, "invalid arg '%s': %v", mapping.ReleaseOnClose, err)
	}
	if err := known.CheckConsumerArguments(arguments); err != nil {
		return errorf(frame.PreconditionFailed, "cannot consume from queue '%s': %v", name, err)
	}
	if err := ch.admitConsumer(m); err != nil {
		return err
	}
	if err := ch.takeMemory(consumerBytes, "a consumer"); err != nil {
		return err
	}
	s := &consumer{channel: ch, tag: m.ConsumerTag, noAck: m.NoAck, releases: releases}
	maximum := ch.conn.Config.Limits.UnackedPerChannel
	limit := min(cmp.Or(int(ch.view.prefetch.Load()), maximum), maximum)
	o := hub.ConsumerOptions{Tag: s.tag, Sink: s, NoAck: m.NoAck, Exclusive: m.Exclusive, Limit: limit, Priority: int(min(priority, queue.SolePriority-1)), Flow: ch.shared, Origin: ch.conn.Origin}
	if name == replyTo {
		err = ch.consumeReplies(s, o)
	} else {
		s.hub, err = ch.conn.Host.Queues.Consume(ch.conn.Access, name, o)
	}
	if err != nil {
		return err
	}
	s.buried = s.hub.Queue().IsSubQueue()
	if !ch.announce(s, m.NoWait) {
		return errorf(frame.NotFound, "no queue '%s' in vhost '%s'", name, ch.conn.Host.Name())
	}
	ch.consumers[s.tag] = s
	ch.view.consumers.Add(1)
	s.hub.Resume()
	return nil
}

// closeWith ends the consumer with its channel, whose outcome for unsettled deliveries it may soften.
func (s *consumer) closeWith(o queue.Outcome) {
	if s.releases {
		o = queue.Release
	}
	s.hub.CloseWith(o)
}

// admitConsumer gives a consumer a tag if it has none, and returns an error if the channel has no room for it.
func (ch *channel) admitConsumer(m *frame.BasicConsume) error {
	for m.ConsumerTag == "" {
		ch.generated++
		tag := append(make([]byte, 0, 64), "amq.ctag-"...)
		tag = append(strconv.AppendUint(tag, ch.conn.Origin, 10), '.')
		tag = append(strconv.AppendUint(tag, uint64(ch.number), 10), '.')
		tag = strconv.AppendUint(tag, uint64(ch.generated), 10)
		if ch.consumers[string(tag)] == nil {
			m.ConsumerTag = string(tag)
		}
	}
	ch.dropGone()
	if ch.consumers[m.ConsumerTag] != nil {
		return errorf(frame.NotAllowed, "attempt to reuse consumer tag '%s'", m.ConsumerTag)
	}
	if maximum := ch.conn.Config.Limits.ConsumersPerChannel; len(ch.consumers) >= maximum {
		return errorf(frame.NotAllowed, "reached the maximum of %d consumers per channel", maximum)
	}
	return nil
}

// dropGone drops the consumers whose queues were deleted, which their client need not cancel. Each still holds its queue.
func (ch *channel) dropGone() {
	ch.mu.Lock()
	gone := ch.gone
	ch.gone = nil
	ch.mu.Unlock()
	for _, s := range gone {
		if ch.consumers[s.tag] == s {
			ch.drop(s)
		}
	}
}

// announce sends consume-ok for a consumer; it returns false if the queue was deleted before.
func (ch *channel) announce(s *consumer, noWait bool) bool {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	if s.gone {
		return false
	}
	s.announced = true
	ch.reply(noWait, &frame.BasicConsumeOk{ConsumerTag: s.tag})
	return true
}

// drop forgets a consumer that gets no more deliveries. It stays with the hub until its deliveries are settled.
func (ch *channel) drop(s *consumer) {
	if ch.consumers[s.tag] == s {
		delete(ch.consumers, s.tag)
		ch.view.consumers.Add(-1)
	}
	if !ch.leaveIfSettled(s) {
		ch.leaving[s] = struct{}{}
	}
}

func (ch *channel) leaveIfSettled(s *consumer) (left bool) {
	ch.mu.Lock()
	holds := s.unsettled > 0
	ch.mu.Unlock()
	if !holds {
		s.hub.Close()
		delete(ch.leaving, s)
		ch.releaseMemory(consumerBytes)
	}
	return !holds
}

func (ch *channel) cancel(m *frame.BasicCancel) {
	if s := ch.consumers[m.ConsumerTag]; s != nil {
		s.hub.Stop()
		ch.drop(s)
		s.hub.Queue().AwaitRemoval()
	}
	ch.dropGone()
	ch.reply(m.NoWait, &frame.BasicCancelOk{ConsumerTag: m.ConsumerTag}) // also for one that does not exist, as in RabbitMQ
}

// Deliver encodes deliveries into the connection's outbox, which writes them to the socket. The lock is held over both, the tags and
// the frames, so that tags rise on the wire.
func (s *consumer) Deliver(from *hub.Consumer, ds []queue.Delivery) bool {
	defer crash.ContainCallback(s.channel.conn)
	s.channel.conn.TraceDeliveries(from, ds...)
	return s.appendDeliveries(ds) && s.channel.conn.backpressure.Writable(s.hub, s.channel.conn.Out)
}

// appendDeliveries reports whether the channel takes more deliveries; if not, the consumer is resumed when it does.
func (s *consumer) appendDeliveries(ds []queue.Delivery) bool {
	ch := s.channel
	ch.mu.Lock()
	defer ch.mu.Unlock()
	if ch.closed {
		return false // unsettled deliveries return to the queue when the consumer is closed
	}
	ch.conn.Out.Append(func(dst []byte) []byte {
		if len(ds) > 1 && ds[0].Size >= outbox.MinBody && !(ds[0].Message.Owned && ch.conn.lendsBodies()) {
			dst = slices.Grow(dst, bodyBytes(ds)) // append would copy the earlier bodies again for each one
		}
		var last lastDeliver
		for i := range ds {
			dst = ch.appendDelivery(dst, s, &ds[i], &last)
		}
		return dst
	})
	if ch.unacked.set.Len() >= ch.conn.Config.Limits.UnackedPerChannel {
		ch.full = append(ch.full, s)
		return false
	}
	return true
}

func bodyBytes(ds []queue.Delivery) (n int) {
	for i := range ds {
		n += int(ds[i].Size)
	}
	return n
}

// A lastDeliver is the method that was encoded last in a run of deliveries. The next ones often differ only in their tags.
type lastDeliver struct {
	frame.BasicDeliver
	from, to int // of its frame in the outbox's buffer
}

func (ch *channel) appendDelivery(dst []byte, s *consumer, d *queue.Delivery, last *lastDeliver) []byte {
	m, tag := d.Message, ch.nextTag(s, d)
	key, p := m.Key, frame.Properties(m.Properties)
	if m.Encoding != message.AMQP091 || d.Count > 0 || d.Lock != nil || s.buried { // the call would cost other deliveries 3 %
		key, p = ch.envelope(s, d)
	}
	if last.to > 0 && last.Redelivered == d.Returned && last.RoutingKey == key && last.Exchange == m.Exchange {
		dst = frame.RepeatDeliver(dst, dst[last.from:last.to], tag)
	} else {
		last.ConsumerTag, last.DeliveryTag, last.Redelivered, last.Exchange, last.RoutingKey = s.tag, tag, d.Returned, m.Exchange, key
		last.from = len(dst)
		dst = frame.AppendDeliver(dst, ch.number, &last.BasicDeliver)
		last.to = len(dst)
	}
	return ch.appendContent(dst, p, m)
}

// lendsBodies reports whether the outbox sends the frames of large bodies without a copy.
func (c *connection) lendsBodies() bool {
	return c.Out.Gathers() && c.frameMax-frame.Overhead >= outbox.MinBody
}

// appendContent writes the content frames of a message, without a copy of a large body where the connection allows that.
func (ch *channel) appendContent(dst []byte, p frame.Properties, m *message.Message) []byte {
	body := mapping.Payload(m)
	if len(body) >= outbox.MinBody && m.CanLend(body) && ch.conn.lendsBodies() {
		return frame.AppendContentFunc(dst, ch.number, p, body, ch.conn.frameMax, ch.conn.Out.AppendBody)
	}
	return frame.AppendContent(dst, ch.number, p, body, ch.conn.frameMax)
}

// envelope returns the routing key and the properties of a delivery, valid until the next one; ch.mu is held.
func (ch *channel) envelope(s *consumer, d *queue.Delivery) (key string, p frame.Properties) {
	room, adds := ch.conn.frameMax, d.Lock != nil || s.buried
	if adds {
		room -= mapping.MaxDeliveryHeaders
	}
	if key, p, ch.scratch = mapping.AMQP091(d.Message, ch.scratch, room); cap(ch.scratch) > keptScratch {
		ch.scratch = nil
	}
	if d.Count > 0 || adds {
		p = withHeaders(p, func(t frame.Table) frame.Table {
			if d.Count > 0 {
				t = t.Without(headerDeliveryCount).With(headerDeliveryCount, int64(d.Count))
			}
			return mapping.WithDeliveryHeaders(t, d, s.buried)
		})
	}
	return key, p
}

// nextTag numbers a delivery; ch.mu is held.
func (ch *channel) nextTag(s *consumer, d *queue.Delivery) uint64 {
	if s.noAck {
		return ch.unacked.skip()
	}
	return ch.unacked.add(s, d.Tag, ch.conn.endpoint.Seconds())
}

// Cancelled notifies the client that its consumer is gone with its queue.
func (s *consumer) Cancelled(*hub.Consumer) {
	ch := s.channel
	defer crash.ContainCallback(ch.conn)
	ch.mu.Lock()
	defer ch.mu.Unlock()
	known := s.gone
	s.gone = true
	if known || !s.announced || ch.closed {
		return
	}
	ch.gone = append(ch.gone, s)
	if ch.conn.notify {
		ch.send(&frame.BasicCancel{ConsumerTag: s.tag, NoWait: true})
	}
}

// Denied implements hub.WatchedSink. A client that knows no basic.cancel can only be told by the end of its connection.
func (s *consumer) Denied(why error) {
	c := s.channel.conn
	defer crash.ContainCallback(c)
	s.Cancelled(nil)
	if s.tag == "" {
		return // the next basic.get is refused
	}
	c.NoteDenial(why)
	if !c.notify {
		c.Stop(endpoint.ErrRevoked)
	}
}

func (s *consumer) isGone() bool {
	s.channel.mu.Lock()
	defer s.channel.mu.Unlock()
	return s.gone
}

func (ch *channel) get(m *frame.BasicGet) error {
	ch.conn.WaitWritable()
	name, err := ch.queueName(m.Queue)
	if err != nil {
		return err
	}
	s, err := ch.getter(name, m.NoAck)
	if err != nil {
		return err
	}
	d, remaining, promised, ok := ch.fetch(s)
	defer ch.conn.Account().Promise(-promised)
	if !ok && d.Size > 0 { // the connection ends
		return nil
	}
	if !ok || d.Message == nil {
		if err := s.hub.GetError(); err != nil {
			return err
		}
		ch.send(&frame.BasicGetEmpty{})
		return nil
	}
	ch.conn.TraceDeliveries(s.hub, d)
	ch.mu.Lock()
	defer ch.mu.Unlock()
	ch.conn.Out.Append(func(dst []byte) []byte {
		key, p := ch.envelope(s, &d)
		dst = frame.AppendMethod(dst, ch.number, &frame.BasicGetOk{
			DeliveryTag: ch.nextTag(s, &d), Redelivered: d.Returned, Exchange: d.Message.Exchange, RoutingKey: key, MessageCount: uint32(remaining),
		})
		return ch.appendContent(dst, p, d.Message)
	})
	return nil
}

// smallGet is the size of a message that basic.get takes without asking the budget. An outbox that is not full has room for it.
const smallGet = 8 << 10

// fetch takes the next message of a getter. A large message stays in its queue until the connection has memory for it. The caller ends
// the promise of that memory. If the connection ends during the wait, the delivery has only the message's size.
func (ch *channel) fetch(s *consumer) (d queue.Delivery, remaining int, promised int64, ok bool) {
	account := ch.conn.Account()
	if expected := int64(s.lastSize) * 5 / 4; s.lastSize > smallGet && account.MayDeliver(expected) { // it spares a second request
		account.Promise(expected)
		promised = expected
	}
	for {
		d, remaining, ok = s.hub.GetWithin(uint32(max(promised, smallGet)))
		s.lastSize = d.Size
		if ok || d.Size == 0 {
			return d, remaining, promised, ok
		}
		account.Promise(-promised)
		promised = int64(d.Size)
		if !ch.conn.awaitPromise(promised) {
			return d, 0, 0, false
		}
	}
}

// getter returns the consumer by which the channel gets messages of a queue. It is kept for the next basic.get as long as the
// name means the same queue.
func (ch *channel) getter(name string, noAck bool) (*consumer, error) {
	if err := ch.conn.Access.Read(auth.OnQueue, name); err != nil {
		return nil, err
	}
	q, err := ch.conn.Host.Queues.Get(name, ch.conn.Origin)
	if err != nil {
		return nil, err
	}
	if s := ch.getters[name]; s != nil {
		if s.hub.Queue() == q && s.noAck == noAck && !s.hub.Revoked() && !s.isGone() {
			return s, nil
		}
		delete(ch.getters, name)
		ch.drop(s)
	}
	if len(ch.getters) >= ch.conn.Config.Limits.ConsumersPerChannel {
		for other, s := range ch.getters {
			delete(ch.getters, other)
			ch.drop(s)
			break
		}
	}
	if err := ch.takeMemory(consumerBytes, "a consumer"); err != nil {
		return nil, err
	}
	s := &consumer{channel: ch, noAck: noAck}
	s.hub, err = ch.conn.Host.Queues.Consume(ch.conn.Access, name, hub.ConsumerOptions{Sink: s, NoAck: noAck, Passive: true, Origin: ch.conn.Origin})
	if err != nil {
		return nil, err
	}
	ch.getters[name], s.buried = s, s.hub.Queue().IsSubQueue()
	return s, nil
}

func refusal(requeue bool) queue.Outcome {
	if requeue {
		return queue.Requeue
	}
	return queue.Reject
}

// take takes deliveries out of those that are unacknowledged. They are valid until the next call.
func (ch *channel) take(tag uint64, multiple bool) ([]settledRange, bool) {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	return ch.unacked.take(tag, multiple, ch.taken)
}

// settle ends deliveries; the next flush passes them to the hub, in ranges.
func (ch *channel) settle(tag uint64, multiple bool, o queue.Outcome) error {
	if ch.transaction != nil {
		return ch.settleLater(settlement{tag: tag, multiple: multiple, outcome: o})
	}
	taken, ok := ch.take(tag, multiple)
	if !ok {
		return errorf(frame.PreconditionFailed, "unknown delivery tag %d", tag)
	}
	for _, t := range taken {
		t.Consumer.addSettled(o, t.Range)
	}
	clear(taken)
	ch.taken = taken[:0]
	ch.touch()
	return nil
}

// addSettled collects a range for the next flush, joined to the one before where they touch.
func (s *consumer) addSettled(o queue.Outcome, r hub.Range) {
	if !s.settling {
		s.settling = true
		s.channel.settling = append(s.channel.settling, s)
	}
	s.settled[o] = unacked.AppendRange(s.settled[o], r)
}

func (ch *channel) flushSettled() {
	if len(ch.settling) == 0 {
		return
	}
	for _, s := range ch.settling {
		for o := range s.settled {
			if len(s.settled[o]) > 0 {
				s.hub.Settle(queue.Outcome(o), s.settled[o]...)
				s.settled[o] = capacity.Trim(s.settled[o][:0], keptRanges)
			}
		}
	}
	ch.settledAll()
}

// settledAll follows when the hub has the settlements.
func (ch *channel) settledAll() {
	for i, s := range ch.settling {
		ch.settling[i] = nil
		s.settling = false
		if _, leaving := ch.leaving[s]; leaving {
			ch.leaveIfSettled(s)
		}
	}
	ch.settling = ch.settling[:0]
	ch.resumeFull()
	ch.releaseFlow()
}

// releaseFlow returns the flow of settled deliveries to the one that the consumers share.
func (ch *channel) releaseFlow() {
	if ch.shared == nil {
		return
	}
	ch.mu.Lock()
	n := ch.unacked.returned
	ch.unacked.returned = 0
	ch.mu.Unlock()
	if ch.shared.Release(n) {
		ch.resumeAll()
	}
}

// resumeFull lets consumers continue that were paused because too much was unacknowledged.
func (ch *channel) resumeFull() {
	ch.mu.Lock()
	var list []*consumer
	if ch.unacked.set.Len() < ch.conn.Config.Limits.UnackedPerChannel {
		list, ch.full = ch.full, nil
	}
	ch.mu.Unlock()
	for _, s := range list {
		s.hub.Resume()
	}
}

// recover gives everything unacknowledged back to its queues. §1.8.3.15
func (ch *channel) recover(requeue bool) error {
	if !requeue {
		return errorf(frame.NotImplemented, "requeue=false")
	}
	if err := ch.settle(0, true, queue.Requeue); err != nil {
		return err
	}
	ch.conn.flush()
	return nil
}

// headerDeliveryCount tells how often a message was returned.
const headerDeliveryCount = "x-delivery-count"

// withHeaders returns properties with changed headers.
func withHeaders(p frame.Properties, change func(frame.Table) frame.Table) frame.Properties {
	var b frame.Basic
	if err := b.Decode(p); err != nil {
		panic("properties that were checked: " + err.Error())
	}
	b.Headers = change(b.Headers)
	return b.Append(nil)
}
