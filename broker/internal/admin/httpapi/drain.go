package httpapi

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
)

// draining is whether clients are kept out, for the time of this process.
type draining struct {
	mu sync.Mutex // held during a change, which may wait for connections
	on atomic.Bool
}

// drainingProblem is why a draining broker is not ready.
const drainingProblem = "broker is draining: DELETE /v1/drain lets clients in again"

func (s *Server) startDrain(r *request, _ struct{}) (client.SafeToStop, error) {
	s.setDraining(true)
	r.caller.Audit().Change("drain begun")
	return s.safeToStop(r)
}

func (s *Server) endDrain(r *request) (client.SafeToStop, error) {
	s.setDraining(false)
	r.caller.Audit().Change("drain ended")
	return s.safeToStop(r)
}

// setDraining is idempotent. The last call counts, also of concurrent requests.
func (s *Server) setDraining(on bool) {
	s.drain.mu.Lock()
	defer s.drain.mu.Unlock()
	if s.drain.on.Swap(on) != on && s.Drain != nil {
		s.Drain(on)
	}
}

// Draining reports whether the broker refuses clients because it is drained.
func (s *Server) Draining() bool { return s.drain.on.Load() }

// safeToStop reports whether the broker can be stopped. With one voter, a stop loses no message that must survive it, as
// soon as the broker has recovered: accepted durable messages are on the disk. While the broker drains, it waits for
// clients to leave as well. One of several voters must leave a quorum behind.
func (s *Server) safeToStop(*request) (client.SafeToStop, error) {
	out := client.SafeToStop{Reasons: s.Problems(), Draining: s.Draining(), Connections: s.Count()}
	if out.Draining && out.Connections > 0 {
		out.Reasons = append(slices.Clip(out.Reasons), fmt.Sprintf("%d connections were asked to leave and are still open", out.Connections))
	}
	if s.Management.Cluster.QuorumCritical() {
		out.Reasons = append(slices.Clip(out.Reasons), "the other members have no quorum without this one: wait until all respond and make progress")
	}
	out.Safe = len(out.Reasons) == 0
	messages, queues := 0, 0
	for _, q := range s.Hub.Inspect("") {
		if waiting := q.Ready + q.Unacked + q.DeadLetters; waiting > 0 && !q.Logged && !q.Session {
			messages, queues = messages+waiting, queues+1
		}
	}
	if messages > 0 {
		out.Ending = append(out.Ending, fmt.Sprintf("%d messages in %d transient queues", messages, queues))
	}
	if n := out.Connections; n > 0 {
		out.Ending = append(out.Ending, fmt.Sprintf("%d connections, which can reconnect", n))
	}
	return out, nil
}
