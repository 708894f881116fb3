package server

import (
	"cmp"
	"context"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/deviceapi"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/listener"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet"
)

// fleetDialects has a row for each dialect that the configuration accepts for a fleet. A row and its functions are in a file of their own.
var fleetDialects = map[string]fleetDialect{
	config.DialectAWSIoT:     awsIoT,
	config.DialectWatsonIoT:  watsonIoT,
	config.DialectAdafruitIO: adafruitIO,
	config.DialectEMQX:       emqxDialect,
}

// A fleetDialect is how a dialect starts, and how a trial of it does.
type fleetDialect struct {
	new func(*fleet.Service, config.Fleet) fleet.Dialect

	// hostNames returns further names for the generated certificate. It may be nil.
	hostNames func(config.Fleet) []string
	// begin creates the first credentials unless an earlier start has, and returns the variables of client.env.
	begin func(context.Context, *fleetTrial) (_ []clientVariable, isFirst bool, err error)
	// hint is a command that works with those variables.
	hint string
	// usesOrdinaryListeners is set if the trial needs no iot or iots listener.
	usesOrdinaryListeners bool
}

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
	if d, ok := fleetDialects[f.Dialect]; ok {
		return d.new(fleets, f)
	}
	return &deviceapi.Native{Fleets: fleets, VirtualHost: f.VirtualHost}
}

// listenFleets opens the iot and iots listeners.
func (s *Server) listenFleets(ctx context.Context) error {
	all, err := s.bindAll(ctx, config.IsFleetListener)
	if err != nil || len(all.names) == 0 && !fleetDialects[s.options.Config.Dialect].usesOrdinaryListeners {
		return err
	}
	o := listener.Fleet{API: s.deviceAPI}
	if s.hasCertificateFor(config.FleetScheme) || s.hasCertificateFor(config.SecureFleetScheme) {
		o.Certificates = s.sockets.Certificates
	}
	if s.options.Config.IsFleetTrial() {
		generated, err := s.beginFleetTrial(ctx, all.addresses, o.Certificates != nil)
		if err != nil {
			return all.abandon(err)
		}
		o.Certificates = cmp.Or(generated, o.Certificates)
	}
	for i, l := range all.sockets {
		s.onStop(s.sockets.ServeFleet(ctx, all.names[i], l, o))
	}
	return nil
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
