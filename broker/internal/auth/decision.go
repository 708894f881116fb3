package auth

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
)

// Action is an operation that needs a right.
type Action string

// The actions: on the name of an exchange or queue, and on a topic.
const (
	ActionConfigure Action = "configure"
	ActionWrite     Action = "write"
	ActionRead      Action = "read"
	ActionPublish   Action = "publish"
	ActionSubscribe Action = "subscribe"
	// Only roles restrict these two.
	ActionReceive     Action = "receive"
	ActionUnsubscribe Action = "unsubscribe"
)

// Actions lists them.
var Actions = []Action{ActionConfigure, ActionWrite, ActionRead, ActionPublish, ActionSubscribe, ActionReceive, ActionUnsubscribe}

// Decision is whether a user may do something: the checks one after the other, each with the rule that allows it, and why
// the last one is refused, nil when all is allowed.
type Decision struct {
	Rules   []string
	Refused error
	Login   string // what a login source has given to the user; empty without one
}

// Inquiry makes the checks of an Access, and names their rules. It belongs to one goroutine.
type Inquiry struct {
	Access *Access
	Decision
}

// Inquire begins an inquiry for a user, or with an empty name for an anonymous client from another machine.
func (a *Authority) Inquire(user, host, clientID string) *Inquiry {
	p := a.principalBehind(user)
	i := &Inquiry{Access: &Access{authority: a, principal: p, host: host, clientID: clientID}}
	switch {
	case a.admits(p), a.standing(p).disabled:
		i.Refused = i.Access.enter()
	case user == "":
		i.Refused = ErrAnonymous
	case len(a.LoginSources()) > 0:
		i.Refused = i.Access.denied(verbConnect, "", "there is no such internal user, and no such connection to this node: add the user's password or token")
	default:
		i.Refused = i.Access.denied(verbConnect, "", "there is no such user")
	}
	return i
}

// Inquire begins an inquiry for a peer that has logged in.
func (a *Access) Inquire() *Inquiry {
	return &Inquiry{Access: a, Decision: Decision{Refused: a.enter(), Login: a.describeLogin()}}
}

// describeLogin names the peer's login source and roles. It is empty without a login source.
func (a *Access) describeLogin() string {
	l := a.principal.login
	if l == nil {
		return ""
	}
	text := fmt.Sprintf("source '%s' admits '%s'", l.source, NameInBans(a.User()))
	switch r := l.terms.Load().rights; {
	case r == nil:
		return text
	case len(r.Roles) == 0:
		return text + " without a role"
	default:
		return text + " with the roles '" + strings.Join(r.Roles, "', '") + "'"
	}
}

// Refuse decides against it for a reason of the caller's.
func (i *Inquiry) Refuse(why error) {
	if i.Refused == nil {
		i.Refused = why
	}
}

// Allow notes a rule of the caller's that allows it.
func (i *Inquiry) Allow(rule string) {
	if i.Refused == nil {
		i.Rules = append(i.Rules, rule)
	}
}

// Configure, Write and Read ask about a name; Publish and Subscribe about a topic in MQTT form. After a refusal nothing more
// is asked.
func (i *Inquiry) Configure(r Resource, name string) {
	i.ask(i.Access.Configure(r, name), func(p *permission) string {
		return p.byName("configure", name, func(e expressions) expression { return e.configure }, p.plain().spec.Configure)
	})
}

// Write asks as Configure does.
func (i *Inquiry) Write(r Resource, name string) {
	i.ask(i.Access.Write(r, name), func(p *permission) string {
		return p.byName("write", name, func(e expressions) expression { return e.write }, p.plain().spec.Write)
	})
}

// Read asks as Configure does.
func (i *Inquiry) Read(r Resource, name string) {
	i.ask(i.Access.Read(r, name), func(p *permission) string {
		return p.byName("read", name, func(e expressions) expression { return e.read }, p.plain().spec.Read)
	})
}

// Publish asks as Configure does; the exchange is a topic exchange.
func (i *Inquiry) Publish(exchange, topic string) {
	i.ask(i.Access.PublishTo(exchange, topic), func(p *permission) string {
		text := i.byTopic(p, &publishing, exchange, topic)
		if q := i.Access.policyOf(topic); q != nil && len(q.publishers) > 0 {
			text += fmt.Sprintf("; topic policy '%s' names the user among its publishers", q.name)
		}
		return text
	})
}

// Subscribe asks as Publish does.
func (i *Inquiry) Subscribe(exchange, filter string) {
	refused, withheld := i.Access.mayRequest(exchange, "", filter), i.Access.receive(exchange, filter)
	if !i.Access.mqtt { // a binding cannot withhold messages
		refused = cmp.Or(refused, withheld)
	}
	i.ask(refused, func(p *permission) string {
		text := i.byTopic(p, &subscribing, exchange, filter)
		if d, ok := errors.AsType[*Denied](withheld); ok {
			text += "; some or all of its messages are not delivered: " + d.Why
		}
		for q := range i.Access.policiesOn(filter) {
			if len(q.subscribers) > 0 {
				text += fmt.Sprintf("; topic policy '%s' names the user among its subscribers", q.name)
			}
		}
		return text
	})
}

// Receive asks whether a subscription of MQTT would deliver a topic, as far as the rules for receiving decide.
func (i *Inquiry) Receive(topic string) {
	i.unlessDenied(&receiving, "", topic, fmt.Sprintf("no role denies '%s' to a client that may subscribe to it", topic))
}

// Unsubscribe asks whether the peer may end a subscription of MQTT.
func (i *Inquiry) Unsubscribe(subscription string) {
	share, filter := cutShare(subscription)
	i.unlessDenied(&unsubscribing, share, filter, fmt.Sprintf("no role denies ending a subscription to '%s'", filter))
}

// unlessDenied asks a question that only roles answer. Otherwise describes the decision if no rule matches.
func (i *Inquiry) unlessDenied(q *question, share, subject, otherwise string) {
	a := i.Access.OverMQTT()
	p, exchange := cmp.Or(a.permission(), nothing), a.authority.config().MQTT.Exchange
	i.ask(a.unlessDenied(p, q, exchange, share, subject), func(p *permission) string {
		if v, by := a.byRoles(p, q, exchange, share, subject); v == allows {
			return fmt.Sprintf("topic rule of role '%s' covers '%s'", by.name, subject)
		}
		return otherwise
	})
}

// ask adds the result of a check, and the rule that allows it if it was not refused.
func (i *Inquiry) ask(refused error, rule func(p *permission) string) {
	if i.Refused != nil {
		return
	}
	p := i.Access.permission()
	if i.Refused = refused; refused != nil || p == nil {
		return
	}
	switch {
	case p != everything:
		i.Allow(rule(p))
	case i.Access.User() == GuestName:
		i.Allow("no permission restricts guest while the broker has no users")
	default:
		i.Allow("no permission restricts an anonymous client")
	}
}

// plain returns the permission without the roles; one that allows nothing if the user has none.
func (p *permission) plain() *permission {
	if len(p.roles) == 0 {
		return p
	}
	return cmp.Or(p.own, nothing)
}

var nothing = &permission{expressions: newExpressions("", "", "")}

// byName returns a description of the expression that allows an operation on a name. Field is the expression's name, and
// text that of the permission.
func (p *permission) byName(field, name string, pick func(expressions) expression, text string) string {
	name = resourceName(name)
	switch own := pick(p.plain().expressions)(name); {
	case !pick(p.expressions)(name):
		return fmt.Sprintf("the source allows %s for '%s'", field, name)
	case own && p.rights != nil:
		return fmt.Sprintf("a %s scope of the token matches '%s'", field, name)
	case own:
		return fmt.Sprintf("permission %s '%s' matches '%s'", field, text, name)
	}
	for _, r := range p.roles {
		if pick(r.expressions)(name) {
			return fmt.Sprintf("%s of role '%s' matches '%s'", field, r.name, name)
		}
	}
	return fmt.Sprintf("topic rules of the user's roles open '%s'", name)
}

func (i *Inquiry) byTopic(p *permission, q *question, exchange, subject string) string {
	if verdict, role := i.Access.byRoles(p, q, exchange, "", subject); verdict == allows {
		if role.name == credentialRole {
			return fmt.Sprintf("a rule in the acl of the credential covers '%s'", subject)
		}
		return fmt.Sprintf("topic rule of role '%s' covers '%s'", role.name, subject)
	}
	if p.opens(q, exchange) {
		return fmt.Sprintf("a role without topic rules opens '%s' with all its topics", exchange)
	}
	switch {
	case p.rights.isDelegated():
		return fmt.Sprintf("the source allows '%s'", subject)
	case p.rights != nil:
		return fmt.Sprintf("a scope of the token covers '%s'", subject)
	}
	p = p.plain()
	text := fmt.Sprintf("permission has no topic rules, so that '%s' needs none", subject)
	if at := i.Access.allowing(p, q, subject); at >= 0 {
		text = fmt.Sprintf("topic rule '%s' of the permission covers '%s'", p.spec.Topics[at].Filter, subject)
	}
	if p.keyRuleOf(exchange) != nil {
		text += fmt.Sprintf("; its topic permission for exchange '%s' matches", exchange)
	}
	return text
}
