package exporter

import (
	"strconv"

	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
)

// connectionTable has no total: a sum of bytes would fall whenever a connection ends. RabbitMQ, too, names a connection in
// the label "channel".
var connectionTable = table[endpoint.Summary]{
	rows: readConnections,
	labels: func(to []label, c *endpoint.Summary) []label {
		return append(to, label{"channel", strconv.FormatUint(c.ID, 10)})
	},
	metrics: []metric[endpoint.Summary]{
		{"connection_incoming_bytes_total", counter, "connection_coarse_metrics", "Bytes read from the connection; not in /metrics.", func(c *endpoint.Summary) float64 { return float64(c.Received) }},
		{"connection_outgoing_bytes_total", counter, "connection_coarse_metrics", "Bytes written to the connection; not in /metrics.", func(c *endpoint.Summary) float64 { return float64(c.Sent) }},
		{"connection_channels", gauge, "connection_metrics", "Open channels of the connection; not in /metrics.", func(c *endpoint.Summary) float64 { return float64(c.Channels) }},
	},
}

func readConnections(s *scrape) []endpoint.Summary {
	rows := make([]endpoint.Summary, len(s.connections()))
	for i, c := range s.connections() {
		rows[i] = c.Summary()
	}
	return rows
}

// A channel has the numbers of a channel of AMQP 0-9-1 or a session of AMQP 1.0.
type channel struct {
	name                                         string // the connection's ID, a dot, and the channel's number
	consumers, unacked, prefetch, globalPrefetch int
}

var channelTable = table[channel]{
	rows:   readChannels,
	labels: func(to []label, c *channel) []label { return append(to, label{"channel", c.name}) },
	total:  sumChannels,
	metrics: []metric[channel]{
		{"channel_consumers", gauge, "channel_metrics", "Consumers of the channel.", func(c *channel) float64 { return float64(c.consumers) }},
		{"channel_messages_unacked", gauge, "channel_metrics", "Deliveries of the channel that are not settled.", func(c *channel) float64 { return float64(c.unacked) }},
		{"consumer_prefetch", gauge, "channel_metrics", "Prefetch of each new consumer of the channel; 0 is no limit.", func(c *channel) float64 { return float64(c.prefetch) }},
		{"channel_prefetch", gauge, "channel_metrics", "Prefetch of the channel's consumers together; 0 is no limit.", func(c *channel) float64 { return float64(c.globalPrefetch) }},
	},
}

func readChannels(s *scrape) (rows []channel) {
	for _, connection := range s.connections() {
		for _, d := range connection.ListChannels() {
			name := strconv.FormatUint(connection.Summary().ID, 10) + "." + strconv.Itoa(d.Number)
			rows = append(rows, channel{name, d.Consumers, d.Unacked, d.Prefetch, d.GlobalPrefetch})
		}
	}
	return rows
}

func sumChannels(s *scrape) (sum channel) {
	for _, connection := range s.connections() {
		for _, d := range connection.ListChannels() {
			sum.consumers += d.Consumers
			sum.unacked += d.Unacked
			sum.prefetch += d.Prefetch
			sum.globalPrefetch += d.GlobalPrefetch
		}
	}
	return sum
}
