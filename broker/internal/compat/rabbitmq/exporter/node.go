package exporter

import (
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/metrics"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// A node has the numbers of the whole broker.
type node struct {
	client.Counters
	resources                         client.Node
	queues                            hub.QueueTotals
	raft                              raftgroup.Progress
	connections, channels, publishers int
	messageMemoryLeft                 int64 // below the memory alarm; negative beyond it
	memoryAlarm, diskAlarm            bool
	journalBytes                      uint64
	unreachablePeers                  int
	uptime                            time.Duration
}

var nodeTable = table[node]{
	total: readNode,
	metrics: []metric[node]{
		{"connections", gauge, "", "Authenticated connections of all protocols.", func(n *node) float64 { return float64(n.connections) }},
		{"channels", gauge, "", "Channels of AMQP 0-9-1 and sessions of AMQP 1.0.", func(n *node) float64 { return float64(n.channels) }},
		{"queues", gauge, "", "Queues, those of MQTT sessions included.", func(n *node) float64 { return float64(n.queues.Queues) }},
		{"consumers", gauge, "", "Consumers of queues, connected MQTT sessions included.", func(n *node) float64 { return float64(n.queues.Consumers) }},
		{"global_consumers", gauge, "", "The same as rabbitmq_consumers.", func(n *node) float64 { return float64(n.queues.Consumers) }},
		{"global_publishers", gauge, "", "Open channels and MQTT connections that have published.", func(n *node) float64 { return float64(n.publishers) }},

		{"connections_opened_total", counter, "connection_churn_metrics", "Connections that were admitted.", func(n *node) float64 { return float64(n.ConnectionsOpened) }},
		{"connections_closed_total", counter, "connection_churn_metrics", "Admitted connections that have ended.", func(n *node) float64 { return float64(n.ConnectionsClosed) }},
		{"channels_opened_total", counter, "connection_churn_metrics", "Channels that were opened.", func(n *node) float64 { return float64(n.ChannelsOpened) }},
		{"channels_closed_total", counter, "connection_churn_metrics", "Channels that have ended.", func(n *node) float64 { return float64(n.ChannelsClosed) }},
		{"queues_declared_total", counter, "connection_churn_metrics", "Declarations of queues, repeated ones included.", func(n *node) float64 { return float64(n.QueuesDeclared) }},
		{"queues_created_total", counter, "connection_churn_metrics", "Queues that were created.", func(n *node) float64 { return float64(n.QueuesCreated) }},
		{"queues_deleted_total", counter, "connection_churn_metrics", "Queues that were deleted.", func(n *node) float64 { return float64(n.QueuesDeleted) }},

		{"global_messages_received_total", counter, "", "Messages accepted from publishers.", func(n *node) float64 { return float64(n.Received) }},
		{"global_messages_received_confirm_total", counter, "", "Accepted messages whose publishers wait for a confirmation.", func(n *node) float64 { return float64(n.ReceivedToConfirm) }},
		{"global_messages_confirmed_total", counter, "", "Confirmations that publishers got.", func(n *node) float64 { return float64(n.Confirmed) }},
		{"global_messages_routed_total", counter, "", "Messages that went to a queue, once for each queue.", func(n *node) float64 { return float64(n.Routed) }},
		{"global_messages_unroutable_dropped_total", counter, "", "Messages that matched no queue and were dropped.", func(n *node) float64 { return float64(n.UnroutableDropped) }},
		{"global_messages_unroutable_returned_total", counter, "", "Messages that matched no queue and went back to their publishers.", func(n *node) float64 { return float64(n.UnroutableReturned) }},
		{"global_messages_delivered_total", counter, "", "Deliveries and successful gets.", func(n *node) float64 { return float64(n.Delivered + n.GetManualAck + n.GetAutoAck) }},
		{"global_messages_delivered_consume_manual_ack_total", counter, "", "Deliveries that need an acknowledgement.", func(n *node) float64 { return float64(n.DeliveredManualAck) }},
		{"global_messages_delivered_consume_auto_ack_total", counter, "", "Deliveries that need no acknowledgement.", func(n *node) float64 { return float64(n.DeliveredAutoAck) }},
		{"global_messages_delivered_get_manual_ack_total", counter, "", "Successful gets that need an acknowledgement.", func(n *node) float64 { return float64(n.GetManualAck) }},
		{"global_messages_delivered_get_auto_ack_total", counter, "", "Successful gets that need no acknowledgement.", func(n *node) float64 { return float64(n.GetAutoAck) }},
		{"global_messages_get_empty_total", counter, "", "Gets that found their queue empty.", func(n *node) float64 { return float64(n.GetEmpty) }},
		{"global_messages_redelivered_total", counter, "", "Deliveries and gets of messages that were delivered before.", func(n *node) float64 { return float64(n.Redelivered) }},
		{"global_messages_acknowledged_total", counter, "", "Acknowledgements of consumers, one for each message.", func(n *node) float64 { return float64(n.Acknowledged) }},

		{"process_resident_memory_bytes", gauge, "node_coarse_metrics", "Resident memory of the process, without mapped files.", func(n *node) float64 { return float64(n.resources.Memory) }},
		{"resident_memory_limit_bytes", gauge, "node_metrics", "Resident memory at which publishers would block, if transient messages alone grew.", func(n *node) float64 { return float64(n.memoryLimit()) }},
		{"disk_space_available_bytes", gauge, "node_coarse_metrics", "Free space in the file system of the data directory.", func(n *node) float64 { return float64(n.resources.DiskFree) }},
		{"process_open_fds", gauge, "node_coarse_metrics", "File descriptors of the process.", func(n *node) float64 { return float64(n.resources.Files) }},
		{"process_max_fds", gauge, "node_metrics", "File descriptors that the process may have.", func(n *node) float64 { return float64(n.resources.FileLimit) }},
		{"process_open_tcp_sockets", gauge, "node_coarse_metrics", "Open sockets of every listener.", func(n *node) float64 { return float64(n.resources.Sockets) }},
		{"process_max_tcp_sockets", gauge, "node_metrics", "Sockets beyond which clients are refused.", func(n *node) float64 { return float64(n.resources.SocketLimit) }},
		{"erlang_uptime_seconds", gauge, "node_metrics", "Time since the broker began to serve.", func(n *node) float64 { return n.uptime.Seconds() }},
		{"alarms_memory_used_watermark", gauge, "", "1 while publishers wait because transient messages fill limits.memoryBytes.", func(n *node) float64 { return metrics.OneIf(n.memoryAlarm) }},
		{"alarms_free_disk_space_watermark", gauge, "", "1 while publishers wait because the disk is full.", func(n *node) float64 { return metrics.OneIf(n.diskAlarm) }},
		{"alarms_file_descriptor_limit", gauge, "", "Always 0: a lack of file descriptors refuses connections and blocks no publisher.", func(*node) float64 { return 0 }},
		{"unreachable_cluster_peers_count", gauge, "", "Members of the cluster that do not respond.", func(n *node) float64 { return float64(n.unreachablePeers) }},

		{"raft_bytes_written", counter, "ra_metrics", "Bytes written to the journal, which all raft groups share.", func(n *node) float64 { return float64(n.journalBytes) }},
		{"raft_max_num_segments", gauge, "", "The highest rabbitmq_raft_num_segments of a raft group.", func(n *node) float64 { return float64(n.raft.Segments) }},
		{"raft_max_commit_latency_seconds", gauge, "", "The highest rabbitmq_raft_commit_latency_seconds of a raft group.", func(n *node) float64 { return n.raft.CommitLatency.Seconds() }},
	},
}

func readNode(s *scrape) node {
	h := s.options.Hub
	n := node{
		Counters: s.options.Counters(), resources: s.options.Node(), raft: sumRaftGroups(s), journalBytes: h.Storage().JournalStats().Bytes,
		messageMemoryLeft: h.Limits().MemoryBytes - h.Storage().MemoryBytes(), uptime: time.Since(s.started),
	}
	n.memoryAlarm, n.diskAlarm = h.Storage().Alarms()
	members := new(h.Node().Members()).Census()
	n.unreachablePeers = members.Members - members.Responding
	if s.view == detailed { // no family has the totals of objects
		return n
	}
	n.queues = s.queueTotals()
	for _, c := range s.connections() {
		summary := c.Summary()
		n.connections++
		n.channels += summary.Channels
		n.publishers += summary.Publishers
	}
	return n
}

// memoryLimit returns the resident memory at which the memory alarm would begin, but no more than the process may have.
// Dashboards subtract the resident memory from it to show what is left before publishers block, and the alarm here counts
// only transient messages.
func (n *node) memoryLimit() int64 {
	limit := n.resources.Memory + n.messageMemoryLeft
	if n.resources.MemoryLimit > 0 {
		return min(limit, n.resources.MemoryLimit)
	}
	return limit
}
