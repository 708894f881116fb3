package server

import (
	"context"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/metrics"
	"github.com/turnstone-mq/turnstone/broker/internal/service/sys"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// startSys starts the topics below $SYS.
func (s *Server) startSys(ctx context.Context) error {
	o := sys.Options{Hub: s.hub, Version: s.options.Version, MQTT: s.frontEnds.mqtt().Stats(), Clients: s.frontEnds.mqtt().Count, Sockets: s.sockets.Accepted.Load}
	s.runServices(ctx, func(ctx context.Context) { sys.Run(ctx, o) })
	return nil
}

// startBans starts the automatic bans, and the deletion of expired bans.
func (s *Server) startBans(ctx context.Context) error {
	s.runServices(ctx, s.bans.Run)
	return nil
}

// startLinks starts the links. They stop before the hub does, so that they settle what their targets have confirmed.
func (s *Server) startLinks(ctx context.Context) error {
	s.runBeforeHubStops(ctx, s.links.Run)
	return nil
}

// runBeforeHubStops is runServices for a service whose end the stop waits for at its turn.
func (s *Server) runBeforeHubStops(ctx context.Context, run func(context.Context)) {
	s.onStop(background(ctx, run))
}

// background runs a function in a goroutine. The returned function cancels its context, and waits until the function has returned.
func background(ctx context.Context, run func(context.Context)) (end func() error) {
	ctx, cancel := context.WithCancel(ctx)
	var running crash.Group
	running.Go(func() { run(ctx) }) // ends when ctx does
	return func() error {
		cancel()
		running.Wait()
		return nil
	}
}

// byLink returns the metrics of the links that this node runs.
func (m *monitor) byLink() metrics.Group {
	return metrics.Group{
		Labels: []string{"vhost", "link"},
		Metrics: []metrics.Metric{
			{Name: "turnstone_link_retrying", Help: "1 while a link cannot reach an end, or its target refuses messages."},
			{Name: "turnstone_link_paused", Help: "1 while a link is paused."},
			{Name: "turnstone_link_lag_messages", Help: "Messages that a link has yet to move, as far as its source tells."},
			{Name: "turnstone_link_last_error_seconds", Help: "When a link had its last error, in seconds since 1970; 0 without one."},
			{Name: "turnstone_link_moved_total", Help: "Messages that the target of a link has confirmed.", Counts: true},
			{Name: "turnstone_link_refused_total", Help: "Messages that a link has dead-lettered or dropped because its target refused them.", Counts: true},
			{Name: "turnstone_link_looped_total", Help: "Messages that a link has not moved because they had passed maxHops links.", Counts: true},
			{Name: "turnstone_link_errors_total", Help: "Failed attempts of a link.", Counts: true},
		},
		Read: func(emit metrics.Emit) {
			for _, l := range m.server.links.Status() {
				emit([]string{l.VirtualHost, l.Name}, metrics.OneIf(l.State == client.LinkRetrying), metrics.OneIf(l.State == client.LinkPaused),
					float64(l.Lag), float64(max(l.ErrorAt.Unix(), 0)), float64(l.Moved), float64(l.Refused), float64(l.Looped), float64(l.Errors))
			}
		},
	}
}

// runServices runs each service on a goroutine of its own, with a context that ends when the server stops.
func (s *Server) runServices(ctx context.Context, services ...func(context.Context)) {
	ctx, cancel := context.WithCancel(ctx)
	for _, run := range services {
		s.running.Go(func() { run(ctx) }) // ends when ctx does
	}
	s.onStop(func() error {
		cancel()
		return nil
	})
}
