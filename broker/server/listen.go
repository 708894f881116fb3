package server

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/httpapi"
	"github.com/turnstone-mq/turnstone/broker/internal/compat"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/listener"
)

// addresses returns the attributes of the log line "ready": per scheme, where it listens.
func (s *Server) addresses() []any {
	by := make(map[string][]string)
	for _, b := range s.bound {
		by[b.Scheme] = append(by[b.Scheme], b.Address)
	}
	var out []any
	for _, scheme := range config.Schemes {
		if list := by[scheme]; list != nil {
			out = append(out, slog.String(scheme, strings.Join(list, ",")))
		}
	}
	return out
}

// answersHealth reports whether the listeners of a scheme serve health checks.
func answersHealth(scheme string) bool {
	return listener.Administrative(scheme) || scheme == listener.MetricsScheme
}

// listenAdmin opens the listeners of the admin API and of metrics, so that health is answered while the broker recovers.
func (s *Server) listenAdmin(ctx context.Context) error { return s.listen(ctx, answersHealth) }

// listenClients opens the other listeners. listenVendors and listenFleets open those that serve HTTP too.
func (s *Server) listenClients(ctx context.Context) error {
	s.sockets.Attach(s.hub, s.frontEnds)
	s.onStop(s.sockets.CloseSilent)
	return s.listen(ctx, func(scheme string) bool {
		return !answersHealth(scheme) && scheme != config.PeerScheme && !config.IsDialectListener(scheme+"://")
	})
}

// loadCertificates reads the TLS files for the first time, when they must be right.
func (s *Server) loadCertificates(context.Context) error {
	_, err := s.sockets.Certificates.Load()
	return err
}

// bind opens the socket of an entry of config.Config.Listeners.
func (s *Server) bind(ctx context.Context, raw string) (net.Listener, error) {
	u, err := config.ParseListener(raw)
	if err != nil {
		return nil, err
	}
	network, address := "tcp", u.Host
	if u.Scheme == "unix" {
		network, address = "unix", u.Path
	}
	l, err := listener.Listen(ctx, network, address)
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", raw, err)
	}
	s.bound = append(s.bound, client.Listener{Scheme: u.Scheme, Address: l.Addr().String()})
	return l, nil
}

// bindAll opens the sockets of some entries of config.Config.Listeners, which are for TCP.
func (s *Server) bindAll(ctx context.Context, which func(entry string) bool) (all compat.Sockets, _ error) {
	for _, name := range s.options.Config.Listeners {
		if !which(name) {
			continue
		}
		l, err := s.bind(ctx, name)
		if err != nil {
			return all, all.Abandon(err)
		}
		all.Names, all.Listeners, all.Addresses = append(all.Names, name), append(all.Listeners, l), append(all.Addresses, l.Addr().(*net.TCPAddr).AddrPort())
	}
	return all, nil
}

func (s *Server) listen(ctx context.Context, which func(scheme string) bool) error {
	for _, raw := range s.options.Config.Listeners {
		u, err := config.ParseListener(raw)
		if err != nil {
			return err
		}
		if !which(u.Scheme) {
			continue
		}
		l, err := s.bind(ctx, raw)
		if err != nil {
			return err
		}
		switch {
		case listener.Administrative(u.Scheme):
			s.onStop(s.sockets.ServeRequests(u.Scheme, l, httpapi.OnListener(raw, &s.api), "h2", "http/1.1"))
		case u.Scheme == listener.MetricsScheme:
			s.onStop(s.sockets.ServeRequests(u.Scheme, l, &s.metricsOnly))
		default:
			s.onStop(s.sockets.ServeClients(ctx, raw, l))
		}
	}
	return nil
}
