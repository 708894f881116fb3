package auth

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// The rights of a login can be delegated to its source's server, which is then asked about whatever the peer's roles leave open.
//
//   - Only a request of the peer asks, on the goroutine that serves it. So the checks of a delegated Access may block, and may fail with ErrBusy.
//   - Shards, timers and other clients' goroutines judge only what the peer already has, such as subscriptions and wills. They use an
//     Access that presumes the server's consent, and so never waits. Roles, policies and the expiry of the login still apply.
//   - Therefore a peer must get nothing that is judged by presumption unless the server has allowed it.

// An Authorizer is a Directory whose server also decides about rights.
type Authorizer interface {
	Directory
	// Questions returns what the server must allow for a check, which may be nothing. Without ok, the check is refused. It must not block.
	Questions(c Check) (questions [][]string, ok bool)
	// Authorize asks one of those questions. It returns nil, a Refusal or UnknownUser; any other error means that the server has failed.
	Authorize(ctx context.Context, question []string) error
}

// A Client is a peer with delegated rights, as its Authorizer knows it. It is immutable.
type Client struct {
	User                string // as the peer has sent it
	ID                  string // of MQTT; empty for other protocols
	Address             netip.Addr
	Subject, CommonName string // of its certificate
	Memo                string // see Claims

	began time.Time // of the login
}

// ClientOf returns the client that has sent some credentials.
func ClientOf(c Credentials) *Client {
	client := &Client{User: c.User, ID: c.ClientID, Address: c.Peer.Unmap().WithZone("")}
	if c.Certificate != nil {
		client.Subject, client.CommonName = c.Certificate.Subject.String(), c.Certificate.Subject.CommonName
	}
	return client
}

// memory estimates the bytes of a client, which may be nil.
func (c *Client) memory() int {
	const structBytes = 144
	if c == nil {
		return 0
	}
	return structBytes + len(c.User) + len(c.Subject) + len(c.CommonName) + len(c.Memo)
}

// The actions that only a Check has.
const (
	ActionConnect Action = "connect" // to the virtual host
	ActionSee     Action = "see"     // see Access.See
	ActionForward Action = "forward" // see Access.PublishAll
)

// A Check is an operation that needs the consent of an Authorizer.
type Check struct {
	Client      *Client
	VirtualHost string
	Action      Action
	Resource    Resource
	Name        string // of the resource
	OfMQTT      bool   // the resource is the exchange of MQTT
	// Topic and Key are the subject of ActionPublish and ActionSubscribe, in the forms of MQTT and of AMQP.
	Topic, Key string
	Modes      Modes // of the message or the subscription, in each of which it must be allowed
}

// IsDelegated reports whether a server decides about the peer's rights. That stays so for the whole login.
func (a *Access) IsDelegated() bool {
	l := a.principal.login
	return l != nil && l.terms.Load().rights.isDelegated()
}

func (r *rights) isDelegated() bool { return r != nil && r.Delegated }

// Presuming returns an access whose checks never block, for judging what the peer already has.
func (a *Access) Presuming() *Access {
	if !a.IsDelegated() {
		return a
	}
	c := *a
	c.presumes = true
	return &c
}

// Presumes reports whether the access asks no server.
func (a *Access) Presumes() bool { return a.presumes }

// AskUntil has a delegated peer give up its lookups when ended is closed. It is called before another goroutine has the access.
func (a *Access) AskUntil(ended <-chan struct{}) { a.principal.login.ended = ended }

// Tick changes Revision if an answer that the peer has used is outdated. A connection calls it once a second.
func (a *Access) Tick(now time.Time) {
	if l := a.principal.login; l != nil {
		if at := l.outdated.Load(); at != 0 && now.UnixMilli() > at {
			l.outdated.Store(0)
			l.revision.Add(1)
		}
		if l.device != nil && l.device.review != nil {
			l.device.review(l.device.withdraw)
		}
	}
}

// reliesUntil records that the peer has got an answer which is outdated from a time on.
func (l *login) reliesUntil(outdated time.Time) {
	at := max(outdated.UnixMilli(), 1)
	for first := l.outdated.Load(); (first == 0 || at < first) && !l.outdated.CompareAndSwap(first, at); {
		first = l.outdated.Load()
	}
}

// askToConnect asks whether a delegated peer may enter its virtual host.
func (a *Access) askToConnect(ctx context.Context) error {
	if a.host == "" || !a.IsDelegated() {
		return nil
	}
	return a.ask(ctx, Check{Action: ActionConnect}, verbConnect, "")
}

// askAboutTopic is ask for a topic or a filter in MQTT form.
func (a *Access) askAboutTopic(q *question, exchange, subject string) error {
	if a.presumes {
		return nil
	}
	mapping := topic.SwapDots
	a.authority.mu.RLock()
	if a.authority.keepsDots[a.host] {
		mapping = topic.KeepDots
	}
	a.authority.mu.RUnlock()

	c := Check{Action: q.action, Resource: OnExchange, Name: resourceName(exchange), Topic: subject, Key: mapping.Key(subject), Modes: a.modes}
	switch {
	case q != &subscribing:
	case a.mqtt:
		c.Key = mapping.Key(withWildcard(subject, "+", "*"))
	default:
		c.Topic = withWildcard(subject, "*", "+")
	}
	return a.ask(context.Background(), c, q.verb, subject)
}

// withWildcard returns a filter with another sign for one level, and without the levels behind #, which MQTT cannot express.
func withWildcard(filter, from, to string) string {
	levels := strings.Split(filter, "/")
	if at := slices.Index(levels, "#"); at >= 0 {
		levels = levels[:at+1]
	}
	for i, level := range levels {
		if level == from {
			levels[i] = to
		}
	}
	return strings.Join(levels, "/")
}

// ask returns nil if the server of the peer's source allows a check. Verb and resource are for the refusal.
func (a *Access) ask(ctx context.Context, c Check, verb, resource string) error {
	if a.presumes {
		return nil
	}
	l := a.principal.login
	s := a.authority.loginSource(l.source)
	refusal := func(why string) error {
		return &Denied{Verb: verb, Resource: resource, User: a.principal.name, VirtualHost: a.host, Hidden: "source '" + l.source + "': " + why}
	}
	if c.Client = l.terms.Load().client; s == nil || s.authorizer == nil || c.Client == nil {
		l.reliesUntil(time.Now())
		return refusal("it has no server that decides about rights")
	}
	c.VirtualHost, c.OfMQTT = a.host, c.Resource == OnExchange && c.Name == a.authority.config().MQTT.Exchange
	questions, ok := s.authorizer.Questions(c)
	if !ok {
		return refusal("no role allows it, and its server cannot be asked about it")
	}
	for _, question := range questions {
		found := a.lookUpRight(ctx, s, question)
		switch l.reliesUntil(found.outdated); {
		case isFailure(found.err):
			return &Failure{Err: errSourceFailed, Why: "source '" + l.source + "': " + Reason(found.err)}
		case found.err != nil:
			return refusal(Reason(found.err))
		}
	}
	return nil
}

// lookUpRight returns the answer to a question, from the cache or from the server. While the server is down, an earlier yes may apply.
func (a *Access) lookUpRight(ctx context.Context, s *LoginSource, question []string) answer {
	key, l, user := a.authority.secret.Load().sign(question), a.principal.login, a.principal.name
	found, isCached := s.checks.cached(key)
	if isCached && !isFailure(found.err) {
		return found
	}
	began := l.terms.Load().client.began
	if !isCached {
		lookUp := func(ctx context.Context) answer { return s.askAboutRight(ctx, user, key, question) }
		if yes, ok := s.checks.keepWhileDown(key, began, lookUp); ok {
			s.counts.FailedChecks.Add(1)
			return yes
		}
		if l.ended != nil {
			ctx = untilClosed{ctx, l.ended}
		}
		found = lookUp(ctx)
	}
	if !isFailure(found.err) {
		return found
	}
	s.counts.FailedChecks.Add(1)
	if yes, ok := s.checks.keep(key, found.err, began); ok {
		return yes
	}
	return found
}

// askAboutRight asks the server. Users take turns, and wait for at most one timeout.
func (s *LoginSource) askAboutRight(ctx context.Context, user string, key Proof, question []string) answer {
	ctx, cancel := context.WithTimeout(ctx, 2*s.config.Timeout())
	defer cancel()
	return s.checks.askOnce(ctx, sourceOf(Credentials{User: user}), key, func() answer {
		s.counts.CheckLookups.Add(1)
		return answer{err: s.inTime(ctx, func(ctx context.Context) error { return s.authorizer.Authorize(ctx, question) })}
	})
}

// An untilClosed is a context that ends when a channel is closed, and not with its parent.
type untilClosed struct {
	context.Context
	closed <-chan struct{}
}

func (c untilClosed) Done() <-chan struct{} { return c.closed }

func (c untilClosed) Err() error {
	if syncs.Closed(c.closed) {
		return context.Canceled
	}
	return nil
}
