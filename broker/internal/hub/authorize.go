package hub

import (
	"fmt"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/publish"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// AuthorizationRequest asks whether a user may perform an operation.
type AuthorizationRequest struct {
	User, VirtualHost, ClientID string
	Action                      auth.Action
	// Target is the name of an exchange or queue, or the topic or filter of a publish or subscribe: of MQTT, or with
	// Exchange a routing or binding key of AMQP.
	Target   string
	Exchange string
	// Login is the access of the user in the virtual host. If it is nil, the catalogue has the user.
	Login *auth.Access
}

// Authorize returns the decision that the broker would make for the user, with the same checks in the same order.
// Renamed is the topic or filter after topic policies have renamed it.
func (h *Hub) Authorize(q AuthorizationRequest) (d auth.Decision, renamed string) {
	i := h.authority.Inquire(q.User, q.VirtualHost, q.ClientID)
	if q.Login != nil {
		i = q.Login.Inquire()
	}
	on := inquiry{h}.resourceOf(q)
	switch q.Action {
	case auth.ActionConfigure:
		i.Configure(on, q.Target)
	case auth.ActionWrite:
		i.Write(on, q.Target)
	case auth.ActionRead:
		i.Read(on, q.Target)
	case auth.ActionPublish:
		renamed = inquiry{h}.decidePublish(i, q)
	case auth.ActionSubscribe:
		renamed = inquiry{h}.decideSubscribe(i, q)
	case auth.ActionReceive: // a message has been renamed before it is delivered
		renamed = inquiry{h}.decideName(i, q.Target, topic.CheckName, func(name string) (string, error) { return name, nil })
		i.Receive(renamed)
	case auth.ActionUnsubscribe:
		renamed = inquiry{h}.decideUnsubscribe(i, q)
	}
	return i.Decision, renamed
}

// An inquiry is the hub as it answers Authorize.
type inquiry struct{ *Hub }

// resourceOf takes the target of a request for a queue, unless there is such an exchange.
func (h inquiry) resourceOf(q AuthorizationRequest) auth.Resource {
	if v, err := h.VirtualHost(q.VirtualHost); err == nil {
		if _, ok := v.router.Exchange(q.Target); ok || q.Target == "amq.default" {
			return auth.OnExchange
		}
	}
	return auth.OnQueue
}

func (h inquiry) decidePublish(i *auth.Inquiry, q AuthorizationRequest) (name string) {
	name = q.Target
	if q.Exchange == "" && name == topic.SecurityRequests && h.Configuration().MQTT.DynamicSecurity {
		i.Refuse(i.Access.ManageSecurity())
		i.Allow("the user is an administrator, or a rule of its roles names $CONTROL")
		return name
	}
	if q.Exchange == "" {
		q.Exchange = h.Config().MQTT.Exchange
		name = h.decideName(i, name, topic.CheckName, i.Access.RenameTopic)
	} else {
		name = h.mappingIn(q.VirtualHost).Topic(name)
	}
	if publish.IsBridgeState(name, i.Access) {
		i.Allow("every client may say here whether it is connected, as bridges do")
		return name
	}
	i.Write(auth.OnExchange, q.Exchange)
	byTopic := h.decideExchange(i, q, true)
	if err := publish.CheckReserved(h.Configuration(), h.mappingIn(q.VirtualHost), name); err != nil {
		i.Refuse(err)
	}
	if v, err := h.VirtualHost(q.VirtualHost); err == nil && v.Dialect() != nil {
		if _, err := v.Dialect().Resolve(name); err != nil {
			i.Refuse(err)
		}
	}
	if byTopic {
		i.Publish(q.Exchange, name)
	}
	return name
}

func (h inquiry) decideSubscribe(i *auth.Inquiry, q AuthorizationRequest) (filter string) {
	kind, rest, err := topic.Parse(q.Target)
	switch {
	case q.Exchange != "":
		rest = h.mappingIn(q.VirtualHost).Topic(q.Target)
	case err != nil:
		i.Refuse(errcode.Errorf(errcode.BadTopic, "filter '%s' %v", q.Target, err))
		return q.Target
	case kind == topic.OfQueue:
		i.Read(auth.OnQueue, rest)
		return q.Target
	default:
		q.Exchange = h.Config().MQTT.Exchange
		i.Access = i.Access.OverMQTT()
		rest = h.decideName(i, rest, topic.CheckFilter, i.Access.RenameFilter)
	}
	i.Read(auth.OnExchange, q.Exchange)
	byTopic := h.decideExchange(i, q, false)
	if byTopic {
		i.Subscribe(q.Exchange, rest)
	}
	return rest
}

func (h inquiry) decideUnsubscribe(i *auth.Inquiry, q AuthorizationRequest) (filter string) {
	kind, rest, err := topic.Parse(q.Target)
	if err != nil {
		i.Refuse(errcode.Errorf(errcode.BadTopic, "filter '%s' %v", q.Target, err))
		return q.Target
	}
	if kind == topic.OfQueue {
		i.Unsubscribe(q.Target)
		return q.Target
	}
	filter = h.decideName(i, rest, topic.CheckFilter, i.Access.RenameFilter)
	i.Unsubscribe(strings.TrimSuffix(q.Target, rest) + filter)
	return filter
}

// mappingIn returns the mapping of a virtual host; the default if it does not exist, which is refused anyway.
func (h inquiry) mappingIn(vhost string) topic.Mapping {
	v, err := h.VirtualHost(vhost)
	if err != nil {
		return topic.SwapDots
	}
	return v.TopicMapping()
}

// decideName checks a topic or filter of MQTT, and renames it.
func (h inquiry) decideName(i *auth.Inquiry, name string, check func(string, int) error, rename func(string) (string, error)) string {
	if err := check(name, h.Config().Limits.TopicLevels); err != nil {
		i.Refuse(errcode.Errorf(errcode.BadTopic, "'%s' %v", name, err))
		return name
	}
	renamed, err := rename(name)
	if err != nil {
		i.Refuse(errcode.Errorf(errcode.BadTopic, "%v", err))
		return name
	}
	return renamed
}

// decideExchange reports whether an exchange routes by topic. It refuses one that does not exist or accepts nothing from clients.
func (h inquiry) decideExchange(i *auth.Inquiry, q AuthorizationRequest, publish bool) (byTopic bool) {
	v, err := h.VirtualHost(q.VirtualHost)
	if err != nil {
		i.Refuse(fmt.Errorf("virtual host: %w", err))
		return false
	}
	spec, ok := v.router.Exchange(q.Exchange)
	switch {
	case !ok:
		i.Refuse(v.notFound("exchange", q.Exchange))
	case spec.Internal && publish:
		i.Refuse(errcode.Errorf(errcode.Refused, "cannot publish to internal exchange '%s' in vhost '%s'", q.Exchange, v.Name()))
	}
	return ok && spec.RoutesAs() == object.ExchangeTopic
}
