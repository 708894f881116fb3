package everything

import (
	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func init() { flows["link"] = link }

// link has a link to an exchange without a binding, in the broker or over a connection to it.
func link(f *flow) {
	source, target, exchange := f.queue("source", nil), f.queue("target", nil), f.exchange("exchange", "fanout", nil)
	spec := object.LinkSpec{User: serviceUser, RetrySeconds: 1, Source: object.LinkEnd{Queue: source}, Target: object.LinkEnd{Exchange: exchange}}
	switch choose(f, "local", "amqp091", "amqp10") {
	case "amqp091":
		spec.Target = f.remote(spec.Target)
	case "amqp10":
		spec.Target = f.remote(object.LinkEnd{Protocol: "amqp10", Address: "/exchanges/" + exchange})
	}
	f.apply(object.KindLink, f.own("link"), spec)
	f.enter(loading)
	f.publish(f.to(source))
	f.keeps(f.waitIn(source))
	f.enter(recovering)
	f.bind(exchange, "", target, nil)
	f.drain(target)
	f.counts(source, func(n admin.Fates) uint64 { return n.PassedOn })
}

// remote makes an end of a link connect to the broker's own nodes.
func (f *flow) remote(end object.LinkEnd) object.LinkEnd {
	end.Username, end.Password = application.user, application.password
	for _, n := range f.cluster.Nodes {
		end.URLs = append(end.URLs, "amqp://"+n.Address("amqp"))
	}
	return end
}
