package terminus

import (
	"context"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
)

// A dynamic node is a queue that the broker creates and names for a link. With delete-on-close it is the connection's own,
// and is deleted with the link's terminus. With another lifetime policy it may outlive that: links of any connection that
// may use the queue attach to it, and it is deleted when the last of them ends, when its last message is gone, or when both
// are.
//
// A link exists as long as its terminus, also when that is suspended. Consumers and publishers of other protocols are no links.
// A node is in memory alone: it and its messages end with the broker's process. For clusters see presence.go. 3 §3.5.9

// DynamicNode is a dynamic node that may outlive the link for which it was made.
type DynamicNode struct {
	policy frame.Descriptor
	queue  *hub.Queue // set with Registry.mu held before the node is among them
	gone   bool       // guarded by Registry.mu; the queue is

	shared   bool          // it is in a cluster, and stands for one link
	presence *hub.Consumer // of that link; nil for none

	mu      sync.Mutex // held while the queue's deletion policy is updated from the fields below, so that updates arrive in order
	links   int        // guarded by mu; termini and links that are attached to it
	creator bool       // guarded by mu; the link for which it was made exists
}

// nodeKey is the name of a queue in a virtual host.
type nodeKey struct {
	host  *hub.VirtualHost
	queue string
}

// CreateNode creates a node that has one link: the one for which it is created.
func (r *Registry[C, L]) CreateNode(c Client, policy frame.Descriptor) (*DynamicNode, error) {
	r.mu.Lock()
	err := r.checkQuotaLocked(c)
	if err == nil {
		r.addLocked(c.Host.Name(), c.Access.User(), 1)
	}
	r.mu.Unlock()
	if err != nil {
		return nil, err
	}
	n := &DynamicNode{policy: policy, links: 1, creator: true, shared: c.Host.HasClaims()}
	if err := r.declareNode(c, n); err != nil {
		return nil, err
	}
	if n.shared {
		if err := n.createShared(c); err != nil {
			return nil, err
		}
	}
	return n, nil
}

// declareNode makes the queue of a node that is counted for the quota.
func (r *Registry[C, L]) declareNode(c Client, n *DynamicNode) error {
	user := c.Access.User()
	d := hub.QueueDeclaration{Origin: c.Origin, Gone: func() { r.removeNode(n, c.Host, user) }}
	if n.shared {
		d.Spec = declaration(n.policy)
	}
	q, err := c.Host.Queues.Declare(context.Background(), c.Access, d)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case err != nil:
		r.addLocked(c.Host.Name(), user, -1)
		return err
	case n.gone:
		return fault.Link(frame.ResourceDeleted, "the dynamic node %q was deleted as soon as it was made", q.Name())
	}
	if n.queue = q; !n.shared {
		r.nodes[nodeKey{c.Host, q.Name()}] = n
	}
	return nil
}

// removeNode forgets a node whose queue is gone.
func (r *Registry[C, L]) removeNode(n *DynamicNode, host *hub.VirtualHost, user string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.addLocked(host.Name(), user, -1)
	if n.gone = true; n.queue != nil {
		delete(r.nodes, nodeKey{host, n.queue.Name()})
	}
}

// SetNode replaces the node of the terminus with n, which counts the terminus as a link already; made reports whether n
// was made for it.
func (t *Terminus[C, L]) SetNode(n *DynamicNode, made bool) {
	old, wasMade := t.node, t.creator
	if old != nil && n != nil && old.queue == n.queue { // it stays the link that it was
		n.Leave(false)
		return
	}
	if t.node, t.creator = n, made; old != nil {
		old.Leave(wasMade)
	}
}

// Join counts one more link; it fails if the node is gone.
func (n *DynamicNode) Join() error {
	if n.shared {
		return n.joinShared(false)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.links++
	if n.queue.DiscardWhenEmpty(n.deletesWhenEmpty()) {
		return nil
	}
	n.links--
	return n.errDeleted()
}

func (n *DynamicNode) errDeleted() error {
	return fault.Link(frame.NotFound, "the dynamic node %q was just deleted by its lifetime-policy", n.Name())
}

// Leave counts one link less, which may be the one for which the node was made.
func (n *DynamicNode) Leave(made bool) {
	if n.shared {
		n.leaveShared()
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.links--
	n.creator = n.creator && !made
	if n.policy == frame.CodeDeleteOnNoLinks && n.links == 0 { // 3 §3.5.11
		n.queue.Discard()
		return
	}
	n.queue.DiscardWhenEmpty(n.deletesWhenEmpty())
}

// deletesWhenEmpty reports whether the node is deleted with its last message; mu is held.
func (n *DynamicNode) deletesWhenEmpty() bool {
	switch n.policy {
	case frame.CodeDeleteOnNoMessages: // 3 §3.5.12
		return !n.creator
	case frame.CodeDeleteOnNoLinksOrMessages: // 3 §3.5.13
		return n.links == 0
	}
	return false
}

// Name returns that of the node's queue.
func (n *DynamicNode) Name() string { return n.queue.Name() }

// FindNode returns the dynamic node of a queue; nil if the queue is none.
func (r *Registry[C, L]) FindNode(host *hub.VirtualHost, queue string) *DynamicNode {
	if host.HasClaims() {
		if n := findShared(host, queue); n != nil {
			return n
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.nodes[nodeKey{host, queue}]
}

// HasNode reports whether the terminus is a link of a DynamicNode.
func (t *Terminus[C, L]) HasNode() bool { return t.node != nil }
