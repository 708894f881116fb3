package rabbitapi

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
)

// A healthCheck returns the fields of its response. It has failed if they include a reason.
type healthCheck func(*request, client.Status) (fields, error)

// check returns the handler of a health check, which responds with 503 when that fails.
func (n *nodes) check(run healthCheck) handler {
	return func(r *request) error {
		s, err := n.service.Status(r.caller)
		if err != nil {
			return err
		}
		found, err := run(r, s)
		if err != nil {
			return err
		}
		out, code := fieldsOf(found), http.StatusOK
		if out["status"] = "ok"; out["reason"] != nil {
			out["status"], code = "failed", http.StatusServiceUnavailable
		}
		return writeJSON(r.w, code, out)
	}
}

// checkRunning passes. It stands for conditions that hold whenever a node responds: its virtual hosts and its
// metadata are loaded, and it has no mirrored queues.
func checkRunning(*request, client.Status) (fields, error) { return nil, nil }

func (n *nodes) checkQuorumCritical(*request, client.Status) (fields, error) {
	if n.service.Cluster.QuorumCritical() {
		return fields{"reason": "the other members have no quorum without this one: wait until all respond"}, nil
	}
	return nil, nil
}

// checkAlarms fails while the publishers of this node are blocked.
func checkAlarms(_ *request, s client.Status) (fields, error) { return reportAlarms(ownAlarms(s)), nil }

// checkClusterAlarms also fails while the disk or the memory of another member is full.
func (n *nodes) checkClusterAlarms(r *request, s client.Status) (fields, error) {
	alarms := ownAlarms(s)
	for _, name := range n.options.FullNodes() {
		if name != s.Name {
			alarms = append(alarms, fields{"node": name, "resource": "disk"})
		}
	}
	cluster, err := n.service.ClusterStatus(r.Context(), management.Observer()) // every tag may check the alarms
	if err != nil {
		return nil, err
	}
	for _, peer := range cluster.Nodes[1:] {
		if peer.MemoryAlarm {
			alarms = append(alarms, fields{"node": peer.Name, "resource": "memory"})
		}
	}
	return reportAlarms(alarms), nil
}

func ownAlarms(s client.Status) (alarms []fields) {
	if s.MemoryAlarm {
		alarms = append(alarms, fields{"node": s.Name, "resource": "memory"})
	}
	if s.DiskAlarm {
		alarms = append(alarms, fields{"node": s.Name, "resource": "disk"})
	}
	return alarms
}

func reportAlarms(alarms []fields) fields {
	if alarms == nil {
		return nil
	}
	return fields{"reason": "publishers are blocked by a resource alarm", "alarms": alarms}
}

func (n *nodes) checkInService(_ *request, s client.Status) (fields, error) {
	return whyNotInService(management.NodeStatus{Status: s, Draining: n.options.Draining()}), nil
}

func whyNotInService(s management.NodeStatus) fields {
	switch {
	case s.Draining:
		return fields{"reason": "broker is draining"}
	case s.Node != nil && len(s.Node.Problems) > 0:
		return fields{"reason": strings.Join(s.Node.Problems, "; ")}
	}
	return nil
}

func (n *nodes) checkNode(r *request, s client.Status) (fields, error) {
	if name := n.nodeName(r); name != n.options.Node {
		return n.checkPeer(r, name)
	}
	if failed, err := n.checkInService(r, s); failed != nil {
		return failed, err
	}
	return checkAlarms(r, s)
}

// checkPeer is checkNode for another member.
func (n *nodes) checkPeer(r *request, name string) (fields, error) {
	if members, _ := n.options.Members(); !slices.Contains(members, name) {
		return nil, errNotFound
	}
	cluster, err := n.service.ClusterStatus(r.Context(), r.caller)
	if err = cmp.Or(err, requireNode(r, cluster.Status)); err != nil {
		return nil, err
	}
	peer, err := find(slices.Values(cluster.Nodes), func(s management.NodeStatus) bool { return s.Name == name })
	if err != nil {
		return fields{"reason": "the node does not respond"}, nil //nolint:nilerr // the check has failed, not the request
	}
	if failed := whyNotInService(peer); failed != nil {
		return failed, nil
	}
	return checkAlarms(r, peer.Status)
}

// checkAliveness checks that a virtual host takes messages. It sends none, since a GET changes nothing.
func (n *nodes) checkAliveness(r *request, s client.Status) (fields, error) {
	if _, err := hosts(n.service, r); err != nil {
		return nil, err
	}
	return n.checkNode(r, s)
}

func checkConnectionLimit(r *request, s client.Status) (fields, error) {
	if err := requireNode(r, s); err != nil {
		return nil, err
	}
	if n := s.Node; n.SocketLimit > 0 && n.Sockets >= n.SocketLimit {
		return fields{"reason": fmt.Sprintf("the limit of %d connections is reached", n.SocketLimit)}, nil
	}
	return nil, nil
}

func (n *nodes) checkReady(r *request, s client.Status) (fields, error) {
	if failed, err := checkConnectionLimit(r, s); failed != nil || err != nil {
		return failed, err
	}
	return n.checkInService(r, s)
}

func (n *nodes) checkCertificates(r *request, s client.Status) (fields, error) {
	const maxWithin = 10_000
	count, err := strconv.Atoi(r.path["within"])
	if err != nil || count < 0 || count > maxWithin {
		return nil, badRequest("the period must be a number from 0 to %d", maxWithin)
	}
	deadline, known := map[string]time.Time{
		"days": s.Time.AddDate(0, 0, count), "weeks": s.Time.AddDate(0, 0, 7*count), "months": s.Time.AddDate(0, count, 0), "years": s.Time.AddDate(count, 0, 0),
	}[r.path["unit"]]
	if !known {
		return nil, badRequest("the unit must be days, weeks, months or years")
	}
	for _, expiry := range n.options.CertificateExpiries() {
		if expiry.Before(deadline) {
			return fields{"reason": "a certificate expires at " + expiry.UTC().Format(time.RFC3339)}, nil
		}
	}
	return nil, nil
}

func checkPort(r *request, s client.Status) (fields, error) {
	if err := requireNode(r, s); err != nil {
		return nil, err
	}
	port, err := strconv.Atoi(r.path["port"])
	if err != nil {
		return nil, badRequest("the port must be a number")
	}
	var ports []int
	for _, l := range listenersOf(s) {
		ports = append(ports, l.Port)
	}
	if slices.Sort(ports); !slices.Contains(ports, port) {
		return fields{"reason": "no listener has the port", "missing": port, "ports": slices.Compact(ports)}, nil
	}
	return fields{"port": port}, nil
}

// protocolAliases are the other names by which clients ask for a protocol.
var protocolAliases = map[string]string{
	"amqp091": "amqp", "amqp0-9-1": "amqp", "amqp10": "amqp", "amqp1.0": "amqp", "amqps": "amqp/ssl", "mqtts": "mqtt/ssl",
	"web-mqtt": "http/web-mqtt", "web-mqtt/ssl": "https/web-mqtt",
	"stomps": "stomp/ssl", "web-stomp": "http/web-stomp", "web-stomp/ssl": "https/web-stomp",
}

func checkProtocols(r *request, s client.Status) (fields, error) {
	if err := requireNode(r, s); err != nil {
		return nil, err
	}
	var active []string
	for _, l := range listenersOf(s) {
		active = append(active, l.Protocol)
	}
	for name := range strings.SplitSeq(strings.ToLower(r.path["protocols"]), ",") {
		if !slices.Contains(active, cmp.Or(protocolAliases[name], name)) {
			return fields{"reason": "no listener has the protocol", "missing": name, "protocols": active}, nil
		}
	}
	return fields{"protocol": r.path["protocols"], "protocols": active}, nil
}
