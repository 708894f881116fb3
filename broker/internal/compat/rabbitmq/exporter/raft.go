package exporter

import (
	"strconv"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// raftTable has a row for each raft group. RabbitMQ has a group for each quorum queue; here the queues share the groups of
// the shards, so the label "queue" names a shard, or the metadata.
var raftTable = table[raftgroup.Progress]{
	rows:   func(s *scrape) []raftgroup.Progress { return s.options.Hub.Storage().RaftProgress() },
	labels: func(to []label, p *raftgroup.Progress) []label { return append(to, label{"queue", groupName(p.Group)}) },
	total:  sumRaftGroups,
	metrics: []metric[raftgroup.Progress]{
		{"raft_term", counter, "ra_metrics", "Term of the raft group; each start of the broker begins a new one.", func(p *raftgroup.Progress) float64 { return float64(p.Term) }},
		{"raft_last_written_index", counter, "ra_metrics", "Newest entry of the raft group in the journal.", func(p *raftgroup.Progress) float64 { return float64(p.Written) }},
		{"raft_commit_index", counter, "ra_metrics", "Newest committed entry of the raft group.", func(p *raftgroup.Progress) float64 { return float64(p.Committed) }},
		{"raft_last_applied", counter, "ra_metrics", "Newest entry that the raft group has applied.", func(p *raftgroup.Progress) float64 { return float64(p.Applied) }},
		{"raft_snapshot_index", counter, "ra_metrics", "Newest entry in the raft group's checkpoint.", func(p *raftgroup.Progress) float64 { return float64(p.Checkpoint) }},
		{"raft_commit_latency_seconds", gauge, "ra_metrics", "Time from the write of a recent entry until it was committed and applied.", func(p *raftgroup.Progress) float64 { return p.CommitLatency.Seconds() }},
		{"raft_num_segments", gauge, "ra_metrics", "Segments of the journal with entries of the raft group.", func(p *raftgroup.Progress) float64 { return float64(p.Segments) }},

		// The names before RabbitMQ 4.2.
		{"raft_term_total", counter, "ra_metrics", "The same as rabbitmq_raft_term.", func(p *raftgroup.Progress) float64 { return float64(p.Term) }},
		{"raft_log_last_written_index", gauge, "ra_metrics", "The same as rabbitmq_raft_last_written_index.", func(p *raftgroup.Progress) float64 { return float64(p.Written) }},
		{"raft_log_commit_index", gauge, "ra_metrics", "The same as rabbitmq_raft_commit_index.", func(p *raftgroup.Progress) float64 { return float64(p.Committed) }},
		{"raft_log_last_applied_index", gauge, "ra_metrics", "The same as rabbitmq_raft_last_applied.", func(p *raftgroup.Progress) float64 { return float64(p.Applied) }},
		{"raft_log_snapshot_index", gauge, "ra_metrics", "The same as rabbitmq_raft_snapshot_index.", func(p *raftgroup.Progress) float64 { return float64(p.Checkpoint) }},
		{"raft_entry_commit_latency_seconds", gauge, "ra_metrics", "The same as rabbitmq_raft_commit_latency_seconds.", func(p *raftgroup.Progress) float64 { return p.CommitLatency.Seconds() }},
	},
}

func groupName(id uint32) string {
	if id == 0 {
		return "metadata"
	}
	return "shard-" + strconv.FormatUint(uint64(id), 10)
}

// sumRaftGroups returns the sums of the groups' terms and indexes, and the maximum of their latencies and segments.
func sumRaftGroups(s *scrape) (sum raftgroup.Progress) {
	for _, p := range s.options.Hub.Storage().RaftProgress() {
		sum.Term += p.Term
		sum.Written += p.Written
		sum.Committed += p.Committed
		sum.Applied += p.Applied
		sum.Checkpoint += p.Checkpoint
		sum.CommitLatency = max(sum.CommitLatency, p.CommitLatency)
		sum.Segments = max(sum.Segments, p.Segments)
	}
	return sum
}
