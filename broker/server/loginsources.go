package server

import (
	"context"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/metrics"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/loginsource"
)

// openLoginSources brings auth.sources into force. It asks no server, so the broker starts while they are down.
func (s *Server) openLoginSources(context.Context) error {
	s.logins = loginsource.New(s.hub.Authority(), s.logger)
	s.reloadLoginSources()
	s.onStop(func() error {
		s.settings.mu.Lock()
		defer s.settings.mu.Unlock()
		s.logins.Close()
		return nil
	})
	return nil
}

// reloadLoginSources applies changes of the files that login sources name.
func (s *Server) reloadLoginSources() {
	s.settings.mu.Lock()
	defer s.settings.mu.Unlock()
	s.updateLoginSourcesLocked()
}

func (s *Server) updateLoginSourcesLocked() {
	s.reloadFailures.Add(uint64(s.logins.Update(s.hub.Configuration().Auth.Sources)))
}

// byLoginSource returns the counts of each login source.
func (m *monitor) byLoginSource() metrics.Group {
	return metrics.Group{
		Metrics: []metrics.Metric{
			{Name: "turnstone_login_source_admitted_total", Help: "Logins that the source has admitted.", Counts: true},
			{Name: "turnstone_login_source_refused_total", Help: "Logins that the source has refused.", Counts: true},
			{Name: "turnstone_login_source_unknown_total", Help: "Logins whose user or token the source did not know.", Counts: true},
			{Name: "turnstone_login_source_failed_total", Help: "Logins for which the source gave no answer.", Counts: true},
			{Name: "turnstone_login_source_lookups_total", Help: "Logins for which a server was asked, since the cache had no answer.", Counts: true},
			{Name: "turnstone_login_source_right_lookups_total", Help: "Questions about rights that a web service was asked.", Counts: true},
			{Name: "turnstone_login_source_right_failures_total", Help: "Checks of rights for which a web service gave no answer.", Counts: true},
		},
		Labels: []string{"source"},
		Read: func(emit metrics.Emit) {
			for _, s := range m.hub.Authority().LoginSources() {
				c := s.Counts()
				emit([]string{s.Name()}, float64(c.Admitted.Load()), float64(c.Refused.Load()), float64(c.Unknown.Load()), float64(c.Failed.Load()),
					float64(c.Lookups.Load()), float64(c.CheckLookups.Load()), float64(c.FailedChecks.Load()))
			}
		},
	}
}
