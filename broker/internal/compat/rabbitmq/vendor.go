package rabbitmq

import (
	"github.com/turnstone-mq/turnstone/broker/internal/admin/httpapi"
	"github.com/turnstone-mq/turnstone/broker/internal/compat"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/rabbitmq/exporter"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/rabbitmq/rabbitapi"
)

// Vendor is the row of RabbitMQ in the server's table. Every broker serves RabbitMQ's management API, and metrics under RabbitMQ's names.
var Vendor = compat.Vendor{ExtendAdmin: extendAdmin}

func extendAdmin(b *compat.Broker, o *httpapi.Options) {
	node := b.Hub.Node()
	o.API = rabbitapi.New(rabbitapi.Options{
		Management: b.Management, Version: b.Version, Node: node.NodeName(), Members: node.MemberNodes, FullNodes: node.FullNodes,
		Draining:              b.Draining,
		ConsumerTimeoutMillis: func() int64 { return b.Hub.Limits().ConsumerTimeoutMillis },
		CertificateExpiries:   b.Sockets.Certificates.Expiries,
	})
	e := exporter.New(exporter.Options{
		Hub: b.Hub, Version: b.Version, Name: node.NodeName(), Counters: b.Management.Counters, QueueTotals: b.QueueTotals,
		Connections: b.Connections, Node: b.Node,
	})
	b.Metrics.Collector(e)
	o.ObjectMetrics, o.DetailedMetrics = e.PerObject(), e.Detailed()
}
