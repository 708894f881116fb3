package auth

import (
	"cmp"
	"context"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/rate"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Access is the rights of one authenticated peer in its virtual host, by the rules in force at each call. It is safe for
// concurrent use and holds nothing that must be closed. Its checks block only if it IsDelegated.
type Access struct {
	authority  *Authority
	principal  Principal
	host       string
	clientID   string
	certified  Attributes    // of the client's certificate
	away       bool          // the peer is not connected
	mqtt       bool          // see OverMQTT
	presumes   bool          // see Presuming
	modes      Modes         // see InMode
	instance   bool          // see IsInstance
	hasAccount bool          // see Account
	account    *rate.Limiter // of the user
	recorder   Recorder
}

// A Recorder writes an event into the audit log, in the name of a peer. The details are pairs of a name and a value.
type Recorder func(event string, details ...any)

// SetRecorder sets the result of Recorder. It must be called before the access is shared.
func (a *Access) SetRecorder(r Recorder) { a.recorder = r }

// Recorder returns the recorder for the peer's changes of exchanges, queues and bindings; nil if they are not recorded.
func (a *Access) Recorder() Recorder { return a.recorder }

// User returns the peer's name, empty for an anonymous peer.
func (a *Access) User() string { return a.principal.name }

// VirtualHost returns where the peer is, empty for the admin API.
func (a *Access) VirtualHost() string { return a.host }

// ClientID returns the client id of MQTT; empty for other protocols.
func (a *Access) ClientID() string { return a.clientID }

// IsInstance reports whether the client id serves only one connection, so that no later one could resume its session.
func (a *Access) IsInstance() bool { return a.instance }

// Tags returns the user's tags now. A login source for some virtual hosts gives no tag that applies to the others.
func (a *Access) Tags() []string {
	s := a.authority.standing(a.principal)
	if !s.admitted {
		return nil
	}
	tags := slices.Clone(s.tags)
	if s.source != nil && len(s.source.VirtualHosts) > 0 {
		tags = slices.DeleteFunc(tags, func(tag string) bool { return !object.IsTagOfVirtualHosts(tag) })
	}
	return tags
}

// Same reports whether another Access is of the same peer, in the same virtual host.
func (a *Access) Same(o *Access) bool { return a.principal.is(o.principal) && a.host == o.host }

// In returns the access of the same peer in a virtual host, for protocols that authenticate a peer before it names one. The
// error is a *Denied, or ErrBusy.
func (a *Access) In(host string) (*Access, error) {
	c := *a
	c.host = host
	if err := c.enter(); err != nil {
		return nil, err
	}
	if err := c.askToConnect(context.Background()); err != nil {
		return nil, err
	}
	return &c, nil
}

// Revoked reports whether the peer could not connect again: its user or its virtual host is gone, or a first user ended the
// access of guest and of anonymous clients. Its connection should end.
func (a *Access) Revoked() bool { return a.enter() != nil }

func (a *Access) enter() error {
	a.authority.mu.RLock()
	defer a.authority.mu.RUnlock()
	// Whether a virtual host exists that the peer may not enter is not for the peer to know.
	_, exists := a.authority.hosts[a.host]
	switch s := a.authority.standingLocked(a.principal); {
	case s.expired:
		return a.denied(verbConnect, "", "the credential has expired")
	case a.Withdrawn():
		return a.denied(verbConnect, "", "its credential or its policies have changed")
	case s.disabled:
		return a.denied(verbConnect, "", "the user is disabled")
	case s.regranted || a.authority.isRenamed(a.principal, s):
		return a.denied(verbConnect, "", "the settings of its login source have changed: log in again")
	case !s.admitted:
		return a.denied(verbConnect, "", "the user is gone")
	case a.host == "":
	case !exists:
		return &Denied{Verb: verbConnect, User: a.principal.name, VirtualHost: a.host, Hidden: "it does not exist"}
	case a.authority.permissionLocked(a.principal, a.host) == nil:
		why := "no permission there"
		if a.principal.kind == external {
			why += ": " + a.describeLogin() + "; compare its grants and virtualHosts with the roles of the vhost"
		}
		return &Denied{Verb: verbConnect, User: a.principal.name, VirtualHost: a.host, Hidden: why}
	}
	return nil
}

func (a *Access) permission() *permission {
	a.authority.mu.RLock()
	defer a.authority.mu.RUnlock()
	return a.authority.permissionLocked(a.principal, a.host)
}

func (a *Access) denied(verb, resource, why string) error {
	return &Denied{Verb: verb, Resource: resource, User: a.principal.name, VirtualHost: a.host, Why: why}
}

// A Resource is the kind of object that a name stands for. Only a server with delegated rights tells them apart.
type Resource string

// The resources.
const (
	OnExchange Resource = "exchange"
	OnQueue    Resource = "queue"
)

// Configure reports whether the peer may declare and delete an exchange or a queue of that name.
func (a *Access) Configure(r Resource, name string) error {
	if p := a.permission(); p == nil || !p.configure(resourceName(name)) {
		return a.askOrDeny(p, ActionConfigure, verbConfigure, r, name)
	}
	return nil
}

// ConfiguresFreely reports whether Configure is known to allow every name.
func (a *Access) ConfiguresFreely() bool {
	p := a.permission()
	return p == everything || p != nil && len(p.roles) == 0 && matchesAll(p.spec.Configure)
}

// Write reports whether the peer may publish to an exchange, or bind to an exchange or a queue.
func (a *Access) Write(r Resource, name string) error {
	if p := a.permission(); p == nil || !p.write(resourceName(name)) {
		return a.askOrDeny(p, ActionWrite, verbWrite, r, resourceName(name))
	}
	return nil
}

// Read reports whether the peer may consume from a queue, purge it, or bind from an exchange.
func (a *Access) Read(r Resource, name string) error {
	if p := a.permission(); p == nil || !p.read(resourceName(name)) || r == OnQueue && a.IsDevice() {
		return a.askOrDeny(p, ActionRead, verbRead, r, resourceName(name))
	}
	return nil
}

// See reports whether the peer may know whether an exchange or a queue of that name exists: a peer that may do nothing with the name may
// not.
func (a *Access) See(r Resource, name string) error {
	name = resourceName(name)
	if p := a.permission(); p == nil || !p.configure(name) && !p.write(name) && !p.read(name) {
		return a.askOrDeny(p, ActionSee, verbConfigure, r, name)
	}
	return nil
}

// askOrDeny decides about an action that the peer's permission, which may be nil, does not allow.
func (a *Access) askOrDeny(p *permission, action Action, verb string, r Resource, name string) error {
	if p == nil || !p.rights.isDelegated() {
		return a.denied(verb, name, "")
	}
	return a.ask(context.Background(), Check{Action: action, Resource: r, Name: resourceName(name)}, verb, name)
}

// resourceName returns the name that expressions see: the default exchange, which has none, is called amq.default.
func resourceName(name string) string { return cmp.Or(name, "amq.default") }

// placeholders returns the values of placeholders in filters.
func (a *Access) placeholders() placeholders {
	return placeholders{user: a.principal.name, client: a.clientID, certificate: a.certified, away: a.away, mqtt: a.mqtt}
}

// OverMQTT returns the same access for questions about subscriptions of MQTT, in whose filters an asterisk is no wildcard.
func (a *Access) OverMQTT() *Access {
	c := *a
	c.mqtt = true
	return &c
}

// PublishTo reports whether the peer may publish to a topic exchange, by the topic, which is in MQTT form: the rules of its roles and of
// its permission, if it has any, and the publishers of the topic policy that covers the topic.
func (a *Access) PublishTo(exchange, topic string) error {
	if err := a.onTopic(&publishing, exchange, "", topic); err != nil {
		return err
	}
	if q := a.policyOf(topic); q != nil && !mayPass(q.publishers, a.principal.name) {
		return a.denied(verbPublish, topic, "topic policy '"+q.name+"' does not name it among its publishers")
	}
	return nil
}

// Subscribe is SubscribeTo for a subscription of MQTT.
func (a *Access) Subscribe(filter string) error {
	return a.OverMQTT().SubscribeTo(a.authority.config().MQTT.Exchange, filter)
}

// SubscribeTo reports whether the peer may subscribe to a topic exchange, or bind to it, with a filter, which is in MQTT form: every topic
// that it matches must be allowed. An asterisk that is a whole level, and # before the end, count for the wildcards that they are in AMQP.
func (a *Access) SubscribeTo(exchange, filter string) error {
	if err := a.mayRequest(exchange, "", filter); err != nil {
		return err
	}
	return a.receive(exchange, filter)
}

// mayRequest is SubscribeTo without the rules for receiving. Share is the beginning $share/GROUP/ of a shared subscription.
func (a *Access) mayRequest(exchange, share, filter string) error {
	if err := a.onTopic(&subscribing, exchange, share, filter); err != nil {
		return err
	}
	for q := range a.policiesOn(filter) {
		if !mayPass(q.subscribers, a.principal.name) {
			return a.denied(verbSubscribe, filter, "topic policy '"+q.name+"' does not name it among its subscribers")
		}
	}
	return nil
}

// PublishAll reports whether the peer may publish to a topic exchange with every topic that a filter in MQTT form matches. It is asked
// when the peer has messages of others passed on, whose topics it does not choose.
func (a *Access) PublishAll(exchange, filter string) error {
	if err := a.onTopic(&publishingAll, exchange, "", filter); err != nil {
		return err
	}
	for q := range a.policiesOn(filter) {
		if !mayPass(q.publishers, a.principal.name) {
			return a.denied(verbPublish, filter, "topic policy '"+q.name+"' does not name it among its publishers")
		}
	}
	return nil
}

// PublishesFreely reports whether the topic of a message makes no difference: to its permission, its limits or its name.
func (a *Access) PublishesFreely() bool {
	return a.permission().ignoresTopics() && len(a.policies()) == 0
}

// ignoresTopics reports whether a permission exists, and has no rules about topics.
func (p *permission) ignoresTopics() bool {
	return p != nil && len(p.roles) == 0 && len(p.topics) == 0 && len(p.keys) == 0 && p.scopes == nil && p.device == nil && !p.rights.isDelegated()
}

// SubscribesFreely reports whether neither a topic rule, a topic permission nor a topic policy restricts the peer's
// subscriptions.
func (a *Access) SubscribesFreely() bool {
	return a.permission().ignoresTopics() && !slices.ContainsFunc(a.policies(), func(q *policy) bool { return len(q.subscribers) > 0 })
}

// DependsOnCertificate reports whether a role of the peer has a placeholder for an attribute of its certificate.
func (a *Access) DependsOnCertificate() bool {
	p := a.permission()
	return p != nil && p.certified
}

// Rules identify all rules that decide about the subscriptions of a peer: as long as they are equal, so are the decisions.
// The zero Rules belong to no peer.
type Rules struct {
	known       bool
	partly      bool       // see SubscribePartly
	away        bool       // if the permission asks for the certificate
	certificate Attributes // likewise
	permission  *permission
	policies    *policyList
}

// Rules returns the rules in force for the peer, which can be nil.
func (a *Access) Rules() Rules {
	if a == nil {
		return Rules{}
	}
	r := Rules{known: true, partly: a.Filters(), permission: a.permission(), policies: a.policyList()}
	if r.permission != nil && r.permission.certified {
		r.certificate, r.away = a.certified, a.away
	}
	return r
}

// keyOf returns a topic, or a filter, as a routing key.
func keyOf(name string) string { return topic.Swap(name) }

// mayPass reports whether a list of users includes a user; an empty list includes all.
func mayPass(users []string, name string) bool {
	return len(users) == 0 || slices.Contains(users, name)
}

// MayAnything reports whether the peer has the right of ActionConfigure, ActionWrite or ActionRead for any name in any virtual host.
// It serves to refuse a request before its names are known. True promises nothing: it does not analyse expressions.
func (a *Access) MayAnything(action Action) bool {
	a.authority.mu.RLock()
	defer a.authority.mu.RUnlock()
	for host := range a.authority.hosts {
		if p := a.authority.permissionLocked(a.principal, host); p != nil && p.mayAnything(action) {
			return true
		}
	}
	return false
}

// MayAnythingHere is MayAnything for the peer's own virtual host.
func (a *Access) MayAnythingHere(action Action) bool {
	p := a.permission()
	return p != nil && p.mayAnything(action)
}

func (p *permission) mayAnything(action Action) bool {
	if p == everything || len(p.roles) > 0 || p.rights != nil {
		return true
	}
	pattern := p.spec.Read
	switch action {
	case ActionConfigure:
		pattern = p.spec.Configure
	case ActionWrite:
		pattern = p.spec.Write
	}
	return pattern != "" && pattern != "^$" // the two usual ways to allow nothing
}
