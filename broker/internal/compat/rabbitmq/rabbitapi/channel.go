package rabbitapi

import (
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
)

type channel struct {
	Name           string `json:"name"`
	Number         int    `json:"number"`
	Node           string `json:"node"`
	VirtualHost    string `json:"vhost"`
	User           string `json:"user"`
	Actor          string `json:"user_who_performed_action"`
	State          string `json:"state"`
	Connection     peer   `json:"connection_details"`
	Consumers      int    `json:"consumer_count"`
	Prefetch       int    `json:"prefetch_count"`
	GlobalPrefetch int    `json:"global_prefetch_count"`
	Confirm        bool   `json:"confirm"`
	Transactional  bool   `json:"transactional"`
	Unacked        int    `json:"messages_unacknowledged"`
	Unconfirmed    int    `json:"messages_unconfirmed"` // not counted; rabbitmqadmin 4 requires the field

	// Lists do not have these.
	ConsumerDetails []consumer `json:"consumer_details,omitzero"`
	Publishes       []fields   `json:"publishes,omitzero"`
	Deliveries      []fields   `json:"deliveries,omitzero"`
}

func channelName(p peer, number int) string { return fmt.Sprintf("%s (%d)", p.Name, number) }

func (a *API) channelOf(c client.Channel) channel {
	p := peerOf(c.Connection, c.Peer, c.Local)
	return channel{
		Name: channelName(p, c.Number), Number: c.Number, Node: a.options.Node, VirtualHost: c.VirtualHost, User: c.User, Actor: c.User, State: stateOf(c.Blocked),
		Connection: p, Consumers: c.Consumers, Prefetch: c.Prefetch, GlobalPrefetch: c.GlobalPrefetch, Confirm: c.Confirm,
		Transactional: c.Transactional, Unacked: c.Unacked,
	}
}

func (a *API) listChannels(r *request) error {
	q := r.scope()
	if r.path["connection"] != "" {
		c, err := a.findConnection(r)
		if err != nil {
			return err
		}
		q.Connection = c.ID
	}
	return wholeList(r, a.service.Channels, q, a.channelOf)
}

func (a *API) getChannel(r *request) error {
	l, err := a.service.Channels(r.caller, management.Query{})
	if err != nil {
		return err
	}
	c, err := find(l.Items, func(c client.Channel) bool { return a.channelOf(c).Name == r.path["name"] })
	if err != nil {
		return err
	}
	consumers, err := a.consumers(r, management.Query{VirtualHost: c.VirtualHost, Connection: c.Connection})
	if err != nil {
		return err
	}
	out := a.channelOf(c)
	out.Publishes, out.Deliveries = noRates, noRates
	out.ConsumerDetails = slices.DeleteFunc(slices.AppendSeq([]consumer{}, consumers), func(other consumer) bool { return other.Channel.Number != c.Number })
	return r.reply(out)
}
