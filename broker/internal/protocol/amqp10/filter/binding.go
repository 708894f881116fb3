package filter

import (
	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/address"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/section"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// addBinding adds the binding of the source to its exchange, which is of a kind.
func (fs *Set) addBinding(kind string, v frame.Value) error {
	m, isMap := v.Map()
	key, isText := v.Bytes()
	switch {
	case fs.binding != nil:
		return fault.Link(frame.InvalidField, "there are several binding filters: a source has one")
	case kind == "headers" && !isMap:
		return fault.Link(frame.InvalidField, "a headers-binding filter must be a map")
	case kind != "headers" && !isText:
		return fault.Link(frame.InvalidField, "a %s-binding filter must be a string", kind)
	}
	fs.binding = &bindingFilter{kind: kind, key: string(key), arguments: section.Arguments(m)}
	return nil
}

// bindingFilter is a binding in the terms of AMQP 0-9-1.
type bindingFilter struct {
	kind      string // of the exchange
	key       string
	arguments object.Arguments
}

// Bind gives the node of a source the binding that its filter asks for.
func (fs *Set) Bind(r address.Resolver, n address.Node) (address.Node, error) {
	if fs == nil || fs.binding == nil || n.Kind != address.Exchange {
		return n, nil
	}
	b := fs.binding
	switch x, err := r.Host.Exchanges.Get(r.Access, n.Exchange); {
	case err != nil:
		return n, err
	case x.Type != b.kind:
		return n, fault.Link(frame.InvalidField, "a %s-binding filter is for exchanges of type %s, and %q is of type %s", b.kind, b.kind, n.Exchange, x.Type)
	}
	n.Key, n.HasKey, n.Arguments = b.key, true, b.arguments
	return n, nil
}
