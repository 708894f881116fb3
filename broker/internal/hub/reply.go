package hub

import (
	"context"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// ReplyTo is the pseudo-queue for a consumer's own reply queue, and the prefix of the names of those queues.
const ReplyTo = catalog.ReplyTo

// ConsumeReplies makes a queue for replies and its only consumer; the queue ends with the consumer. Its name, which
// cannot be guessed, is the permission to publish to it.
func (v *VirtualHost) ConsumeReplies(o client.ConsumerOptions) (*client.Consumer, error) {
	if v.hub.keeper == nil {
		return v.ConsumeLocalReplies(o)
	}
	d := replyQueue(o.Origin)
	if err := v.admit(object.KindQueue, d.Name, nil); err != nil {
		return nil, err
	}
	q, err := v.makeSharedQueue(context.Background(), d)
	if err != nil {
		return nil, err
	}
	return q.Join(o)
}

func replyQueue(origin uint64) QueueDeclaration {
	return QueueDeclaration{Name: ReplyTo + "." + randomName(), Spec: object.QueueSpec{AutoDelete: true}, Exclusive: true, Origin: origin}
}

// ConsumeLocalReplies is ConsumeReplies for replies that only this node publishes.
func (v *VirtualHost) ConsumeLocalReplies(o client.ConsumerOptions) (*client.Consumer, error) {
	d := replyQueue(o.Origin)
	if err := v.admit(object.KindQueue, d.Name, nil); err != nil {
		return nil, err
	}
	seen := v.policyChanges.Load()
	q := v.newQueue(d.Name, d.Spec, shard.Identity{Exclusive: d.Origin})
	v.mu.Lock()
	v.addLocked(q)
	v.mu.Unlock()
	v.catchUpPolicies(q, seen)
	v.router.AddQueue(q.Name(), q)
	q.Unwrap().Removal().BeginExpiry()
	return q.Join(o)
}

// HasReplyQueue reports whether there is a queue for replies of this name.
func (v *VirtualHost) HasReplyQueue(name string) bool {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return isReplyQueue(name) && v.queues[name] != nil
}

func isReplyQueue(name string) bool { return strings.HasPrefix(name, ReplyTo+".") }
