package server

import (
	"net/http"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/metrics"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/fate"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A monitor has the metrics of a server.
type monitor struct {
	*metrics.Registry
	server *Server
	hub    *hub.Hub
	totals latestTotals
}

func newMonitor(s *Server) *monitor {
	m := &monitor{Registry: s.broker.Metrics, server: s, hub: s.hub}
	m.expose()
	return m
}

// expose registers the broker's counters. docs/reference/metrics.md is generated from them.
func (m *monitor) expose() {
	stats, t := m.hub.Stats(), m.server.sockets
	m.Counter("turnstone_messages_published_total", "Messages accepted from publishers.", stats.Published.Load)
	m.Counter("turnstone_messages_delivered_total", "Messages delivered to consumers, MQTT QoS 0 included.", stats.Delivered.Load)
	m.Counter("turnstone_messages_refused_total", "Messages that a full queue refused.", stats.Refused.Load)
	m.Counter("turnstone_messages_dropped_total", "MQTT QoS 0 messages dropped for lack of buffer space or of a connection.", stats.Dropped.Load)
	m.Counter("turnstone_messages_overflowed_total", "Messages discarded because a queue, or the queue of an MQTT session, was full.", stats.Fates[fate.Overflowed].Load)
	m.Counter("turnstone_messages_dead_lettered_total", "Messages sent to a dead-letter exchange or a sub-queue.", stats.DeadLettered.Load)
	m.Counter("turnstone_messages_forwarded_total", "Messages that queues have passed on to their forward exchanges.", stats.Forwarded.Load)
	m.Counter("turnstone_messages_duplicate_total", "Messages that queues have dropped within their duplicate windows.", stats.Duplicates.Load)
	m.Counter("turnstone_retained_refused_total", "Messages that were not retained because of limits.retainedMessages or the memory budget.", stats.RetainRefused.Load)
	m.Gauge("turnstone_retained_messages", "Retained messages that are stored.", m.once(m.hub.RetainedCount))
	m.Gauge("turnstone_delayed_messages", "Delayed messages that wait for their delivery time.", m.once(func() int { return int(m.hub.DelayedCount()) }))
	m.Counter("turnstone_sessions_expired_total", "MQTT sessions that expired.", stats.Expired.Load)
	m.Gauge("turnstone_subscriptions_suspended", "Subscriptions of MQTT sessions that are suspended because their users lack the permission.", m.once(m.hub.SuspendedSubscriptions))
	m.Gauge("turnstone_bindings_suspended", "Bindings that this node has suspended because the users who have made them lack a permission.", func() float64 { return float64(m.hub.SuspendedBindings()) })
	m.Counter("turnstone_consumers_denied_total", "Consumers that were ended because their users lost a permission.", m.hub.Uses().Ended)
	m.Counter("turnstone_messages_withheld_total", "Queued messages withheld from MQTT sessions whose users lost the permission.", stats.Withheld.Load)
	m.Gauge("turnstone_durable_body_bytes", "Bodies of durable messages kept in memory.", func() float64 { return float64(m.hub.Storage().BodyBytes()) })
	m.exposeBudget()
	m.Gauge("turnstone_alarm_memory", "1 while publishers wait because messages fill limits.memoryBytes, or the share of their virtual host.", func() float64 { low, _ := m.hub.Storage().Alarms(); return metrics.OneIf(low) })
	m.Gauge("turnstone_alarm_disk", "1 while publishers wait because the disk is full, or too few members of the cluster have room.", func() float64 { _, low := m.hub.Storage().Alarms(); return metrics.OneIf(low) })
	m.Gauge("turnstone_metadata_revision", "Revision of the metadata.", func() float64 { return float64(m.hub.Catalog().Revision()) })
	m.Counter("turnstone_metadata_skipped_total", "Commands of the catalogue that were skipped because they cannot be decoded. The log names their objects.", m.hub.Catalog().Skipped)
	m.Gauge("turnstone_sockets", "Open sockets of every listener.", func() float64 { open, _ := t.Sockets(); return float64(open) })
	m.Counter("turnstone_sockets_accepted_total", "Sockets accepted by any listener.", t.Accepted.Load)
	m.Counter("turnstone_sockets_refused_total", "Sockets closed at once because of limits.connections.", t.Refused.Load)
	m.Counter("turnstone_tls_handshake_failures_total", "TLS handshakes that did not complete.", t.HandshakeFailures.Load)
	m.Counter("turnstone_internal_errors_total", "Panics that ended a connection or a request, or kept a message from being examined.", crash.Contained)
	m.Counter("turnstone_reload_failures_total", "Changed TLS or configuration files that could not be used.", m.server.reloadFailures.Load)
	m.Gauge("turnstone_tls_certificate_not_after_seconds", "When the current certificate expires, in seconds since 1970; 0 without TLS.", m.server.sockets.Certificates.NotAfter)
	m.Counter("turnstone_authentication_failures_total", "Logins with a wrong name, password or certificate.", m.hub.Authority().Failures)
	m.Counter("turnstone_access_tokens_accepted_total", "Signatures, keys and tokens of Service Bus clients that were accepted.", m.hub.SharedAccess().Accepted.Load)
	m.Counter("turnstone_access_tokens_refused_total", "Signatures, keys and tokens of Service Bus clients that were refused.", m.hub.SharedAccess().Refused.Load)
	m.Counter("turnstone_password_verifications_total", "Passwords verified against a hash; cached ones are not counted.", m.hub.Authority().Verifications)
	m.Counter("turnstone_rates_slowed_total", "Times that a rate limit slowed a publisher.", stats.RateSlowed.Load)
	m.Counter("turnstone_rates_dropped_total", "Messages that were dropped or refused because of a rate.", stats.RateDropped.Load)
	m.Counter("turnstone_rates_disconnected_total", "Connections that were ended because of a rate.", stats.RateEnded.Load)
	m.Counter("turnstone_connects_too_fast_total", "Connections refused because their client or user connects too often.", stats.ConnectsRefused.Load)
	m.Counter("turnstone_user_connections_refused_total", "Connections refused because their user is at its connection limit.", stats.UserFull.Load)
	m.Counter("turnstone_binding_rule_failures_total", "Filters and actions of bindings that failed on a message, which was then set aside.", stats.RulesFailed.Load)
	m.Counter("turnstone_events_published_total", "Events of clients that were published below $events/.", stats.EventsPublished.Load)
	m.Counter("turnstone_events_dropped_total", "Events of clients that were dropped because too many waited, or their node had lost its lease.", stats.EventsDropped.Load)
	m.Gauge("turnstone_journal_segments", "Segments of the journal on disk.", func() float64 { return float64(m.hub.Storage().JournalSegments()) })
	m.exposeWatchdog(m.Registry)
	m.exposeJournal()
	m.exposeScrubber()
	m.exposeBans()
	m.exposeFleets()
	m.Group(m.overQueues())
	m.Group(m.byFate())
	m.Group(m.byProtocol())
	m.Group(m.byLoginSource())
	m.Group(m.byAuditCategory())
	m.Group(m.byLink())
	m.Group(m.byRule())
	for _, r := range m.server.frontEnds {
		for _, c := range r.Counters() {
			m.Counter(c.Name, c.Help, c.Value.Load)
		}
	}
	m.exposeCluster()
}

// once returns a gauge for things that every member of a cluster has. Only the leader of the metadata counts them, so that the sum
// over the nodes is right.
func (m *monitor) once(count func() int) func() float64 {
	return func() float64 {
		if !m.hub.Node().IsMetadataLeader() {
			return 0
		}
		return float64(count())
	}
}

func (m *monitor) exposeJournal() {
	stats := m.hub.Storage().JournalStats
	m.Counter("turnstone_journal_commits_total", "Group commits, with or without an fsync.", func() uint64 { return stats().Commits })
	m.Counter("turnstone_journal_direct_commits_total", "Group commits that bypassed the page cache, because nothing was read from the journal.", func() uint64 { return stats().Direct })
	m.Counter("turnstone_journal_commits_without_fsync_total", "Group commits that confirmed messages before they were durable, as durability interval or none asks.", func() uint64 { return stats().Relaxed })
	m.Gauge("turnstone_journal_unsynced_bytes", "Bytes that were confirmed and are not durable yet.", func() float64 { return float64(stats().Unsynced) })
	m.Counter("turnstone_journal_records_total", "Records written to the journal.", func() uint64 { return stats().Records })
	m.Counter("turnstone_journal_bytes_total", "Bytes written to the journal.", func() uint64 { return stats().Bytes })
	m.Counter("turnstone_journal_full_total", "Times that the disk was full.", func() uint64 { return stats().Refused })
	m.Gauge("turnstone_journal_waiting_bytes", "Bytes of appends that are not on the disk yet.", func() float64 { return float64(stats().Waiting) })
	m.Gauge("turnstone_journal_sync_pending_seconds", "How long the present write and fsync has taken; 0 when there is none.", func() float64 { return stats().SyncPending.Seconds() })
	m.Histogram("turnstone_journal_sync_seconds", "How long writes with their fsync took.", func() metrics.Histogram {
		v := stats()
		h := metrics.Histogram{Counts: v.SyncTimes[:], Sum: v.SyncTime.Seconds()}
		for i := range len(v.SyncTimes) - 1 {
			h.Bounds = append(h.Bounds, float64(uint64(1)<<i)/1e6)
		}
		return h
	})
}

func (m *monitor) exposeBans() {
	bans := m.hub.Authority().Bans()
	m.Gauge("turnstone_bans", "Bans that are stored.", m.once(bans.Count))
	m.Counter("turnstone_ban_refusals_total", "Logins that a ban has refused.", bans.Refusals)
	m.Counter("turnstone_automatic_bans_total", "Bans of MQTT clients that have reconnected too often.", m.server.bans.Banned.Load)
	m.Counter("turnstone_automatic_bans_failed_total", "Automatic bans that could not be stored.", m.server.bans.Failed.Load)
}

func (m *monitor) exposeScrubber() {
	c := &m.server.scrubbed
	m.Counter("turnstone_scrub_bytes_total", "Bytes of stored files that were read in the background to find damage.", c.Bytes.Load)
	m.Counter("turnstone_scrub_passes_total", "Completed passes over all stored files.", c.Passes.Load)
	m.Counter("turnstone_scrub_damage_total", "Damaged files that were found, replaced or not.", c.Found.Load)
	m.Gauge("turnstone_damaged_files", "Damaged files that have not been replaced.", func() float64 { return float64(c.Damaged.Load()) })
	m.Counter("turnstone_replica_comparisons_total", "Digests of other replicas that this node compared with its own as a leader.", c.Compared.Load)
	m.Counter("turnstone_replica_mismatches_total", "Digests of other replicas that differed from this node's after the same entry.", c.Mismatches.Load)
}

func (m *monitor) exposeWatchdog(to *metrics.Registry) {
	to.Gauge("turnstone_stuck_components", "Components, such as a router or a shard, that have made no progress for health.stuckSeconds.",
		func() float64 { return float64(m.server.watchdog.Verdict().Stuck) })
}

// handler serves the default metrics. A stuck broker has only the process's and the watchdog's metrics: the others take
// locks that may never be released.
func (m *monitor) handler() http.Handler {
	lockFree := metrics.New(m.server.options.Version, m.server.options.Commit)
	m.exposeWatchdog(lockFree)
	all, few := m.Handler(), lockFree.Handler()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if m.server.isStuck() {
			few.ServeHTTP(w, r)
		} else {
			all.ServeHTTP(w, r)
		}
	})
}

// overQueues returns the totals of the queues that this node leads.
func (m *monitor) overQueues() metrics.Group {
	return metrics.Group{
		Metrics: []metrics.Metric{
			{Name: "turnstone_queues", Help: "Queues, those of MQTT sessions included."},
			{Name: "turnstone_queue_messages_ready", Help: "Messages that wait in queues."},
			{Name: "turnstone_queue_messages_unacked", Help: "Messages delivered and not settled."},
			{Name: "turnstone_queue_bytes", Help: "Bytes of the messages in queues."},
			{Name: "turnstone_consumers", Help: "Consumers of queues, connected MQTT sessions included."},
			{Name: "turnstone_dead_letters_pending", Help: "Dead letters that wait in their source queue because no queue accepts them."},
			{Name: "turnstone_messages_set_aside", Help: "Messages in sub-queues, which wait until they are returned, discarded or consumed."},
			{Name: "turnstone_sessions", Help: "MQTT sessions, connected or not."},
		},
		Read: func(emit metrics.Emit) {
			t := m.queueTotals()
			emit(nil, float64(t.Queues), float64(t.Ready), float64(t.Unacked), float64(t.Bytes), float64(t.Consumers), float64(t.DeadLetters), float64(t.SetAside), float64(t.Sessions))
		},
	}
}

// byFate counts the messages that have left the queues which this node led at the time.
func (m *monitor) byFate() metrics.Group {
	return metrics.Group{
		Metrics: []metrics.Metric{{Name: "turnstone_messages_left_total", Help: "Messages that have left queues and MQTT sessions, by fate.", Counts: true}},
		Labels:  []string{"fate"},
		Read: func(emit metrics.Emit) {
			for f := range fate.Fate(fate.Number) {
				emit([]string{f.String()}, float64(m.hub.Stats().Fates[f].Load()))
			}
		},
	}
}

// byQueueAndFate returns the fates that have occurred in each queue that this node leads, on request.
func (m *monitor) byQueueAndFate() metrics.Group {
	return metrics.Group{
		Metrics: []metrics.Metric{{Name: "turnstone_queue_left_total", Help: "Messages that have left the queue, by fate.", Counts: true}},
		Labels:  []string{"vhost", "queue", "fate"},
		Read: func(emit metrics.Emit) {
			for _, q := range m.hub.Inspect("") {
				for f, n := range q.Fates {
					if q.Led && n > 0 {
						emit([]string{q.VirtualHost, q.Name, fate.Fate(f).String()}, float64(n))
					}
				}
			}
		},
	}
}

// byProtocol counts authenticated connections.
func (m *monitor) byProtocol() metrics.Group {
	return metrics.Group{
		Metrics: []metrics.Metric{{Name: "turnstone_connections", Help: "Authenticated connections."}},
		Labels:  []string{"protocol"},
		Read: func(emit metrics.Emit) {
			for _, r := range m.server.frontEnds {
				emit([]string{r.Name}, float64(r.Count()))
			}
		},
	}
}

// byQueue returns each queue that this node leads, on request.
func (m *monitor) byQueue() metrics.Group {
	return metrics.Group{
		Metrics: []metrics.Metric{
			{Name: "turnstone_queue_ready", Help: "Messages that wait in the queue."},
			{Name: "turnstone_queue_unacked", Help: "Messages delivered and not settled."},
			{Name: "turnstone_queue_size_bytes", Help: "Bytes of the messages in the queue."},
			{Name: "turnstone_queue_consumers", Help: "Consumers of the queue."},
			{Name: "turnstone_queue_published_total", Help: "Messages enqueued since the queue was opened.", Counts: true},
			{Name: "turnstone_queue_delivered_total", Help: "Messages delivered since the queue was opened.", Counts: true},
			{Name: "turnstone_queue_settled_total", Help: "Messages settled since the queue was opened.", Counts: true},
			{Name: "turnstone_queue_dead_letters_pending", Help: "Dead letters of the queue that wait, because no other queue takes them."},
			{Name: "turnstone_queue_scheduled", Help: "Messages of a work queue that wait for the time that they name."},
			{Name: "turnstone_queue_deferred", Help: "Messages of a work queue that wait until a consumer asks for them."},
			{Name: "turnstone_queue_retrying", Help: "Messages of a work queue that have come back and wait for their next delivery."},
			{Name: "turnstone_queue_sub_queue_messages", Help: "Messages in the queue's sub-queue."},
			{Name: "turnstone_queue_state_bytes", Help: "Memory of the queue's annotations, states of groups and IDs in its duplicate window."},
		},
		Labels: []string{"vhost", "queue"},
		Read: func(emit metrics.Emit) {
			for _, q := range m.hub.Inspect("") {
				if !q.Led {
					continue
				}
				values := []float64{
					float64(q.Ready), float64(q.Unacked), float64(q.Bytes), float64(q.Consumers),
					float64(q.Published), float64(q.Delivered), float64(q.Settled), float64(q.DeadLetters),
				}
				if q.Scheduled+q.Deferred+q.Retrying+q.SubQueueMessages > 0 || q.StateBytes > 0 { // other queues have no such series
					values = append(values, float64(q.Scheduled), float64(q.Deferred), float64(q.Retrying), float64(q.SubQueueMessages), float64(q.StateBytes))
				}
				emit([]string{q.VirtualHost, q.Name}, values...)
			}
		},
	}
}

// largestOwners is how many users and virtual hosts the metrics name.
const largestOwners = 10

// exposeBudget registers the metrics of the memory budget.
func (m *monitor) exposeBudget() {
	b := m.hub.Budget()
	m.Gauge("turnstone_memory_budget_bytes", "The memory that clients may cause: limits.memoryBudgetBytes, or its default.", func() float64 { return float64(b.Limit()) })
	m.Group(metrics.Group{
		Labels: []string{"kind"},
		Metrics: []metrics.Metric{
			{Name: "turnstone_memory_used_bytes", Help: "The part of the memory budget that is in use, by kind."},
			{Name: "turnstone_memory_refusals_total", Help: "Requests that were refused because their share of the memory budget was used up, by kind.", Counts: true},
		},
		Read: func(emit metrics.Emit) {
			for _, k := range b.Kinds() {
				emit([]string{k.Kind.String()}, float64(k.Bytes), float64(k.Refused))
			}
		},
	})
	m.Group(m.byOwner())
	m.Group(m.byBacklog())
	m.Gauge("turnstone_scratch_bytes", "The size of the files with transient messages and messages of stalled links that have left memory.", func() float64 { return float64(m.hub.Storage().ScratchBytes()) })
}

// byBacklog returns the metrics of the large backlogs.
func (m *monitor) byBacklog() metrics.Group {
	return metrics.Group{
		Labels: []string{"vhost", "queue", "consumer"},
		Metrics: []metrics.Metric{
			{Name: "turnstone_backlog_fill_ratio", Help: "The used part of a backlog's share, for up to 20 backlogs that have used half. At 1 the queue's publishers wait."},
		},
		Read: func(emit metrics.Emit) {
			for _, b := range m.hub.LargeBacklogs() {
				emit([]string{b.Queue.VirtualHost(), b.Queue.Name(), b.ConsumerName()}, b.Fill)
			}
		},
	}
}

// byOwner returns the metrics of the largest users and virtual hosts.
func (m *monitor) byOwner() metrics.Group {
	return metrics.Group{
		Labels:  []string{"owner", "name"},
		Metrics: []metrics.Metric{{Name: "turnstone_memory_largest_bytes", Help: "The memory of the ten users and virtual hosts that hold most; owner is user or vhost."}},
		Read: func(emit metrics.Emit) {
			for _, o := range m.hub.Budget().Largest(largestOwners) {
				owner := "user"
				if o.VirtualHost {
					owner = "vhost"
				}
				emit([]string{owner, o.Name}, float64(o.Bytes))
			}
		},
	}
}

// A scrape needs the totals of all queues twice, under our names and under RabbitMQ's. With more than maxExactQueues, one
// walk over the queues serves all readers for maxTotalsAge.
const (
	maxExactQueues = 2000
	maxTotalsAge   = time.Second
)

// latestTotals has the result of the latest walk.
type latestTotals struct {
	mu     sync.Mutex // guards all fields; held during a walk
	totals hub.QueueTotals
	at     time.Time
}

// queueTotals returns the sums over the queues that this node leads.
func (m *monitor) queueTotals() hub.QueueTotals {
	l := &m.totals
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.totals.Queues <= maxExactQueues || time.Since(l.at) >= maxTotalsAge {
		l.totals, l.at = m.hub.LedTotals(), time.Now()
	}
	return l.totals
}
