package server

import (
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/rabbitapi"
)

// rabbitAPI returns RabbitMQ's management API of this broker.
func (s *Server) rabbitAPI() *rabbitapi.API {
	return rabbitapi.New(rabbitapi.Options{
		Management: s.management, Logger: s.logger, Version: s.options.Version, Node: s.amqp10.Node(), Members: s.hub.MemberNodes, FullNodes: s.hub.FullNodes,
		Draining:              func() bool { return s.admin.Draining() },
		ConsumerTimeoutMillis: func() int64 { return s.hub.Limits().ConsumerTimeoutMillis },
		CertificateExpiries:   s.certificates.expiries,
	})
}

// expiries returns when the certificates in force expire.
func (c *certificates) expiries() (all []time.Time) {
	if current := c.current.Load(); current != nil && current.Certificates[0].Leaf != nil {
		all = append(all, current.Certificates[0].Leaf.NotAfter)
	}
	for _, other := range c.others {
		all = append(all, other.expiries()...)
	}
	return all
}
