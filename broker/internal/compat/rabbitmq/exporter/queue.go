package exporter

import (
	"cmp"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
)

// A queue has the numbers of a queue.
type queue struct {
	vhost, name               string
	ready, unacked, consumers int
	bytes                     int64
	published                 uint64
}

var queueTable = table[queue]{
	rows:   readQueues,
	labels: func(to []label, q *queue) []label { return append(to, label{"vhost", q.vhost}, label{"queue", q.name}) },
	total:  sumQueues,
	metrics: []metric[queue]{
		{"queue_messages_ready", gauge, "queue_coarse_metrics", "Messages that wait in the queue.", func(q *queue) float64 { return float64(q.ready) }},
		{"queue_messages_unacked", gauge, "queue_coarse_metrics", "Messages delivered and not settled.", func(q *queue) float64 { return float64(q.unacked) }},
		{"queue_messages", gauge, "queue_coarse_metrics", "Messages that wait or are not settled.", func(q *queue) float64 { return float64(q.ready + q.unacked) }},
		{"queue_consumers", gauge, "queue_consumer_count queue_metrics", "Consumers of the queue.", func(q *queue) float64 { return float64(q.consumers) }},
		{"queue_messages_ready_bytes", gauge, "queue_metrics", "Bytes of the messages that wait in the queue.", func(q *queue) float64 { return float64(q.bytes) }},
		{"queue_messages_published_total", counter, "channel_queue_exchange_metrics", "Messages that went to the queue.", func(q *queue) float64 { return float64(q.published) }},
	},
}

// sumQueues returns the totals. Those of published messages include deleted queues, since a counter must not fall.
func sumQueues(s *scrape) queue {
	t := s.queueTotals()
	return queue{ready: t.Ready, unacked: t.Unacked, consumers: t.Consumers, bytes: t.Bytes - t.UnackedBytes, published: s.options.Counters().Routed}
}

// readQueues returns the queues of the wanted virtual hosts that this node leads, by virtual host and name.
func readQueues(s *scrape) (rows []queue) {
	var all []*hub.Queue
	for _, v := range s.options.Hub.VirtualHosts() {
		if len(s.hosts) == 0 || slices.Contains(s.hosts, v.Name()) {
			all = append(v.Queues.AppendWithSubQueues(all), v.Sessions().Queues()...)
		}
	}
	all = slices.DeleteFunc(all, func(q *hub.Queue) bool { return !s.options.Hub.Node().Leads(q) })
	rows = make([]queue, len(all))
	for i, q := range all {
		m := q.Metrics()
		rows[i] = queue{
			vhost: validUTF8(q.VirtualHost()), name: validUTF8(q.Name()),
			ready: m.Ready, unacked: m.Unacked, consumers: m.Consumers, bytes: m.ReadyBytes(), published: m.Published,
		}
	}
	slices.SortFunc(rows, func(a, b queue) int {
		return cmp.Or(strings.Compare(a.vhost, b.vhost), strings.Compare(a.name, b.name))
	})
	return mergeNamesakes(rows)
}

func validUTF8(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }

// mergeNamesakes adds up neighbours with the same labels, which a scrape must not repeat: a declared queue may have the
// name of a session's queue, and names may differ only in invalid UTF-8.
func mergeNamesakes(sorted []queue) []queue {
	merged := sorted[:0]
	for _, q := range sorted {
		n := len(merged) - 1
		if n < 0 || merged[n].name != q.name || merged[n].vhost != q.vhost {
			merged = append(merged, q)
			continue
		}
		sum := &merged[n]
		sum.ready += q.ready
		sum.unacked += q.unacked
		sum.consumers += q.consumers
		sum.bytes += q.bytes
		sum.published += q.published
	}
	return merged
}
