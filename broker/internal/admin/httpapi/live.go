package httpapi

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func (s *Server) queues(w http.ResponseWriter, r *http.Request) error {
	out := []client.QueueState{}
	for _, q := range s.Hub.Inspect(r.URL.Query().Get("vhost")) {
		out = append(out, client.QueueState{
			VirtualHost: q.VirtualHost, Name: q.Name, Spec: q.Spec, Policy: q.Policy, OperatorPolicy: q.OperatorPolicy, Exclusive: q.Exclusive, Leader: q.Leader,
			Owner: s.Hub.OwnerOf(object.Key{Kind: object.KindQueue, VirtualHost: q.VirtualHost, Name: q.Name}),
			Ready: q.Ready, Unacked: q.Unacked, DeadLetters: q.DeadLetters, Bytes: q.Bytes, UnackedBytes: q.UnackedBytes, Consumers: q.Consumers,
			Published: q.Published, Delivered: q.Delivered, Settled: q.Settled, Fates: management.FatesOf(q.Fates),
			Scheduled: q.Scheduled, Deferred: q.Deferred, Retrying: q.Retrying, SubQueueMessages: q.SubQueueMessages, StateBytes: q.StateBytes,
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

func (s *Server) fleets(r *request) (client.FleetPage[client.FleetSummary], error) {
	return s.Management.Fleets(r.context())
}

func (s *Server) config(*request) (out client.ConfigState, _ error) {
	c := s.Hub.Config()
	raw, err := json.Marshal(c)
	if err != nil {
		return out, fmt.Errorf("encode configuration: %w", err)
	}
	out = client.ConfigState{Hash: c.Hash(), Config: raw, Abilities: []string{client.AbilityRestorePolicies}}
	for _, k := range config.Keys() {
		out.Keys = append(out.Keys, client.ConfigKey(k))
	}
	pending, content, problem := s.Pending()
	out.Content = content
	if out.Pending = pending; problem != nil {
		out.Problem = problem.Error()
	}
	return out, nil
}

// takeConfig puts the live keys of a configuration into force.
func (s *Server) takeConfig(r *request, file client.ConfigFile) (out client.ConfigState, _ error) {
	const yamlCost = 256 // for each byte: a node can be as short as two, and is converted to JSON and decoded again
	if err := configBody.reserve(r.http, yamlCost*int64(len(file.Text)), "a decoded configuration"); err != nil {
		return out, err
	}
	before := s.Hub.Config()
	restart, err := s.TakeConfig(file.Text)
	if err != nil {
		return out, failf(http.StatusBadRequest, "text: %v", err)
	}
	if len(restart) > 0 {
		return out, failf(http.StatusConflict, "text changes %s, which requires a restart: update the broker's configuration file and restart it", strings.Join(restart, ", "))
	}
	if keys, _ := config.Changed(before, s.Hub.Config()); len(keys) > 0 {
		r.caller.Audit().Change("configuration changed", "keys", keys)
	}
	return s.config(r)
}
