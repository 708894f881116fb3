package rabbitapi

import (
	"iter"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
)

type consumer struct {
	Tag           string          `json:"consumer_tag"`
	Queue         queueName       `json:"queue"`
	Channel       consumerChannel `json:"channel_details"`
	AckRequired   bool            `json:"ack_required"`
	Exclusive     bool            `json:"exclusive"`
	Active        bool            `json:"active"`
	Activity      string          `json:"activity_status"`
	Prefetch      int             `json:"prefetch_count"`
	TimeoutMillis int64           `json:"consumer_timeout"`
	Arguments     fields          `json:"arguments"`
}

type queueName struct {
	VirtualHost string `json:"vhost"`
	Name        string `json:"name"`
}

type consumerChannel struct {
	Name       string `json:"name"`
	Number     int    `json:"number"`
	Connection string `json:"connection_name"`
	Node       string `json:"node"`
	User       string `json:"user"`
	PeerHost   string `json:"peer_host"`
	PeerPort   int    `json:"peer_port"`
}

func (a *API) consumerOf(c client.Consumer, timeoutMillis int64) consumer {
	p := peerOf(c.Connection, c.Peer, c.Local)
	out := consumer{
		Tag: c.Tag, Queue: queueName{c.VirtualHost, c.Queue}, AckRequired: c.AckRequired, Exclusive: c.Exclusive, Active: c.Active, Activity: "up",
		Prefetch: c.Prefetch, TimeoutMillis: timeoutMillis, Arguments: fields{},
		Channel: consumerChannel{
			Name: channelName(p, c.Channel), Number: c.Channel, Connection: p.Name, Node: a.options.Node, User: c.User, PeerHost: p.Host, PeerPort: p.Port,
		},
	}
	if !c.Active {
		out.Activity = "waiting"
	}
	if c.Priority != 0 {
		out.Arguments["x-priority"] = c.Priority
	}
	return out
}

// consumerTimeout returns the milliseconds for which a consumer of a queue may hold a delivery; zero is no limit.
func (a *API) consumerTimeout(q client.Queue) int64 {
	if q.Session {
		return 0
	}
	if millis, ok, err := q.Effective.Int("x-consumer-timeout"); ok && err == nil {
		return millis
	}
	return max(a.options.ConsumerTimeoutMillis(), 0)
}

// consumers returns the consumers of a query, with connected MQTT sessions.
func (a *API) consumers(r *request, q management.Query) (iter.Seq[consumer], error) {
	q.Sessions = true
	l, err := a.service.Consumers(r.caller, q)
	if err != nil {
		return nil, err
	}
	queues, err := a.queues(r.caller, management.Query{VirtualHost: q.VirtualHost, Sort: "consumers", Reverse: true})
	if err != nil {
		return nil, err
	}
	timeouts := make(map[queueName]int64)
	for queue := range queues.Items {
		if queue.Consumers == 0 {
			break // the rest has none either
		}
		timeouts[queueName{queue.VirtualHost, queue.Name}] = a.consumerTimeout(queue)
	}
	return management.Map(l.Items, func(c client.Consumer) consumer { return a.consumerOf(c, timeouts[queueName{c.VirtualHost, c.Queue}]) }), nil
}

func (a *API) listConsumers(r *request) error {
	consumers, err := a.consumers(r, r.scope())
	if err != nil {
		return err
	}
	return serveList(r, consumers)
}
