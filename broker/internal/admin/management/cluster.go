package management

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Every member has a replica of every queue, so it knows the cluster's depths and objects. Connections, counters and resources
// are its own: for the whole cluster it asks its peers, and requests share their reports for a moment.
const (
	maxReportAge  = time.Second
	reportTimeout = time.Second // a lost node must not hold up a monitor
)

// A ClusterStatus is the status of this node, with the totals, counters and rates of all nodes together.
type ClusterStatus struct {
	client.Status
	// Nodes has the own status of each node that has responded, without totals; this node's is the first. It needs the tag Monitoring.
	Nodes []NodeStatus
}

// A NodeStatus is the status of one node.
type NodeStatus struct {
	client.Status
	Draining bool `json:"draining,omitempty"`
}

// A report is the response of a peer to peerRequest.Report, as JSON.
type report struct {
	NodeStatus
	Clients map[string]clients `json:"clients"` // by virtual host; only hosts with clients
}

type clients struct {
	Connections int64 `json:"connections"`
	Channels    int64 `json:"channels"`
}

// reports has the reports of the peers.
type reports struct {
	mu     sync.Mutex // held while they are asked; guards all fields
	at     time.Time
	latest []report
	// counted has the last counters of each member by name, also while it is silent: the sums would otherwise fall, and rise again.
	counted map[string]client.Counters
}

// Name returns the global parameter with the name of the cluster. Without it, the cluster is named after its first node.
func (cl *Cluster) Name() string {
	if name, ok := cl.hub.ClusterName(); ok {
		return name
	}
	if all, _ := cl.hub.Node().MemberNodes(); len(all) > 0 {
		return slices.Min(all)
	}
	return cl.options.Name
}

// ClusterStatus is Status for all nodes. It needs no quorum, and omits the clients of a node that does not respond.
func (s *Service) ClusterStatus(ctx context.Context, c *Caller) (ClusterStatus, error) {
	own, err := s.Status(c)
	if err != nil {
		return ClusterStatus{}, err
	}
	hosts, err := s.visibleHosts(c, "")
	if err != nil {
		return ClusterStatus{}, err
	}
	out := ClusterStatus{Status: own}
	peers, counted := s.Cluster.peerReports(ctx)
	for i := range peers {
		for _, v := range hosts {
			out.Totals.Connections += peers[i].Clients[v.Name()].Connections
			out.Totals.Channels += peers[i].Clients[v.Name()].Channels
		}
	}
	if own.Counters == nil {
		return out, nil
	}
	out.Counters, out.Nodes = new(*own.Counters), []NodeStatus{{own, s.options.Draining()}}
	for i := range peers {
		out.Nodes = append(out.Nodes, peers[i].NodeStatus)
		addCounts(&out.Rates, peers[i].Rates)
	}
	for _, counters := range counted {
		addCounts(out.Counters, counters)
	}
	for _, rate := range fieldsOf(&out.Rates) {
		*rate = round(*rate)
	}
	return out, nil
}

// addCounts adds the counts of a peer, except the counts that every member counts for its own replica.
func addCounts[N uint64 | float64](sum *client.Counts[N], peer client.Counts[N]) {
	peer.QueuesCreated, peer.QueuesDeleted = 0, 0
	more := fieldsOf(&peer)
	for i, n := range fieldsOf(sum) {
		*n += *more[i]
	}
}

// peerReports returns the reports of the peers that respond, and the last counters of all.
func (cl *Cluster) peerReports(ctx context.Context) ([]report, []client.Counters) {
	r := &cl.reports
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.at) >= maxReportAge {
		members, _ := cl.hub.Node().MemberNodes()
		r.takeLocked(cl.askPeers(ctx, peerRequest{Report: true}), members)
	}
	return r.latest, slices.Collect(maps.Values(r.counted))
}

// askPeers returns the responses of the peers. A node that cannot serve does not wait for them: its own state is urgent then.
func (cl *Cluster) askPeers(ctx context.Context, r peerRequest) [][]byte {
	if _, err := cl.hub.Node().Outage(); err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), reportTimeout) // other requests use the result
	defer cancel()
	request, _ := json.Marshal(r)
	responses, _ := cl.hub.Node().AskPeers(ctx, request) // a silent member is only missing
	return responses
}

// takeLocked replaces the reports. An older version responds with something else, and counts as silent.
func (r *reports) takeLocked(responses [][]byte, members []string) {
	r.at, r.latest = time.Now(), nil
	for _, response := range responses {
		var peer report
		if json.Unmarshal(response, &peer) == nil && peer.Counters != nil && peer.Node != nil {
			r.latest, r.counted[peer.Name] = append(r.latest, peer), *peer.Counters
		}
	}
	maps.DeleteFunc(r.counted, func(name string, _ client.Counters) bool { return !slices.Contains(members, name) })
}

// report returns this node's report.
func (s *Service) report() report {
	status, _ := s.Status(Observer()) // it has the tag
	status.Totals = client.Totals{}
	r := report{NodeStatus: NodeStatus{status, s.options.Draining()}, Clients: make(map[string]clients)}
	for name, t := range s.sampler.census(maxCensusAge).hosts {
		if t.Connections > 0 {
			r.Clients[name] = clients{t.Connections, t.Channels}
		}
	}
	return r
}

// A peerRequest is a request to the other nodes, as JSON: for their reports, links, rules or devices, or else to close connections.
type peerRequest struct {
	closeRequest
	Report bool `json:"report,omitempty"`
	Links  bool `json:"links,omitempty"`
	Rules  bool `json:"rules,omitempty"`
	// Consumed asks whether a queue has consumers that want messages from its upstreams.
	Consumed object.Key `json:"consumed,omitzero"`
	// Discard tells of a request that discards the messages of links.
	Discard *discardRequest `json:"discard,omitempty"`
	// Trace asks for the records of a trace.
	Trace *traceRequest `json:"trace,omitempty"`
	// Presence asks for the connections of some devices.
	Presence *presenceRequest `json:"presence,omitempty"`
	// Describe asks for the connections with some IDs.
	Describe []uint64 `json:"describe,omitempty"`
	// Keys brings encryption keys, and asks for the peer's.
	Keys *keyTrade `json:"keys,omitempty"`
}

// ServePeers responds to the management services of the other nodes, until ctx ends. A single node returns at once.
func (s *Service) ServePeers(ctx context.Context) {
	s.hub.Node().ServePeers(ctx, func(request []byte) (response []byte) {
		var r peerRequest
		switch {
		case json.Unmarshal(request, &r) != nil:
		case r.Report:
			response, _ = json.Marshal(s.report())
		case r.Presence != nil:
			response, _ = json.Marshal(s.Cluster.presenceHere(r.Presence))
		case r.Describe != nil:
			response, _ = json.Marshal(s.Cluster.describeHere(r.Describe))
		case r.Keys != nil:
			response, _ = json.Marshal(s.Cluster.tradeKeysHere(r.Keys))
		case r.Links:
			response, _ = json.Marshal(s.options.Links())
		case r.Discard != nil:
			s.options.AllowDiscard(r.Discard.Links, r.Discard.IsAllowed)
		case r.Trace != nil:
			response, _ = json.Marshal(s.Cluster.traceHere(r.Trace))
		case r.Rules:
			response, _ = json.Marshal(s.options.Rules())
		case r.Consumed.Name != "":
			response, _ = json.Marshal(s.Cluster.isConsumedHere(r.Consumed))
		default:
			response, _ = json.Marshal(s.Cluster.closeHere(r.closeRequest))
		}
		return response
	})
}
