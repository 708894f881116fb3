package httpapi

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func (s *Server) queues(w http.ResponseWriter, r *http.Request) error {
	out := []client.QueueState{}
	for _, q := range s.Hub.Inspect(r.URL.Query().Get("vhost")) {
		out = append(out, client.QueueState{
			VirtualHost: q.VirtualHost, Name: q.Name, Spec: q.Spec, Policy: q.Policy, OperatorPolicy: q.OperatorPolicy, Exclusive: q.Exclusive, Leader: q.Leader,
			Owner: s.Hub.OwnerOf(object.Key{Kind: object.KindQueue, VirtualHost: q.VirtualHost, Name: q.Name}),
			Ready: q.Ready, Unacked: q.Unacked, DeadLetters: q.DeadLetters, Bytes: q.Bytes, Consumers: q.Consumers,
			Published: q.Published, Delivered: q.Delivered, Settled: q.Settled,
		})
	}
	return answerSlice(w, r, out)
}

func (s *Server) connections(w http.ResponseWriter, r *http.Request) error {
	return answerSlice(w, r, s.Connections())
}

func (s *Server) overview(w http.ResponseWriter, _ *http.Request) error {
	t := s.Hub.Totals()
	out := client.Overview{
		Version: s.Version, Connections: int64(s.Count()), Queues: int64(t.Queues), Consumers: int64(t.Consumers),
		Ready: int64(t.Ready), Messages: int64(t.Ready + t.Unacked + t.DeadLetters), Bytes: t.Bytes, Sessions: int64(s.Hub.SessionCount()),
	}
	out.StorageUsed, out.StorageSize = s.Storage()
	return answer(w, http.StatusOK, out)
}

func (s *Server) config(w http.ResponseWriter, _ *http.Request) error {
	c := s.Hub.Config()
	raw, err := json.Marshal(c)
	if err != nil {
		return fmt.Errorf("encode configuration: %w", err)
	}
	out := client.ConfigState{Hash: c.Hash(), Config: raw}
	for _, k := range config.Keys() {
		out.Keys = append(out.Keys, client.ConfigKey(k))
	}
	pending, content, problem := s.Pending()
	out.Content = content
	if out.Pending = pending; problem != nil {
		out.Problem = problem.Error()
	}
	return answer(w, http.StatusOK, out)
}

// takeConfig puts the live keys of a configuration into force.
func (s *Server) takeConfig(w http.ResponseWriter, r *http.Request) error {
	var file client.ConfigFile
	if err := configBody.decode(r, &file); err != nil {
		return err
	}
	const yamlCost = 256 // for each byte: a node can be as short as two, and is converted to JSON and decoded again
	if err := configBody.reserve(r, yamlCost*int64(len(file.Text)), "a decoded configuration"); err != nil {
		return err
	}
	restart, err := s.TakeConfig(file.Text)
	if err != nil {
		return failf(http.StatusBadRequest, "text: %v", err)
	}
	if len(restart) > 0 {
		return failf(http.StatusConflict, "text changes %s, which requires a restart: update the broker's configuration file and restart it", strings.Join(restart, ", "))
	}
	return s.config(w, r)
}

// safeToStop reports whether the broker can be stopped. With one voter, a stop loses no message that must survive it, as
// soon as the broker has recovered: accepted durable messages are on the disk. While the broker drains, it waits for
// clients to leave as well. One of several voters must leave a quorum behind.
func (s *Server) safeToStop(w http.ResponseWriter, _ *http.Request) error {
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
	return answer(w, http.StatusOK, out)
}

// draining is whether clients are kept out, for the time of this process.
type draining struct {
	mu sync.Mutex // held during a change, which may wait for connections
	on atomic.Bool
}

// drainingProblem is why a draining broker is not ready.
const drainingProblem = "broker is draining: DELETE /v1/drain lets clients in again"

func (s *Server) startDrain(w http.ResponseWriter, r *http.Request) error {
	if err := orderBody.decode(r, &struct{}{}); err != nil {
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
	if s.drain.on.Swap(on) != on && s.Drain != nil {
		s.Drain(on)
	}
}

// Draining reports whether the broker refuses clients because it is drained.
func (s *Server) Draining() bool { return s.drain.on.Load() }
