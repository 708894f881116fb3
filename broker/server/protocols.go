package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/cgroup"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp091"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/listener"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mqtt"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/openwire"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/stomp"
	"github.com/turnstone-mq/turnstone/broker/internal/service/ban"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// protocols are the front ends of the broker. Where several share a listener, the first that recognizes a connection gets it.
var protocols = []endpoint.Protocol{
	mqtt.Protocol,
	amqp10.Protocol,
	amqp091.Protocol,
	stomp.Protocol,
	openwire.Protocol,
}

// frontEnds has a route for each of protocols.
type frontEnds []listener.Route

// startFrontEnds starts the front ends, which are shut down together.
func (s *Server) startFrontEnds(context.Context) error {
	s.bans = ban.New(s.hub, s.logger, s.audit.Load())
	o := endpoint.Options{
		Hub: s.hub, Logger: s.logger, Version: s.options.Version, Audit: s.audit.Load(),
		OnLeave: s.bans.CountDisconnect, LogInAtFleet: s.fleets.LogIn,
		Shedder: &endpoint.Shedder{Excess: cgroup.SocketExcess},
	}
	for _, v := range vendors {
		if v.ExtendFrontEnds != nil {
			v.ExtendFrontEnds(s.broker, &o)
		}
	}
	for _, p := range protocols {
		s.frontEnds = append(s.frontEnds, listener.Route{Protocol: p, FrontEnd: p.New(o)})
	}
	s.onStop(s.drain)
	return nil
}

// mqtt returns the front end whose traffic the topics below $SYS count.
func (f *frontEnds) mqtt() *mqtt.Endpoint {
	i := slices.IndexFunc(*f, func(r listener.Route) bool { return r.Name == mqtt.Protocol.Name })
	return (*f)[i].FrontEnd.(*mqtt.Endpoint)
}

// drain ends the connections, of all front ends at a time, within the drain time.
func (s *Server) drain() error {
	limit := time.Duration(s.hub.Config().DrainSeconds) * time.Second
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	s.disperse(limit * 3 / 4) // the rest is for the last clients to close
	var all crash.Group
	errs := make([]error, len(s.frontEnds))
	for i, r := range s.frontEnds {
		all.Go(func() { // ends when the front end has, or the drain time
			if err := r.Shutdown(ctx); err != nil {
				errs[i] = fmt.Errorf("shut down %s: %w", r.Name, err)
			}
		})
	}
	all.Wait()
	if err := errors.Join(errs...); err != nil {
		s.logger.Warn("connections were closed at the end of draining", "error", err)
	}
	return nil
}

// letIn opens the front ends to clients, or closes them: then connected clients are asked to leave, as at a stop, and a
// member hands over its leaderships.
func (s *Server) letIn(open bool) {
	s.hub.Node().HandOver(!open)
	change, news := endpoint.FrontEnd.Pause, "draining: clients are asked to disconnect, and new ones are refused"
	if open {
		change, news = endpoint.FrontEnd.Resume, "draining ended: clients may connect again"
	}
	for _, r := range s.frontEnds {
		change(r.FrontEnd)
	}
	s.logger.Info(news)
}

// connections describes the live connections, by the names of their protocols.
func (f *frontEnds) connections() (all []client.ConnectionState) {
	for _, r := range slices.SortedFunc(slices.Values(*f), func(a, b listener.Route) int { return cmp.Compare(a.Name, b.Name) }) {
		all = append(all, r.Connections()...)
	}
	return all
}

// live returns the live connections of all protocols.
func (f *frontEnds) live() (all []endpoint.Inspectable) {
	for _, r := range *f {
		all = r.AppendLive(all)
	}
	return all
}

func (f *frontEnds) count() (n int) {
	for _, r := range *f {
		n += r.Count()
	}
	return n
}
