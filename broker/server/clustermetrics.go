package server

import (
	"github.com/turnstone-mq/turnstone/broker/internal/admin/metrics"
)

// exposeCluster registers the metrics that only a member of a cluster has.
func (m *monitor) exposeCluster() {
	if m.hub.Node().Member() != 0 {
		m.Group(m.ofCluster())
		m.Group(m.byPeer())
	}
}

// ofCluster returns the state of the cluster as this node sees it, and the node's part in it.
func (m *monitor) ofCluster() metrics.Group {
	return metrics.Group{
		Metrics: []metrics.Metric{
			{Name: "turnstone_cluster_members", Help: "Members of the cluster, this node included."},
			{Name: "turnstone_cluster_members_responding", Help: "Members that this node has heard from in the last second, itself included."},
			{Name: "turnstone_cluster_lease", Help: "1 while this node has a lease, which it needs to serve clients."},
			{Name: "turnstone_cluster_leaderships", Help: "Raft groups that this node leads."},
			{Name: "turnstone_cluster_groups_leaderless", Help: "Raft groups for which this node knows no leader."},
			{Name: "turnstone_cluster_groups_behind", Help: "Raft groups in which this node lacks more than 1 MiB of the log, needs a snapshot, or knows no leader."},
			{Name: "turnstone_cluster_lag_bytes", Help: "Bytes that this node lacks of the logs that it receives."},
			{Name: "turnstone_cluster_elections_total", Help: "Elections in all raft groups, planned transfers included: the sum of their terms.", Counts: true},
			{Name: "turnstone_cluster_disks_full", Help: "Responding members whose disk is full."},
			{Name: "turnstone_cluster_disks_slow", Help: "Responding members that serve no clients because their disk is much slower than the others."},
			{Name: "turnstone_cluster_leases_lost_total", Help: "Leases that this node has lost, because it was away for 2 seconds or more.", Counts: true},
			{Name: "turnstone_cluster_peer_leases_lost_total", Help: "Leases that other members have lost, also by a crash.", Counts: true},
			{Name: "turnstone_cluster_slowdown", Help: "How many times longer than usual the timeouts between members are, because a member lacks processor time."},
			{Name: "turnstone_cluster_shortcut_messages_total", Help: "Transient messages that this node has sent past the log to the only consumer of a queue.", Counts: true},
			{Name: "turnstone_cluster_parcel_messages_total", Help: "Messages that this node has sent to the clean sessions and exclusive queues of others, once for each node.", Counts: true},
		},
		Read: func(emit metrics.Emit) {
			v := m.hub.Node().Members()
			c, own := v.Census(), v.ProgressOf(m.hub.Node().Member())
			lost, lostByPeers := m.hub.Node().LostLeases()
			emit(nil,
				float64(c.Members), float64(c.Responding), metrics.OneIf(m.hub.Node().HasLease()), float64(len(own.Leads)), float64(c.Leaderless),
				float64(v.Groups-own.CaughtUp), float64(own.LagBytes), float64(m.terms()), float64(c.Full), float64(c.SlowDisks),
				float64(lost), float64(lostByPeers),
				float64(m.hub.Node().Slowdown()), float64(m.hub.Stats().ByShortcut.Load()), float64(m.hub.Stats().Parcelled.Load()),
			)
		},
	}
}

func (m *monitor) terms() (sum uint64) {
	for _, p := range m.hub.Storage().RaftProgress() {
		sum += p.Term
	}
	return sum
}

// byPeer returns each of the other members.
func (m *monitor) byPeer() metrics.Group {
	return metrics.Group{
		Metrics: []metrics.Metric{
			{Name: "turnstone_peer_responds", Help: "1 if this node has heard from the member in the last second."},
			{Name: "turnstone_clock_skew_seconds", Help: "How far the member's clock is ahead of this node's; 0 within 0.1 seconds, absent while it does not respond."},
		},
		Labels: []string{"member"},
		Read: func(emit metrics.Emit) {
			v := m.hub.Node().Members()
			for _, p := range v.ProgressByName() {
				switch {
				case p.Member == m.hub.Node().Member():
				case p.Responds:
					emit([]string{p.Name}, 1, m.hub.Node().ClockAhead(p.Member).Seconds())
				default:
					emit([]string{p.Name}, 0)
				}
			}
		},
	}
}
