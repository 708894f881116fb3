package address

import (
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/destination"
)

// In a virtual host with ActiveMQ's conventions, a plain address may be a composite destination or have wildcards. A link consumes from
// one queue, so only a source of topics can have parts and wildcards.

// parse reads an address.
func (r Resolver) parse(address string, capabilities []string) (Node, error) {
	if !r.Host.Conventions().ActiveMQ || strings.HasPrefix(address, "/") || !strings.Contains(address, ",") {
		return parseAddress(address, capabilities, r.topicExchange())
	}
	usual := destination.Queue
	if hasAny(capabilities, topicCapabilities) {
		usual = destination.Topic
	}
	parts, err := r.Split(address, usual, func(part string, usual destination.Kind) (destination.Destination, error) {
		return destination.Qualified(part, usual), nil
	})
	if err != nil {
		return Node{}, err
	}
	all := make([]Node, len(parts))
	for i, d := range parts {
		if all[i] = (Node{Kind: Queue, Queue: d.Queue(), create: !d.IsTemporary()}); !d.IsQueue() {
			all[i] = Node{Kind: Exchange, HasKey: true}
			all[i].Exchange, all[i].Key = r.Route(d)
		}
		if i > 0 {
			all[i-1].Next = &all[i]
		}
	}
	return all[0], nil
}

// parts returns the node and the further parts of its destination.
func (n *Node) parts() (all []Node) {
	for ; n != nil; n = n.Next {
		all = append(all, *n)
	}
	return all
}

func (r Resolver) isPattern(n Node) bool {
	return n.Kind == Queue && n.create && r.IsPattern(destination.Destination{Kind: destination.Queue, Name: n.Queue})
}

// ResolveSource is Resolve for the source of a link.
func (r Resolver) ResolveSource(address string, capabilities []string) (Node, error) {
	n, err := r.Resolve(address, capabilities)
	switch {
	case err != nil || !r.Host.Conventions().ActiveMQ:
		return n, err
	case r.isPattern(n), n.Next != nil && slices.ContainsFunc(n.parts(), func(part Node) bool { return part.Kind == Queue }):
		return n, fault.Link(frame.NotImplemented, "a link consumes from one queue, and %q names several: attach a link to each, or use OpenWire or STOMP", address)
	case n.Exchange == r.topicExchange():
		n.Key = r.BindingKey(n.Key)
	}
	for part := n.Next; part != nil; part = part.Next {
		part.Key = r.BindingKey(part.Key)
	}
	return n, nil
}

// PrepareTarget creates the queues that the first message to a destination of ActiveMQ needs.
func (r Resolver) PrepareTarget(n Node) error {
	if !r.Host.Conventions().ActiveMQ {
		return nil
	}
	for _, part := range n.parts() {
		if r.isPattern(part) {
			return fault.Link(frame.InvalidField, "cannot send to %q: wildcards are for consumers", part.Queue)
		}
		if part.Kind != Queue || !part.create || r.Host.Queues.Lookup(part.Queue) != nil {
			continue
		}
		if err := r.Host.Queues.MaySendTo(r.Access, part.Queue); err != nil {
			return err
		}
		if err := r.EnsureQueue(part); err != nil {
			return err
		}
	}
	return nil
}
