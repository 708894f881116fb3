package amqp10

import (
	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/address"
)

// createDynamic creates a dynamic node for a link, and returns its properties, with the policy that is in force. 3 §3.5.9
func (l *link) createDynamic(asked frame.Map) (name string, properties frame.Map, err error) {
	policy, err := asked.Lifetime()
	if err != nil {
		return "", nil, err
	}
	switch policy {
	case 0, frame.CodeDeleteOnClose: // 3 §3.5.10
		policy = frame.CodeDeleteOnClose
		name, err = l.session.conn.nodes().CreateExclusive()
		l.owned = name
	default: // 3 §3.5.11, 3 §3.5.12, 3 §3.5.13
		l.creator = true
		c := l.session.conn
		l.joined, err = c.endpoint.termini.CreateNode(c.client(), policy)
		if err == nil {
			name = l.joined.Name()
		}
	}
	return name, frame.Map(nil).WithLifetime(policy), err
}

// joinNode finds or creates the queue of a node, and attaches the link to it if it is a dynamic node.
func (l *link) joinNode(node address.Node) error {
	c, queue := l.session.conn, node.Queue
	if err := c.nodes().EnsureQueue(node); err != nil {
		return err
	}
	n := c.endpoint.termini.FindNode(c.Host, queue)
	switch {
	case n == nil: // none, or one that has gone since the queue was found
		if _, err := c.Host.Queues.Get(queue, c.Origin); errcode.CodeOf(err) == errcode.NotFound {
			return err
		}
		return nil
	case l.joined != nil: // it was made for the link
		return nil
	}
	if err := n.Join(); err != nil {
		return err
	}
	l.joined = n
	return nil
}

// leaveNode leaves the node that the link has joined, unless its terminus has taken it over.
func (l *link) leaveNode() {
	if l.joined != nil {
		l.joined.Leave(l.creator)
		l.joined = nil
	}
}

// transferNode passes the link's dynamic node to its terminus.
func (l *link) transferNode() {
	l.terminus.SetNode(l.joined, l.creator)
	l.joined = nil
}
