package server

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/httpapi"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/metrics"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/page"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp091"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mqtt"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// endpoint speaks one protocol.
type endpoint interface {
	// Serve speaks on a connection until it ends, closes it, and calls ended. It can return before, when the connection is
	// idle and needs no goroutine.
	Serve(conn net.Conn, ended func())
	// Shutdown ends every connection in the protocol's own way. It returns when all have ended, or when ctx has: then the
	// rest is cut.
	Shutdown(ctx context.Context) error
	// Pause refuses new connections until Resume, and asks those that are there to end, as Shutdown does.
	Pause()
	Resume()
	// SetOutage reports for how long the node has been unable to serve, and why; nil ends the outage.
	SetOutage(lasted time.Duration, why error)
	// Connections lists the authenticated ones, Count returns how many there are.
	Connections() []client.ConnectionState
	Count() int
}

// makeEndpoints makes the endpoints, which are shut down together.
func (s *Server) makeEndpoints(context.Context) error {
	s.mqtt = mqtt.New(s.hub, s.logger)
	s.amqp091 = amqp091.New(s.hub, s.logger, s.options.Version)
	s.amqp10 = amqp10.New(s.hub, s.logger, s.options.Version)
	s.endpoints = map[string]endpoint{protocolMQTT: s.mqtt, protocolAMQP: s.amqp091, protocolAMQP10: s.amqp10}
	s.onStop(s.drain)
	return nil
}

// drain ends the connections, all endpoints at a time, within the drain time.
func (s *Server) drain() error {
	limit := time.Duration(s.hub.Config().DrainSeconds) * time.Second
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	s.disperse(limit * 3 / 4) // the rest is for the last clients to close
	var all crash.Group
	errs := make([]error, len(s.endpoints))
	for i, name := range slices.Sorted(maps.Keys(s.endpoints)) {
		all.Go(func() { // ends when the endpoint has, or the drain time
			if err := s.endpoints[name].Shutdown(ctx); err != nil {
				errs[i] = fmt.Errorf("shut down %s: %w", name, err)
			}
		})
	}
	all.Wait()
	if err := errors.Join(errs...); err != nil {
		s.logger.Warn("connections were closed at the end of draining", "error", err)
	}
	return nil
}

// connections lists those of all endpoints.
func (s *Server) connections() []client.ConnectionState {
	var out []client.ConnectionState
	for _, name := range slices.Sorted(maps.Keys(s.endpoints)) {
		out = append(out, s.endpoints[name].Connections()...)
	}
	return out
}

func (s *Server) count() (n int) {
	for _, e := range s.endpoints {
		n += e.Count()
	}
	return n
}

// serveAdmin puts the API in the place of the answer that the broker starts.
func (s *Server) serveAdmin(context.Context) error {
	s.metrics = metrics.New(s.options.Version, s.options.Commit)
	s.expose()
	exporter := s.newExporter()
	s.metrics.Collector(exporter)
	s.admin = httpapi.New(httpapi.Options{
		Hub: s.hub, Version: s.options.Version, Logger: s.logger, Management: s.management,
		Connections: s.connections, Count: s.count, Drain: func(on bool) { s.letIn(!on) }, Pending: s.settings.state, TakeConfig: s.takeConfig,
		Problems: s.problems, Dead: s.dead, Stuck: s.isStuck,
		API:     s.rabbitAPI(),
		Storage: s.storage,
		Free:    s.freeSpace,
		Files:   s.backupFiles,
		Page:    page.Handler(),
		Metrics: s.metricsHandler(), QueueMetrics: metrics.GroupHandler(s.byQueue()),
		ObjectMetrics: exporter.PerObject(), DetailedMetrics: exporter.Detailed(),
	})
	s.api.Set(s.admin)
	s.metricsOnly.Set(s.admin.MetricsOnly())
	s.onStop(func() error {
		s.admin.Stop()
		return nil
	})
	return nil
}
