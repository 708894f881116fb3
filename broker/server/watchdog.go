package server

import (
	"context"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/watchdog"
)

// newWatchdog returns the watchdog of the hub.
func (s *Server) newWatchdog() *watchdog.Watchdog {
	return watchdog.New(watchdog.Options{
		Components: s.hub.Components(), DiskLags: s.disk.Lags, Logger: s.logger, OnVerdict: s.actOnVerdict,
		Thresholds: func() watchdog.Thresholds {
			h := s.hub.Configuration().Health
			return watchdog.Thresholds{Stuck: h.StuckTimeout(), Restart: h.RestartTimeout()}
		},
	})
}

// startWatchdog is the last step of a start, which may take any time.
func (s *Server) startWatchdog(context.Context) error {
	s.endWatchdog = background(context.Background(), func(ctx context.Context) { s.watchdog.Run(ctx.Done()) })
	return nil
}

// actOnVerdict informs the other members. It ends a stuck process that is stopping: an orderly stop would wait for ever.
func (s *Server) actOnVerdict(v watchdog.Verdict) {
	s.hub.Node().SetStuck(v.Stuck > 0)
	if v.Stuck > 0 && s.phase.Load() == stopping {
		s.logger.Error("the process ends without a clean stop because it is stuck; the next start recovers from the log", "component", v.Cause)
		s.options.Fatal()
	}
}

func (s *Server) isStuck() bool { return s.watchdog.Verdict().Stuck > 0 }

// dead returns why the process needs a restart.
func (s *Server) dead() []string {
	if v := s.watchdog.Verdict(); v.Restart {
		return []string{v.Problem()}
	}
	return nil
}
