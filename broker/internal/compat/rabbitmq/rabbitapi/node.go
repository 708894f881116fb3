package rabbitapi

import (
	"cmp"
	"maps"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
)

// builtIn are the plug-ins of RabbitMQ whose work the broker does.
var builtIn = []string{
	"rabbitmq_amqp1_0", "rabbitmq_consistent_hash_exchange", "rabbitmq_delayed_message_exchange", "rabbitmq_management",
	"rabbitmq_mqtt", "rabbitmq_random_exchange", "rabbitmq_stomp", "rabbitmq_web_mqtt", "rabbitmq_web_stomp",
}

// nodes has the handlers of the nodes of the cluster, and of their health checks.
type nodes struct {
	options *Options
	service *management.Service
}

// nodeName returns the name of the node that the path names, or of this node. Checks ask for rabbit@HOST, and have no option for the
// first part; HOST is what their user has typed, so a node also answers to the host of the request.
func (n *nodes) nodeName(r *request) string {
	host, asRabbit := strings.CutPrefix(r.path["node"], "rabbit@")
	if !asRabbit {
		return cmp.Or(r.path["node"], n.options.Node)
	}
	if members, _ := n.options.Members(); slices.Contains(members, hub.NodeName(host)) {
		return hub.NodeName(host)
	}
	for _, own := range []string{strings.TrimPrefix(n.options.Node, hub.NodeName("")), (&url.URL{Host: r.Host}).Hostname()} {
		if short, _, _ := strings.Cut(own, "."); host == own || host == short {
			return n.options.Node
		}
	}
	return r.path["node"]
}

// requireNode returns an error if the service has withheld the node's resources from the caller.
func requireNode(r *request, s client.Status) error {
	if s.Node == nil {
		return &management.TagError{User: r.caller.User(), Needed: management.Monitoring}
	}
	return nil
}

func nodeOf(s management.NodeStatus) fields {
	n := s.Node
	out := fields{
		"name": s.Name, "type": "disc", "running": true, "being_drained": s.Draining, "os_pid": strconv.Itoa(n.PID),
		"uptime": s.Time.Sub(n.Started).Milliseconds(), "processors": n.Processors, "rates_mode": "basic",
		"rabbitmq_version": rabbitVersion, "erlang_version": "", "erlang_full_version": "", "crypto_lib_version": "",
		"mem_used": n.Memory, "mem_limit": n.MemoryLimit, "mem_alarm": s.MemoryAlarm, "mem_calculation_strategy": "rss",
		"disk_free": n.DiskFree, "disk_free_alarm": s.DiskAlarm,
		"fd_used": n.Files, "fd_total": n.FileLimit, "sockets_used": n.Sockets, "sockets_total": n.SocketLimit, "proc_used": n.Goroutines,
		"partitions": []string{}, "cluster_links": []fields{}, "contexts": []fields{}, "enabled_plugins": builtIn, "exchange_types": exchangeTypes(),
		"applications": []fields{{"name": "rabbit", "description": "Turnstone " + s.Version, "version": rabbitVersion}},
		// The broker has no such figures; rabbitmqadmin 4 requires the fields, and checks divide by the limit of processes.
		"disk_free_limit": 0, "proc_total": math.MaxInt32, "run_queue": 0,
	}
	maps.Copy(out, churn(s.Status))
	return out
}

// memoryOf returns the resident memory as "other_system": the other parts belong to Erlang's runtime.
func memoryOf(n *client.Node) fields {
	out := fields{"strategy": "rss", "other_system": n.Memory, "total": fields{"rss": n.Memory, "allocated": 0, "erlang": 0}}
	for _, part := range []string{
		"connection_readers", "connection_writers", "connection_channels", "connection_other", "queue_procs", "quorum_queue_procs", "quorum_queue_dlx_procs",
		"stream_queue_procs", "stream_queue_replica_reader_procs", "stream_queue_coordinator_procs", "plugins", "metadata_store", "other_proc",
		"metrics", "mgmt_db", "mnesia", "quorum_ets", "metadata_store_ets", "other_ets", "binary", "msg_index", "code", "atom",
		"allocated_unused", "reserved_unallocated",
	} {
		out[part] = 0
	}
	return out
}

// silentNode returns a member without figures; rabbitmqadmin 4 requires the zeros.
func silentNode(name string, running, full bool) fields {
	return fields{
		"name": name, "type": "disc", "running": running, "partitions": []string{}, "enabled_plugins": builtIn,
		"being_drained": false, "os_pid": "0", "uptime": 0, "processors": 0, "rates_mode": "basic", "mem_limit": 0, "mem_alarm": false,
		"disk_free_limit": 0, "disk_free_alarm": full, "fd_total": 0, "proc_total": 0, "run_queue": 0,
	}
}

// describe returns the nodes of the cluster, this node first. With memory, the nodes that have reported have that field.
func (n *nodes) describe(r *request, memory bool) (all []fields, err error) {
	cluster, err := n.service.ClusterStatus(r.Context(), r.caller)
	if err = cmp.Or(err, requireNode(r, cluster.Status)); err != nil {
		return nil, err
	}
	silent, online := n.options.Members()
	for _, s := range cluster.Nodes {
		node := nodeOf(s)
		if memory {
			node["memory"] = memoryOf(s.Node)
		}
		all, silent = append(all, node), slices.DeleteFunc(silent, func(name string) bool { return name == s.Name })
	}
	full := n.options.FullNodes()
	for _, name := range silent {
		all = append(all, silentNode(name, slices.Contains(online, name), slices.Contains(full, name)))
	}
	slices.SortFunc(all[1:], func(x, y fields) int { return strings.Compare(x["name"].(string), y["name"].(string)) })
	return all, nil
}

// findNode returns the node that the path names.
func (n *nodes) findNode(r *request, memory bool) (fields, error) {
	all, err := n.describe(r, memory)
	if err != nil {
		return nil, err
	}
	name := n.nodeName(r)
	return find(slices.Values(all), func(node fields) bool { return node["name"] == name })
}

func (n *nodes) all(r *request) ([]fields, error) { return n.describe(r, false) }
func (n *nodes) named(r *request) (fields, error) { return n.findNode(r, r.flag("memory")) }

func (n *nodes) memory(r *request) error {
	node, err := n.findNode(r, true)
	if err != nil {
		return err
	}
	if node["memory"] == nil {
		return &failure{code: http.StatusServiceUnavailable, reason: "the node does not respond"}
	}
	return r.reply(fields{"memory": node["memory"]})
}
