package amqp091

import (
	"context"
	"errors"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
)

// channel is one channel of a connection.
type channel struct {
	conn   *connection
	number uint16
	view   channelView

	// Owned by the reader.
	in incoming
	// transaction has the settlements that wait for tx.commit; nil before tx.select.
	transaction *transaction
	lastQueue   string      // declared last: an empty queue name means this one
	shared      *queue.Flow // of all consumers; nil before it is needed
	consumers   map[string]*consumer
	getters     map[string]*consumer // of basic.get, by queue
	leaving     map[*consumer]struct{}
	replies     *consumer      // of direct replies; the last one that was
	generated   int            // consumer tags that were made up
	settling    []*consumer    // with deliveries settled since the last flush
	taken       []settledRange // scratch of settle
	counted     int64          // bytes in the connection's account, beside channelBytes and the content
	touched     bool           // in conn.touched
	ending      bool           // channel.close was sent: everything but its answer is ignored

	// Shared with the hub's callbacks.
	mu      sync.Mutex
	unacked deliveryTags // guarded by mu
	full    []*consumer  // guarded by mu; paused because too much is unacknowledged
	gone    []*consumer  // guarded by mu; whose queues were deleted since the last dropGone
	scratch []byte       // guarded by mu
	closed  bool         // guarded by mu; nothing is sent any more
}

func newChannel(c *connection, number uint16) *channel {
	ch := &channel{
		conn:      c,
		number:    number,
		consumers: make(map[string]*consumer),
		getters:   make(map[string]*consumer),
		leaving:   make(map[*consumer]struct{}),
	}
	ch.in.conn, ch.in.channel = c, ch
	ch.in.publisher = c.Host.NewPublisher(hub.PublisherOptions{
		Access: c.Access, Origin: c.Origin, Encoding: message.AMQP091, Peer: c, Confirmed: ch.in.confirm, Ended: c.End.Done(),
		RateLimiter: c.rateLimiter, Blockage: &c.Blockage, Account: c.Account(), HasConsumers: c.HasConsumers,
	})
	return ch
}

// handle handles one frame of the channel.
func (ch *channel) handle(f frame.Frame) error {
	switch {
	case ch.ending:
		return ch.handleEnding(f)
	case f.Type == frame.TypeHeader:
		return ch.in.contentHeader(f.Payload)
	case f.Type == frame.TypeBody:
		return ch.in.contentBody(f.Payload)
	case ch.in.content.awaited():
		return errorf(frame.UnexpectedFrame, "expected content %s, got a %s frame instead", ch.in.content.next(), f.Type)
	}
	id, args, err := frame.CutID(f.Payload)
	if err != nil {
		return err
	}
	switch id { // without the allocation that decode needs
	case frame.BasicPublishID:
		return ch.in.handleBasicPublish(f)
	case frame.BasicAckID:
		var m frame.BasicAck
		if err := m.Decode(args); err != nil {
			return err
		}
		return ch.settle(m.DeliveryTag, m.Multiple, queue.Accept)
	}
	m, err := decode(id, args)
	if err != nil {
		return err
	}
	return ch.handleMethod(m)
}

// handleMethod handles methods that are not batched; the batches collected before are flushed first, so that they take
// effect.
func (ch *channel) handleMethod(m frame.Method) error {
	switch m := m.(type) {
	case *frame.BasicNack:
		return ch.settle(m.DeliveryTag, m.Multiple, refusal(m.Requeue))
	case *frame.BasicReject:
		return ch.settle(m.DeliveryTag, false, refusal(m.Requeue))
	}
	ch.conn.flush()
	defer ch.conn.In.Yield()
	// The hub ends its calls when it closes; a durable catalogue needs milliseconds for a change.
	ctx := context.Background()
	switch m := m.(type) {
	case *frame.ChannelOpen:
		return errorf(frame.ChannelError, "second 'channel.open' seen")
	case *frame.ChannelClose:
		ch.end(&frame.ChannelCloseOk{})
		ch.remove()
	case *frame.ChannelFlow:
		ch.flow(m)
	case *frame.ChannelFlowOk, *frame.BasicCancelOk: // no caller waits for them
	case *frame.AccessRequest:
		ch.send(&frame.AccessRequestOk{Ticket: 1}) // 0-9-1 has no tickets any more; RabbitMQ answers so too
	case *frame.ExchangeDeclare:
		return ch.answer(ch.declareExchange(ctx, m), m.NoWait, &frame.ExchangeDeclareOk{})
	case *frame.ExchangeDelete:
		return ch.answer(ch.deleteExchange(ctx, m), m.NoWait, &frame.ExchangeDeleteOk{})
	case *frame.ExchangeBind:
		b := hub.Binding{Source: m.Source, Destination: m.Destination, ToExchange: true, Key: m.RoutingKey}
		return ch.answer(ch.bind(ch.conn.Host.Exchanges.Bind, b, m.Arguments), m.NoWait, &frame.ExchangeBindOk{})
	case *frame.ExchangeUnbind:
		b := hub.Binding{Source: m.Source, Destination: m.Destination, ToExchange: true, Key: m.RoutingKey}
		return ch.answer(ch.bind(ch.conn.Host.Exchanges.Unbind, b, m.Arguments), m.NoWait, &frame.ExchangeUnbindOk{})
	case *frame.QueueDeclare:
		return ch.declareQueue(ctx, m)
	case *frame.QueueDelete:
		return ch.deleteQueue(ctx, m)
	case *frame.QueuePurge:
		return ch.purge(m)
	case *frame.QueueBind:
		b := hub.Binding{Source: m.Exchange, Destination: m.Queue, Key: m.RoutingKey}
		return ch.answer(ch.bind(ch.conn.Host.Exchanges.Bind, b, m.Arguments), m.NoWait, &frame.QueueBindOk{})
	case *frame.QueueUnbind:
		b := hub.Binding{Source: m.Exchange, Destination: m.Queue, Key: m.RoutingKey}
		return ch.answer(ch.bind(ch.conn.Host.Exchanges.Unbind, b, m.Arguments), awaited, &frame.QueueUnbindOk{})
	case *frame.BasicQos:
		return ch.answer(ch.qos(m), awaited, &frame.BasicQosOk{})
	case *frame.BasicConsume:
		return ch.consume(m)
	case *frame.BasicCancel:
		ch.cancel(m)
	case *frame.BasicGet:
		return ch.get(m)
	case *frame.BasicRecover:
		return ch.answer(ch.recover(m.Requeue), awaited, &frame.BasicRecoverOk{})
	case *frame.BasicRecoverAsync:
		return ch.recover(m.Requeue)
	case *frame.ConfirmSelect:
		return ch.answer(ch.selectConfirm(), m.NoWait, &frame.ConfirmSelectOk{})
	case *frame.TxSelect:
		return ch.answer(ch.selectTx(), awaited, &frame.TxSelectOk{})
	case *frame.TxCommit:
		return ch.answer(ch.commitTx(), awaited, &frame.TxCommitOk{})
	case *frame.TxRollback:
		return ch.answer(ch.rollbackTx(), awaited, &frame.TxRollbackOk{})
	default:
		return errorf(frame.CommandInvalid, "%v on channel %d", m.ID(), ch.number)
	}
	return nil
}

func (ch *channel) selectConfirm() error {
	if ch.transaction != nil {
		return errorf(frame.PreconditionFailed, "cannot switch from tx to confirm mode")
	}
	ch.in.confirming = true
	ch.view.confirming.Store(true)
	return nil
}

// flow stops the deliveries to all consumers of the channel, or lets them continue. basic.get is not concerned. §1.5.2.3
func (ch *channel) flow(m *frame.ChannelFlow) {
	if !m.Active {
		ch.share().Stop()
		for _, s := range ch.consumers {
			s.hub.SetFlow(ch.shared) // returns when nothing more is on its way
		}
	} else if ch.shared != nil {
		ch.shared.Start()
		ch.resumeAll()
	}
	ch.send(&frame.ChannelFlowOk{Active: m.Active})
}

// share returns the flow that the channel's consumers share.
func (ch *channel) share() *queue.Flow {
	if ch.shared == nil {
		ch.shared = &queue.Flow{}
		ch.mu.Lock()
		ch.unacked.returned = 0
		ch.mu.Unlock()
		for _, s := range ch.consumers {
			s.hub.SetFlow(ch.shared)
		}
		for s := range ch.leaving {
			s.hub.SetFlow(ch.shared)
		}
	}
	return ch.shared
}

func (ch *channel) resumeAll() {
	for _, s := range ch.consumers {
		s.hub.Resume()
	}
}

func (ch *channel) send(m frame.Method) { ch.conn.send(ch.number, m) }

// reply sends the answer to a synchronous method unless the client does not wait for it.
func (ch *channel) reply(noWait bool, m frame.Method) {
	if !noWait {
		ch.send(m)
	}
}

// awaited stands for the no-wait bit of a method that has none.
const awaited = false

// answer replies to a method unless it has failed, and returns its error.
func (ch *channel) answer(err error, noWait bool, m frame.Method) error {
	ch.reply(noWait || err != nil, m)
	return err
}

// touch notes that the channel has something to flush.
func (ch *channel) touch() {
	if !ch.touched {
		ch.touched = true
		ch.conn.touched = append(ch.conn.touched, ch)
	}
}

// flush submits settled deliveries and published messages to the hub.
func (ch *channel) flush() {
	ch.touched, ch.in.batching = false, false
	ch.in.forgetMessage()
	ch.flushSettled()
	if ch.transaction == nil {
		ch.in.publisher.Submit()
	} else if err := ch.in.publisher.Hold(); err != nil { // the messages wait for the commit
		ch.transaction.failed = err
	}
}

// fail closes the channel for a reason. §1.5.2.5
func (ch *channel) fail(e *Error) {
	ch.conn.flush()
	ch.ending = true
	ch.end(&frame.ChannelClose{ReplyCode: uint16(e.Code), ReplyText: e.replyText(), ClassID: e.Method.Class(), MethodID: e.Method.Method()})
}

// handleEnding ignores everything but the end of a channel that the broker closed.
func (ch *channel) handleEnding(f frame.Frame) error {
	switch methodOf(f) {
	case frame.ChannelCloseID:
		ch.send(&frame.ChannelCloseOk{})
		ch.remove()
	case frame.ChannelCloseOkID:
		ch.remove()
	}
	return nil
}

func (ch *channel) remove() {
	ch.conn.channelsMu.Lock()
	delete(ch.conn.channels, ch.number)
	ch.conn.channelsMu.Unlock()
	ch.conn.current = nil
	ch.conn.Account().Add(-channelBytes)
	ch.conn.Channels.Add(-1)
	if ch.in.sends {
		ch.conn.Publishers.Add(-1)
	}
	ch.conn.endpoint.Hub.Stats().Churn.ChannelsClosed.Add(1)
}

// end ends the consumers, so that their deliveries are back in the queues before the client gets last, if there is one.
// Nothing of the channel is sent after last. It may be called twice.
func (ch *channel) end(last frame.Method) {
	ch.mu.Lock()
	again := ch.closed
	ch.closed = true
	ch.mu.Unlock()
	if again {
		return
	}
	ch.in.endContent()
	ch.in.forgetMessage()
	ch.in.publisher.Close()
	ch.conn.Account().Add(-ch.counted)
	unacked := queue.Requeue
	if ch.conn.peeks || errors.Is(ch.conn.End.Cause(), endpoint.ErrShutdown) { // that is not the messages' fault
		unacked = queue.Release
	}
	for _, s := range ch.consumers {
		s.closeWith(unacked)
	}
	for _, s := range ch.getters {
		s.closeWith(unacked)
	}
	for s := range ch.leaving {
		s.closeWith(unacked)
	}
	if last != nil {
		for _, s := range ch.consumers {
			s.hub.Queue().AwaitRemoval()
		}
		ch.send(last)
	}
	clear(ch.consumers)
	clear(ch.getters)
	clear(ch.leaving)
}
