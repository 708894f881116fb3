package hub

import (
	"context"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// ReplyTo is the pseudo-queue for a consumer's own reply queue, and the prefix of the names of those queues.
const ReplyTo = "amq.rabbitmq.reply-to"

// ConsumeReplies makes a queue for replies and its only consumer; the queue ends with the consumer. Its name, which
// cannot be guessed, is the permission to publish to it.
func (qs *Queues) ConsumeReplies(o client.ConsumerOptions) (*client.Consumer, error) {
	return qs.consumeReplies(o, func(d QueueDeclaration) (*Queue, error) { return qs.make(context.Background(), nil, d) })
}

// ConsumeLocalReplies is ConsumeReplies for replies that only this node publishes.
func (qs *Queues) ConsumeLocalReplies(o client.ConsumerOptions) (*client.Consumer, error) {
	return qs.consumeReplies(o, qs.makeUnannounced)
}

func (qs *Queues) consumeReplies(o client.ConsumerOptions, create func(QueueDeclaration) (*Queue, error)) (*client.Consumer, error) {
	d := QueueDeclaration{Name: ReplyTo + "." + randomName(), Spec: object.QueueSpec{AutoDelete: true}, Exclusive: true, Origin: o.Origin}
	if err := qs.host.admit(object.KindQueue, d.Name, nil); err != nil {
		return nil, err
	}
	q, err := create(d)
	if err != nil {
		return nil, err
	}
	return q.Join(o)
}

// HasReplyQueue reports whether there is a queue for replies of this name.
func (qs *Queues) HasReplyQueue(name string) bool {
	return isReplyQueue(name) && qs.Lookup(name) != nil
}

func isReplyQueue(name string) bool { return strings.HasPrefix(name, ReplyTo+".") }
