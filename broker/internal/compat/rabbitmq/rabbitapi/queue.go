package rabbitapi

import (
	"cmp"
	"maps"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/definitions"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/arguments"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/object"
)

type queue struct {
	Name           string   `json:"name"`
	VirtualHost    string   `json:"vhost"`
	Type           string   `json:"type"`
	Durable        bool     `json:"durable"`
	AutoDelete     bool     `json:"auto_delete"`
	Exclusive      bool     `json:"exclusive"`
	Internal       bool     `json:"internal"`
	InternalOwner  bool     `json:"internal_owner"`
	Arguments      fields   `json:"arguments"`
	Node           string   `json:"node"`
	State          string   `json:"state"`
	Leader         string   `json:"leader,omitzero"`
	Members        []string `json:"members,omitzero"`
	Online         []string `json:"online,omitzero"`
	Policy         any      `json:"policy,omitzero"`
	OperatorPolicy any      `json:"operator_policy,omitzero"`
	Definition     fields   `json:"effective_policy_definition"`
	DeliveryLimit  any      `json:"delivery_limit,omitzero"`

	Consumers    int        `json:"consumers"`
	Messages     int        `json:"messages"`
	Ready        int        `json:"messages_ready"`
	Unacked      int        `json:"messages_unacknowledged"`
	Bytes        int64      `json:"message_bytes"`
	ReadyBytes   int64      `json:"message_bytes_ready"`
	UnackedBytes int64      `json:"message_bytes_unacknowledged"`
	Stats        queueStats `json:"message_stats"`
	DeadLetters  int        `json:"messages_dlx"`
	Retrying     int        `json:"messages_delayed,omitzero"`

	MessagesDetails details `json:"messages_details"`
	ReadyDetails    details `json:"messages_ready_details"`
	UnackedDetails  details `json:"messages_unacknowledged_details"`

	// Lists do not have these.
	ConsumerDetails []consumer `json:"consumer_details,omitzero"`
	Owner           *peer      `json:"owner_pid_details,omitzero"`
	Incoming        []fields   `json:"incoming,omitzero"`
	Deliveries      []fields   `json:"deliveries,omitzero"`
	ExclusiveTag    any        `json:"exclusive_consumer_tag,omitzero"`
	ActiveTag       any        `json:"single_active_consumer_tag,omitzero"`
}

type queueStats struct {
	Publish        uint64  `json:"publish"`
	PublishDetails details `json:"publish_details"`
	Deliver        uint64  `json:"deliver_get"`
	DeliverDetails details `json:"deliver_get_details"`
	Ack            uint64  `json:"ack"`
	AckDetails     details `json:"ack_details"`
}

var queueSorts = map[string]string{
	"name": "name", "vhost": "vhost", "type": "type", "policy": "policy", "durable": "spec.durable", "consumers": "consumers",
	"messages": "messages", "messages_ready": "ready", "messages_unacknowledged": "unacked", "message_bytes": "bytes", "message_bytes_ready": "readyBytes",
	"message_stats.publish": "published", "message_stats.publish_details.rate": "rates.publish",
	"message_stats.deliver_get": "delivered", "message_stats.deliver_get_details.rate": "rates.deliver",
	"message_stats.ack": "settled", "message_stats.ack_details.rate": "rates.settle",
}

func (a *API) queueOf(q client.Queue) *queue {
	out := &queue{
		Name: q.Name, VirtualHost: q.VirtualHost, Type: q.Type, Durable: q.Spec.Durable, AutoDelete: q.Spec.AutoDelete, Exclusive: q.Exclusive,
		Arguments: fieldsOf(declaredArguments(q.Spec)), Node: a.options.Node, State: "running",
		Policy: orNil(q.Policy), OperatorPolicy: orNil(q.OperatorPolicy), Definition: fieldsOf(q.Definition), DeliveryLimit: deliveryLimit(q),
		Consumers: q.Consumers, Messages: q.Messages, Ready: q.Ready, Unacked: q.Unacked,
		Bytes: q.Bytes, ReadyBytes: q.Bytes - q.UnackedBytes, UnackedBytes: q.UnackedBytes,
		Stats: queueStats{q.Published, details{q.Rates.Publish}, q.Delivered, details{q.Rates.Deliver}, q.Fates.Acknowledged, details{q.Rates.Settle}},
	}
	out.DeadLetters, out.Retrying = q.DeadLetters, q.Retrying
	out.MessagesDetails, out.ReadyDetails, out.UnackedDetails = details{q.Rates.Ready + q.Rates.Unacked}, details{q.Rates.Ready}, details{q.Rates.Unacked}
	a.place(out, q.Leader)
	return out
}

// declaredArguments returns the arguments of a queue's declaration. Terraform replaces a queue that has others.
func declaredArguments(s object.QueueSpec) object.Arguments {
	if !s.TypeIsDefault {
		return s.Arguments
	}
	a := maps.Clone(s.Arguments)
	delete(a, object.QueueType)
	return a
}

// place sets the nodes of a queue. Only quorum queues name their replicas, as in RabbitMQ; during an election they have no leader.
func (a *API) place(q *queue, leader string) {
	if leader != "" {
		q.Node = hub.NodeName(leader)
	}
	if q.Type != object.QueueQuorum {
		return
	}
	switch q.Members, q.Online = a.options.Members(); {
	case q.Members == nil:
		q.Leader, q.Members, q.Online = q.Node, []string{q.Node}, []string{q.Node}
	case leader != "":
		q.Leader = q.Node
	}
}

// deliveryLimit returns the limit in force: a number, "unlimited", or nil for a classic queue that sets none.
func deliveryLimit(q client.Queue) any {
	limit, set, _ := q.Effective.Int("x-delivery-limit")
	switch {
	case set && limit < 0:
		return "unlimited"
	case set:
		return limit
	case q.Type == object.QueueQuorum:
		return arguments.QuorumDeliveryLimit
	}
	return nil
}

// queues lists the queues with those of MQTT sessions, as RabbitMQ does.
func (a *API) queues(c *management.Caller, q management.Query) (management.List[client.Queue], error) {
	q.Sessions = true
	return a.service.Queues(c, q)
}

func (a *API) getQueue(r *request) error {
	d, err := a.service.Queue(r.caller, r.path["vhost"], r.path["queue"])
	if err != nil {
		return err
	}
	out := a.queueOf(d.Queue)
	out.ConsumerDetails = make([]consumer, len(d.Consumers))
	out.Incoming, out.Deliveries, out.ExclusiveTag, out.ActiveTag = noRates, noRates, null, null
	out.Policy, out.OperatorPolicy = cmp.Or(out.Policy, null), cmp.Or(out.OperatorPolicy, null)
	single, _, _ := d.Queue.Effective.Bool("x-single-active-consumer")
	for i, c := range d.Consumers {
		out.ConsumerDetails[i] = a.consumerOf(c, a.consumerTimeout(d.Queue))
		if c.Exclusive {
			out.ExclusiveTag = c.Tag
		}
		if single && c.Active {
			out.ActiveTag = c.Tag
		}
	}
	if id := d.Queue.Connection; id != 0 {
		if owner, err := a.service.Connection(r.caller, id); err == nil { // it has ended, or is another user's
			out.Owner = new(peerOf(id, owner.Peer, owner.Local))
		}
	}
	return r.reply(out)
}

func (a *API) putQueue(r *request) error {
	var body struct {
		Durable    boolean           `json:"durable"`
		AutoDelete boolean           `json:"auto_delete"`
		Exclusive  boolean           `json:"exclusive"`
		Arguments  definitions.Pairs `json:"arguments"`
	}
	if err := r.decode(a.may(r, auth.ActionConfigure, auth.OnQueue, r.path["queue"]), &body); err != nil {
		return err
	}
	if body.Exclusive {
		return badRequest("an exclusive queue belongs to a connection, and cannot be declared over HTTP")
	}
	spec := object.QueueSpec{Durable: bool(body.Durable), AutoDelete: bool(body.AutoDelete), Arguments: object.Arguments(body.Arguments)}
	declared, err := a.service.DeclareQueue(r.Context(), r.caller, r.path["vhost"], r.path["queue"], spec)
	return r.stored(declared.Created, err)
}

func (a *API) deleteQueue(r *request) error {
	on := client.Conditions{IfEmpty: r.flag("if-empty"), IfUnused: r.flag("if-unused")}
	_, err := a.service.DeleteQueue(r.Context(), r.caller, r.path["vhost"], r.path["queue"], on)
	return r.done(err)
}

func (a *API) purgeQueue(r *request) error {
	_, err := a.service.Purge(r.caller, r.path["vhost"], r.path["queue"])
	return r.done(err)
}
