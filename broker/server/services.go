package server

import (
	"context"

	"github.com/turnstone-mq/turnstone/broker/internal/service/sys"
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
