package server

import (
	"context"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/deviceapi"
	"github.com/turnstone-mq/turnstone/broker/internal/compat"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/listener"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet"
)

// openFleets makes the registries of devices, with the dialects of the configured fleets. Definitions may declare objects in them.
func (s *Server) openFleets(context.Context) error {
	s.fleets = fleet.New(s.hub, s.logger, newDialect)
	return nil
}

// startFleets starts the work of the fleets, such as their jobs.
func (s *Server) startFleets(ctx context.Context) error {
	s.deviceAPI = &deviceapi.Handler{Fleets: s.fleets, Logger: s.logger, Audit: s.audit.Load()}
	s.runBeforeHubStops(ctx, s.fleets.Run)
	for _, f := range s.options.Config.AllFleets() {
		if _, err := s.hub.VirtualHost(f.VirtualHost); err != nil {
			s.logger.Warn("the devices of a fleet are refused until its virtual host is created", "vhost", f.VirtualHost)
		}
	}
	return nil
}

func newDialect(fleets *fleet.Service, f config.Fleet) fleet.Dialect {
	if v := vendorOf(f.Dialect); v.NewDialect != nil {
		return v.NewDialect(fleets, f)
	}
	return &deviceapi.Native{Fleets: fleets, VirtualHost: f.VirtualHost}
}

// listenFleets opens the iot and iots listeners.
func (s *Server) listenFleets(ctx context.Context) error {
	all, err := s.bindAll(ctx, config.IsFleetListener)
	if err != nil || len(all.Names) == 0 && !vendorOf(s.options.Config.Dialect).UsesOrdinaryListeners {
		return err
	}
	o := listener.Fleet{API: s.deviceAPI}
	if s.options.Config.HasCertificateFor(config.FleetScheme) || s.options.Config.HasCertificateFor(config.SecureFleetScheme) {
		o.Certificates = s.sockets.Certificates
	}
	if s.options.Config.IsFleetTrial() {
		if err := s.beginFleetTrial(ctx, all.Addresses, &o); err != nil {
			return all.Abandon(err)
		}
	}
	for i, l := range all.Listeners {
		s.onStop(s.sockets.ServeFleet(ctx, all.Names[i], l, o))
	}
	return nil
}

// beginFleetTrial creates what a first device needs, and gives the listeners a certificate unless they have one.
func (s *Server) beginFleetTrial(ctx context.Context, addresses []netip.AddrPort, o *listener.Fleet) (err error) {
	fleets, vendor := s.options.Config.AllFleets(), vendorOf(s.options.Config.Dialect)
	t := &compat.Trial{Broker: s.broker, Addresses: addresses, Listeners: s.bound}
	t.Fleet = fleets[slices.IndexFunc(fleets, func(f config.Fleet) bool { return f.Dialect == vendor.Dialect })]
	if t.Dir, err = filepath.Abs(s.options.Config.DataDir); err == nil && o.Certificates == nil && len(addresses) > 0 {
		var names []string
		for _, f := range fleets {
			names = append(append(names, f.HostNames...), f.Endpoint)
		}
		if vendor.HostNames != nil {
			names = append(names, vendor.HostNames(t.Fleet)...)
		}
		if err = ensureIssued(t.Dir, addresses, names); err == nil {
			t.Authority = filepath.Join(t.Dir, authorityFile)
			o.Certificates, err = s.sockets.Certificates.Showing(filepath.Join(t.Dir, issuedFile), filepath.Join(t.Dir, issuedKeyFile))
		}
	}
	if err != nil {
		return fmt.Errorf("generate a certificate for the listeners of devices: %w", err)
	}
	return t.Run(ctx, vendor)
}

func (s *Server) documentCount() (n int) {
	for _, v := range s.hub.VirtualHosts() {
		n += v.Documents().Len()
	}
	return n
}

func (m *monitor) exposeFleets() {
	totals := m.hub.DocumentTotals()
	m.Gauge("turnstone_documents", "Stored documents of all kinds: devices, credentials, policies, states, jobs, executions and their indexes.", m.once(m.server.documentCount))
	m.Gauge("turnstone_document_bytes", "Bytes that those documents take on each node's disk.", m.once(func() (n int) {
		for _, v := range m.hub.VirtualHosts() {
			n += int(v.Documents().Bytes())
		}
		return n
	}))
	m.Counter("turnstone_document_commits_total", "Transactions of this node that have changed documents.", totals.Commits.Load)
	m.Counter("turnstone_document_conflicts_total", "Transactions on documents that were repeated because another node had changed them.", totals.Conflicts.Load)
	m.Counter("turnstone_device_logins_withdrawn_total", "Connections of devices that were ended because their credential or their policies changed.", m.server.fleets.Reviews.Withdrawn.Load)
	m.Counter("turnstone_device_last_values_dropped_total", "Last values of devices that were not kept, because too many waited or the documents had no room.", m.server.fleets.LastValues.Dropped.Load)
	points := &m.server.fleets.History
	m.Counter("turnstone_history_points_total", "Points that this node has appended to series.", points.Appended.Load)
	m.Counter("turnstone_history_commits_total", "Transactions of this node that have appended points. Appends that wait for one series share one.", points.Commits.Load)
	m.Counter("turnstone_history_points_removed_total", "Points that this node has removed because of their retention, or with their series.", points.Removed.Load)
	m.Group(m.server.deviceAPI.Metrics())
}
