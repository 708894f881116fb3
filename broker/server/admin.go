package server

import (
	"context"
	"net"
	"net/http"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/httpapi"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/metrics"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/page"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/rabbitmq/rabbitapi"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/listener"
)

// serveAdmin puts the API in the place of the answer that the broker starts.
func (s *Server) serveAdmin(context.Context) error {
	monitor := newMonitor(s)
	exporter := monitor.newExporter()
	monitor.Collector(exporter)
	s.admin = httpapi.New(httpapi.Options{
		Hub: s.hub, Version: s.options.Version, Logger: s.logger, Audit: s.audit.Load(), Management: s.management,
		Connections: s.frontEnds.connections, Count: s.frontEnds.count, Drain: func(on bool) { s.letIn(!on) }, Pending: s.settings.state, TakeConfig: s.settings.take,
		Problems: s.problems, Dead: s.dead, Stuck: s.isStuck, CaughtUp: s.hasCaughtUp,
		API:      s.rabbitAPI(),
		Mounts:   s.emqxAPI(),
		Storage:  s.storage,
		Free:     s.freeSpace,
		Files:    s.backupFiles,
		IsSealed: s.eraser.await,
		Page:     page.Handler(),
		Metrics:  monitor.handler(), QueueMetrics: metrics.GroupHandler(monitor.byQueue(), monitor.byQueueAndFate()),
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

// rabbitAPI returns RabbitMQ's management API of this broker.
func (s *Server) rabbitAPI() *rabbitapi.API {
	return rabbitapi.New(rabbitapi.Options{
		Management: s.management, Version: s.options.Version, Node: s.hub.Node().NodeName(), Members: s.hub.Node().MemberNodes, FullNodes: s.hub.Node().FullNodes,
		Draining:              func() bool { return s.admin.Draining() },
		ConsumerTimeoutMillis: func() int64 { return s.hub.Limits().ConsumerTimeoutMillis },
		CertificateExpiries:   s.sockets.Certificates.Expiries,
	})
}

// logPage logs the address of the web page on each admin listener.
func (s *Server) logPage() {
	for _, b := range s.bound {
		host, port, err := net.SplitHostPort(b.Address)
		if err != nil || !listener.Administrative(b.Scheme) {
			continue
		}
		if host == "" || net.ParseIP(host).IsUnspecified() {
			host = "localhost"
		}
		s.logger.Info("web page", "url", b.Scheme+"://"+net.JoinHostPort(host, port)+"/")
	}
}

// switchHandler serves by a handler that can be replaced.
type switchHandler struct{ now atomic.Pointer[http.Handler] }

// Set puts another handler in place.
func (h *switchHandler) Set(next http.Handler) { h.now.Store(&next) }

func (h *switchHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	(*h.now.Load()).ServeHTTP(w, r)
}
