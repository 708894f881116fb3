package terminus

import (
	"context"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// In a cluster the leader of a dynamic node's queue counts its links. Each link that the policy counts has a suspended consumer there,
// its presence, which takes no message and ends with the link's process. Such a consumer keeps an auto-delete queue, and one that is
// discarded when it is empty. Every link has a DynamicNode of its own then, and the queue has the policy as an argument.

const policyArgument = "lifetime-policy"

// declaration returns that of the queue of a node in a cluster.
func declaration(policy frame.Descriptor) object.QueueSpec {
	return object.QueueSpec{AutoDelete: policy == frame.CodeDeleteOnNoLinks, Arguments: object.Arguments{policyArgument: int64(policy)}}
}

// findShared is FindNode in a cluster. No client can choose the name of a generated queue.
func findShared(host *hub.VirtualHost, name string) *DynamicNode {
	q := host.Queues.Lookup(name)
	if q == nil || !strings.HasPrefix(name, "amq.gen-") {
		return nil
	}
	policy, _, _ := q.Spec().Arguments.Int(policyArgument)
	switch p := frame.Descriptor(policy); p {
	case frame.CodeDeleteOnNoLinks, frame.CodeDeleteOnNoMessages, frame.CodeDeleteOnNoLinksOrMessages:
		return &DynamicNode{policy: p, queue: q, shared: true}
	}
	return nil
}

// createShared makes a link the first one of a new node, or deletes that.
func (n *DynamicNode) createShared(c Client) error {
	err := n.joinShared(true)
	if err != nil {
		c.Host.Queues.Delete(context.Background(), c.Access, n.Name(), c.Origin, false, false) //nolint:errcheck // the first error says why
	}
	return err
}

// joinShared is Join in a cluster. Every process with links asks for the discarding, and repeats that for the next leader.
func (n *DynamicNode) joinShared(creator bool) (err error) {
	if creator || n.policy != frame.CodeDeleteOnNoMessages {
		// An auto-delete queue is in use from its first consumer on that is not passive.
		n.presence, err = n.queue.Join(hub.ConsumerOptions{Sink: silence{}, Credited: true, Passive: !creator})
		if err != nil {
			return err
		}
		n.presence.Suspend()
	}
	if n.policy != frame.CodeDeleteOnNoLinks && !n.queue.DiscardWhenEmpty(true) {
		n.leaveShared()
		return n.errDeleted()
	}
	return nil
}

// leaveShared is Leave in a cluster.
func (n *DynamicNode) leaveShared() {
	if n.presence != nil {
		n.presence.Close()
		n.queue.AwaitRemoval()
	}
}

// silence is the sink of a presence.
type silence struct{}

func (silence) Deliver(*hub.Consumer, []queue.Delivery) bool { return false }
func (silence) Credit(*hub.Consumer, queue.Credit)           {}
func (silence) Cancelled(*hub.Consumer)                      {}
