package router

import "github.com/turnstone-mq/turnstone/broker/object"

// federation is the index of an exchange of type object.ExchangeFederation.
type federation[T comparable] struct {
	fanout[T]
	maxHops        int64
	cluster, vhost string // of the downstream broker
}

func newFederation[T comparable](a object.Arguments) *federation[T] {
	f := new(federation[T])
	f.maxHops, _, _ = a.Int(object.FederationMaxHops)
	f.cluster, _, _ = a.Text(object.FederationDownstream)
	f.vhost, _, _ = a.Text(object.FederationDownstreamVHost)
	return f
}

func (f *federation[T]) match(m *Message, visit func(*binding[T])) {
	if m.Attributes != nil {
		header, _ := m.Attributes.Header(object.ReceivedFrom)
		if left, ok := header.([]any); ok && (int64(len(left)) >= f.maxHops || object.HasVisited(left, f.cluster, f.vhost)) {
			return
		}
	}
	f.fanout.match(m, visit)
}
