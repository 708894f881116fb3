package server

import (
	"context"
	"net"
	"net/http"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/httpapi"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/metrics"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/page"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/listener"
)

// serveAdmin puts the API in the place of the answer that the broker starts.
func (s *Server) serveAdmin(context.Context) error {
	monitor := newMonitor(s)
	s.broker.Management, s.broker.QueueTotals = s.management, monitor.queueTotals
	o := httpapi.Options{
		Hub: s.hub, Version: s.options.Version, Logger: s.logger, Audit: s.audit.Load(), Management: s.management,
		Connections: s.frontEnds.connections, Count: s.frontEnds.count, Drain: func(on bool) { s.letIn(!on) }, Pending: s.settings.state, TakeConfig: s.settings.take,
		Problems: s.problems, Dead: s.dead, Stuck: s.isStuck, CaughtUp: s.hasCaughtUp,
		Storage:  s.storage,
		Free:     s.freeSpace,
		Files:    s.backupFiles,
		IsSealed: s.eraser.await,
		Page:     page.Handler(),
		Metrics:  monitor.handler(), QueueMetrics: metrics.GroupHandler(monitor.byQueue(), monitor.byQueueAndFate()),
	}
	for _, v := range vendors {
		if v.ExtendAdmin != nil {
			v.ExtendAdmin(s.broker, &o)
		}
	}
	s.admin = httpapi.New(o)
	s.api.Set(s.admin)
	s.metricsOnly.Set(s.admin.MetricsOnly())
	s.onStop(func() error {
		s.admin.Stop()
		return nil
	})
	return nil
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
