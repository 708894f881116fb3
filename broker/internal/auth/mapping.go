package auth

import (
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// followMapping lets topic permissions see the routing keys that their virtual host gives topics; mu is held.
func (a *Authority) followMapping(o *object.Object) {
	switch o.Kind {
	case object.KindPermission:
		if p := a.permissions[permissionKey{o.VirtualHost, o.Name}]; p != nil {
			p.keepDots(a.keepsDots[o.VirtualHost])
		}
	case object.KindVirtualHost:
		keeps := decode[object.VirtualHostSpec](o).TopicMapping == object.MappingRabbitMQ
		if keeps == a.keepsDots[o.Name] {
			return
		}
		if a.keepsDots == nil {
			a.keepsDots = make(map[string]bool)
		}
		set(a.keepsDots, o.Name, true, keeps)
		for k, p := range a.permissions {
			if k.host == o.Name {
				p.keepDots(keeps)
			}
		}
	}
}

func (p *permission) keepDots(keeps bool) {
	for _, k := range p.keys {
		k.write.keepsDots.Store(keeps)
		k.read.keepsDots.Store(keeps)
	}
}

// mapped returns a key that topic.SwapDots made of a topic as the virtual host has it.
func (e *keyExpression) mapped(key string) string {
	if e.keepsDots.Load() {
		return topic.KeepDots.Key(topic.SwapDots.Topic(key))
	}
	return key
}
