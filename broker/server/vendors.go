package server

import (
	"context"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/metrics"
	"github.com/turnstone-mq/turnstone/broker/internal/compat"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/adafruitio"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/awsiot"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/emqx"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/mosquitto"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/rabbitmq"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/servicebus"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/watsoniot"
)

// vendors are the products that the broker stands in for. No other file of the server names a vendor.
var vendors = []compat.Vendor{
	adafruitio.Vendor,
	awsiot.Vendor,
	emqx.Vendor,
	mosquitto.Vendor,
	rabbitmq.Vendor,
	servicebus.Vendor,
	watsoniot.Vendor,
}

// vendorOf returns the vendor with a dialect of fleets; the zero Vendor for another name.
func vendorOf(dialect string) compat.Vendor {
	for _, v := range vendors {
		if v.Dialect == dialect && dialect != "" {
			return v
		}
	}
	return compat.Vendor{}
}

// describeBroker makes the view that vendors have of the broker.
func (s *Server) describeBroker(context.Context) error {
	s.broker = &compat.Broker{
		Config: s.options.Config, Version: s.options.Version, Logger: s.logger, Hub: s.hub, Fleets: s.fleets, Sockets: s.sockets,
		Metrics: metrics.New(s.options.Version, s.options.Commit), Actor: s.actor(viaConfiguration), PrintTo: s.options.PrintTo,
		Connections: s.frontEnds.live, Problems: s.problems, Draining: func() bool { return s.admin.Draining() },
		WhenAvailable: s.provisioner.importWhenAvailable, BeginImport: s.provisioner.beginImport,
		Bind: s.bindAll, SelfSign: s.selfSign, OnStop: s.onStop, WriteFile: writeFile,
		Node: func() client.Node {
			n := s.node()
			n.Memory = anonymousMemory()
			return n
		},
	}
	return nil
}

// importVendors brings the vendors' configured files into force.
func (s *Server) importVendors(ctx context.Context) error {
	for _, v := range vendors {
		if v.Import == nil {
			continue
		}
		if err := v.Import(ctx, s.broker); err != nil {
			return err
		}
	}
	return nil
}

// listenVendors opens the vendors' own listeners.
func (s *Server) listenVendors(ctx context.Context) error {
	for _, v := range vendors {
		if v.Listen == nil {
			continue
		}
		if err := v.Listen(ctx, s.broker); err != nil {
			return err
		}
	}
	return nil
}
