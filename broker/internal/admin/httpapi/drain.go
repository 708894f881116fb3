package httpapi

import (
	"net/http"
	"sync"
	"sync/atomic"
)

// draining is whether clients are kept out, for the time of this process.
type draining struct {
	mu sync.Mutex // held during a change, which may wait for connections
	on atomic.Bool
}

// drainingProblem is why a draining broker is not ready.
const drainingProblem = "broker is draining: DELETE /v1/drain lets clients in again"

func (s *Server) startDrain(w http.ResponseWriter, r *http.Request) error {
	var nothing struct{}
	if err := orderBody.decode(r, &nothing); err != nil {
		return err
	}
	s.setDraining(true)
	return s.safeToStop(w, r)
}

func (s *Server) endDrain(w http.ResponseWriter, r *http.Request) error {
	s.setDraining(false)
	return s.safeToStop(w, r)
}

// setDraining is idempotent. The last call counts, also of concurrent requests.
func (s *Server) setDraining(on bool) {
	s.drain.mu.Lock()
	defer s.drain.mu.Unlock()
	if s.drain.on.Swap(on) == on {
		return
	}
	if s.Drain != nil {
		s.Drain(on)
	}
}

// Draining reports whether the broker refuses clients because it is drained.
func (s *Server) Draining() bool { return s.drain.on.Load() }
