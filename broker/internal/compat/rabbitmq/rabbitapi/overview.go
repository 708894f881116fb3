package rabbitapi

import (
	"cmp"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func (a *API) overview(r *request) error {
	cluster, err := a.service.ClusterStatus(r.Context(), r.caller)
	if err != nil {
		return err
	}
	history, err := a.service.History(r.caller, 3*management.SampleInterval)
	if err != nil {
		return err
	}
	s, t, listeners := cluster.Status, cluster.Totals, []listener{}
	for _, n := range cluster.Nodes {
		listeners = append(listeners, listenersOf(n.Status)...)
	}
	return r.reply(fields{
		"rabbitmq_version": rabbitVersion, "management_version": rabbitVersion, "product_name": "Turnstone", "product_version": a.options.Version,
		"erlang_version": "", "erlang_full_version": "", "cluster_name": a.service.Cluster.Name(), "cluster_tags": a.catalogue.clusterTags(r), "node": s.Name, "rates_mode": "basic",
		"crypto_lib_version": "", "default_queue_type": object.QueueClassic, "is_op_policy_updating_enabled": true, "node_tags": fields{},
		"disable_stats": false, "enable_queue_totals": true, "statistics_db_event_queue": 0, "exchange_types": exchangeTypes(),
		"object_totals": fields{"connections": t.Connections, "channels": t.Channels, "exchanges": t.Exchanges, "queues": t.Queues, "consumers": t.Consumers},
		"queue_totals":  queueTotals(t, history.Samples), "message_stats": messageStats(s), "churn_rates": churn(s),
		"listeners": listeners, "contexts": []fields{},
	})
}

func exchangeTypes() (all []fields) {
	for _, name := range object.ExchangeTypes {
		all = append(all, fields{"name": name, "description": "Exchange of type " + name, "enabled": true})
	}
	return all
}

// setFigure sets a figure and its rate.
func (f fields) setFigure(name string, value any, rate float64) {
	f[name], f[name+"_details"] = value, details{rate}
}

// queueTotals returns the depths of all queues, with their growth between the last two samples.
func queueTotals(t client.Totals, samples []client.Sample) fields {
	var ready, unacked float64
	if n := len(samples); n >= 2 && samples[n-1].Time.After(samples[n-2].Time) {
		from, to := samples[n-2], samples[n-1]
		seconds := to.Time.Sub(from.Time).Seconds()
		ready, unacked = float64(to.Ready-from.Ready)/seconds, float64(to.Unacked-from.Unacked)/seconds
	}
	return depthsOf(t, ready, unacked)
}

// depthsOf returns the depths of some queues, with their growth in a second.
func depthsOf(t client.Totals, ready, unacked float64) fields {
	f := fields{}
	f.setFigure("messages", t.Ready+t.Unacked, ready+unacked)
	f.setFigure("messages_ready", t.Ready, ready)
	f.setFigure("messages_unacknowledged", t.Unacked, unacked)
	return f
}

// messageStats returns the counters of messages; for a caller that sees no counters, the rates of its queues.
func messageStats(s client.Status) fields {
	c, r := s.Counters, s.Rates
	if c == nil {
		return fields{"publish_details": details{r.Received}, "deliver_get_details": details{r.Delivered}, "ack_details": details{r.Acknowledged}}
	}
	f := fields{}
	f.setFigure("publish", c.Received, r.Received)
	f.setFigure("confirm", c.Confirmed, r.Confirmed)
	f.setFigure("drop_unroutable", c.UnroutableDropped, r.UnroutableDropped)
	f.setFigure("return_unroutable", c.UnroutableReturned, r.UnroutableReturned)
	f.setFigure("deliver", c.DeliveredManualAck, r.DeliveredManualAck)
	f.setFigure("deliver_no_ack", c.DeliveredAutoAck, r.DeliveredAutoAck)
	f.setFigure("get", c.GetManualAck, r.GetManualAck)
	f.setFigure("get_no_ack", c.GetAutoAck, r.GetAutoAck)
	f.setFigure("get_empty", c.GetEmpty, r.GetEmpty)
	f.setFigure("deliver_get", c.Delivered+c.GetManualAck+c.GetAutoAck, r.Delivered+r.GetManualAck+r.GetAutoAck)
	f.setFigure("redeliver", c.Redelivered, r.Redelivered)
	f.setFigure("ack", c.Acknowledged, r.Acknowledged)
	return f
}

// churn returns the counters of connections, channels and queues, if the caller sees them.
func churn(s client.Status) fields {
	f := fields{}
	if c, r := s.Counters, s.Rates; c != nil {
		f.setFigure("connection_created", c.ConnectionsOpened, r.ConnectionsOpened)
		f.setFigure("connection_closed", c.ConnectionsClosed, r.ConnectionsClosed)
		f.setFigure("channel_created", c.ChannelsOpened, r.ChannelsOpened)
		f.setFigure("channel_closed", c.ChannelsClosed, r.ChannelsClosed)
		f.setFigure("queue_declared", c.QueuesDeclared, r.QueuesDeclared)
		f.setFigure("queue_created", c.QueuesCreated, r.QueuesCreated)
		f.setFigure("queue_deleted", c.QueuesDeleted, r.QueuesDeleted)
	}
	return f
}

type listener struct {
	Node     string `json:"node"`
	Protocol string `json:"protocol"`
	Address  string `json:"ip_address"`
	Port     int    `json:"port"`
	TLS      bool   `json:"tls"`
}

// protocols has RabbitMQ's names for the protocols of each scheme. A Unix socket has no port, and is not listed.
var protocols = map[string][]string{
	"amqp": {"amqp"}, "amqps": {"amqp/ssl"}, "mqtt": {"mqtt"}, "mqtts": {"mqtt/ssl"}, "http": {"http"}, "https": {"https"},
	"ws": {"http/web-mqtt", "http/web-amqp"}, "wss": {"https/web-mqtt", "https/web-amqp"}, "tcp": {"amqp", "mqtt"}, "tls": {"amqp/ssl", "mqtt/ssl"},
	"sb": {"amqp", "mqtt"}, "sbs": {"amqp/ssl", "mqtt/ssl"},
	"stomp": {"stomp"}, "stomps": {"stomp/ssl"}, "stompws": {"http/web-stomp"}, "stompwss": {"https/web-stomp"},
	"openwire": {"openwire"}, "openwires": {"openwire/ssl"}, // which RabbitMQ does not have
}

// listenersOf returns the listeners, if the caller sees them; never nil.
func listenersOf(s client.Status) []listener {
	all := []listener{}
	for _, l := range cmp.Or(s.Node, new(client.Node)).Listeners {
		host, port := splitAddress(l.Address)
		for _, protocol := range protocols[l.Scheme] {
			all = append(all, listener{s.Name, protocol, host, port, strings.HasSuffix(protocol, "/ssl") || strings.HasPrefix(protocol, "https")})
		}
	}
	slices.SortStableFunc(all, func(a, b listener) int { return strings.Compare(a.Protocol, b.Protocol) })
	return all
}
