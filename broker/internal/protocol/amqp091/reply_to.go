package amqp091

import (
	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
)

// replyTo is the queue name by which a client asks for direct replies: it consumes from it, publishes requests with it in
// reply_to, and the broker replaces it by the name of the channel's queue for replies. The receiver of the request
// publishes the reply to that. An extension of RabbitMQ, "direct reply-to".
const replyTo = hub.ReplyTo

// consumeReplies makes the channel's queue for replies with its consumer.
func (ch *channel) consumeReplies(s *consumer, o hub.ConsumerOptions) (err error) {
	switch {
	case !o.NoAck:
		return errorf(frame.PreconditionFailed, "reply consumer cannot acknowledge")
	case ch.replies != nil && ch.consumers[ch.replies.tag] == ch.replies:
		return errorf(frame.PreconditionFailed, "reply consumer already set")
	}
	if s.hub, err = ch.conn.Host.Queues.ConsumeReplies(o); err == nil {
		ch.replies = s
	}
	return err
}

// withReplyQueue returns the properties of a request with the queue in reply_to.
func (in *incoming) withReplyQueue(p frame.Properties) (frame.Properties, error) {
	if in.channel.replies == nil || in.channel.consumers[in.channel.replies.tag] != in.channel.replies {
		return nil, errorf(frame.PreconditionFailed, "fast reply consumer does not exist")
	}
	var b frame.Basic
	if err := b.Decode(p); err != nil {
		return nil, err
	}
	b.ReplyTo = []byte(in.channel.replies.hub.Queue().Name())
	return b.Append(nil), nil
}

// declareReplies responds to the declaration of a queue for replies, by which a client checks whether it exists.
func (ch *channel) declareReplies(m *frame.QueueDeclare) error {
	if m.Queue != replyTo && !ch.conn.Host.Queues.HasReplyQueue(m.Queue) {
		return errorf(frame.NotFound, "no queue '%s' in vhost '%s'", m.Queue, ch.conn.Host.Name())
	}
	ch.reply(m.NoWait, &frame.QueueDeclareOk{Queue: m.Queue, ConsumerCount: 1})
	return nil
}
