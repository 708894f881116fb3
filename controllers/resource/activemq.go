package resource

import (
	"errors"
	"slices"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// The configuration of a broker with spec.activeMQ has no dialect, which would open listeners that spec.listeners leaves out. It names
// the listeners and the virtual hosts instead.

// stompOf returns spec.stomp, or the default that spec.activeMQ gives it.
func stompOf(s *v1.MessageBrokerSpec) *v1.STOMP {
	if s.STOMP == nil && s.ActiveMQ != nil {
		return &v1.STOMP{WebSocket: true}
	}
	return s.STOMP
}

// checkProtocols returns an error if spec.listeners leaves out all listeners of a protocol that has its own field. spec.activeMQ alone
// needs none of them, since its destinations are for AMQP 1.0 too.
func checkProtocols(b *v1.MessageBroker) error {
	lacks := func(features ...*feature) bool {
		return !slices.ContainsFunc(portsOf(b), func(p port) bool { return slices.Contains(features, p.needs) })
	}
	switch {
	case b.Spec.STOMP != nil && lacks(stomp, webSTOMP):
		return errors.New("stomp: needs stomp, stomps, stompws or stompwss among spec.listeners")
	case b.Spec.OpenWire != nil && lacks(openWire):
		return errors.New("openWire: needs openwire or openwires among spec.listeners")
	}
	return nil
}

// activeMQOf returns spec.activeMQ for the broker's configuration.
func activeMQOf(b *v1.MessageBroker) (c config.ActiveMQ) {
	a := b.Spec.ActiveMQ
	if a == nil {
		return c
	}
	c.VirtualHosts = slices.Sorted(slices.Values(a.VHosts)) // another order of the set restarts nothing
	if len(c.VirtualHosts) == 0 {
		c.VirtualHosts = []string{object.DefaultVirtualHost}
	}
	for _, t := range a.VirtualTopics {
		c.VirtualTopics = append(c.VirtualTopics, config.VirtualTopic(t))
	}
	return c
}
