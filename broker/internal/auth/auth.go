// Package auth authenticates peers and authorizes their operations; no other package does.
//
// An Authority holds users, permissions and topic policies, as the catalogue's changes bring them. Endpoints pass it the
// Credentials of a peer and get an Access, which they and the hub ask before every operation. An Access follows the
// changes: a revoked right is refused from then on.
//
// A chain of login sources turns credentials into a Principal; see chain.go. The packages below this one verify tokens and ask
// directories, and package loginsource keeps the chain in step with the configuration.
//
// Answers hold until Authority.Generation changes, so that a publisher asks once per destination and not per message.
package auth

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/devicepolicy"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/pattern"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/rate"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Authority authenticates peers and authorizes their operations. Its methods are safe for concurrent use.
type Authority struct {
	config        func() *config.Config
	chain         atomic.Pointer[[]*LoginSource]
	lastCacheDrop atomic.Uint64
	rights        rightsTable
	generation    atomic.Uint64
	verifier      *verifier
	throttle      throttle
	bans          Bans
	failures      atomic.Uint64
	clients       clients
	guest         *rate.Limiter // of all connections of guest
	anonymousRate *rate.Limiter // of anonymous clients, unless they are a user

	secret    atomic.Pointer[Secret]
	guestKeys guestKeys
	held      loginHold

	mu          sync.RWMutex // guards the fields below; the values are immutable
	hosts       map[string]struct{}
	keepsDots   map[string]bool // virtual hosts with object.MappingRabbitMQ
	users       map[string]*user
	expected    int // changes that write a user, between Expect and Update
	permissions map[permissionKey]*permission
	roles       map[string]*roles      // by virtual host
	policies    map[string]*policyList // by virtual host
}

type user struct {
	name     string
	id       uint64 // of the catalogue: a user that was deleted and made again is another
	identity Identity
	tags     []string
	storedPassword
	disabled   bool
	keptGuest  bool // see KeptGuest
	isDeclared bool // it stands for an object of its owner, which its ref names
	// previous is the former password, which is valid until previousUntil; nil if there is none.
	previous      *storedPassword
	previousUntil time.Time
	clients       clientPatterns
	keys          object.SealedKeys

	limits  object.UserLimits
	account *rate.Limiter // the same for as long as the user exists
}

// A storedPassword is the current or the former password of a user.
type storedPassword struct {
	hash string
	// scram are keys of the same password, as object.ScramKeys writes them.
	scram []string
	// isDefault reports whether it is a default password.
	isDefault func() bool
	// verified is the proof of the last password that was right. It goes with the user when that changes.
	verified atomic.Pointer[Proof]
}

// former returns the previous password if it is still valid at a time; nil otherwise, and for a nil user.
func (u *user) former(now time.Time) *storedPassword {
	if u == nil || !now.Before(u.previousUntil) {
		return nil
	}
	return u.previous
}

type permissionKey struct{ host, user string }

// New returns an authority without users and without login sources. It reads the configuration in force at each decision.
func New(config func() *config.Config) *Authority {
	a := &Authority{
		config:        config,
		throttle:      newThrottle(),
		bans:          Bans{byKey: make(map[banKey]object.BanSpec), shapes: make(map[banShape]shapeUse)},
		guestKeys:     guestKeys{made: make(map[string]object.ScramKeys)},
		clients:       clients{by: make(map[clientKey]*rate.Limiter)},
		guest:         rate.NewLimiter(),
		anonymousRate: rate.NewLimiter(),
		hosts:         make(map[string]struct{}),
		keepsDots:     make(map[string]bool),
		users:         make(map[string]*user),
		permissions:   make(map[permissionKey]*permission),
		roles:         make(map[string]*roles),
		policies:      make(map[string]*policyList),
	}
	a.chain.Store(new([]*LoginSource))
	a.secret.Store(newSecret())
	a.verifier = newVerifier(&a.secret)
	return a
}

// Generation changes whenever an answer of an Access may have changed.
func (a *Authority) Generation() uint64 { return a.generation.Load() }

// Probe returns when the lock of the users and permissions has been free for readers.
func (a *Authority) Probe() {
	a.mu.RLock()
	defer a.mu.RUnlock()
}

// Expect announces changes that Update gets next. If they replace all users, the moment without any admits no guest.
func (a *Authority) Expect(changes []catalog.Change) {
	n := 0
	for _, c := range changes {
		if c.After != nil && c.After.Kind == object.KindUser {
			n++
		}
	}
	if n > 0 {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.expected += n
	}
}

// hasNoUsersLocked reports whether there is no user, and none is expected.
func (a *Authority) hasNoUsersLocked() bool { return len(a.users) == 0 && a.expected == 0 }

// find returns the user of a name, nil if there is none, and whether there is no user at all.
func (a *Authority) find(name string) (u *user, none bool) {
	a.mu.RLock()
	defer a.mu.RUnlock()
	return a.users[name], a.hasNoUsersLocked()
}

// HasUser reports whether the catalogue has a user.
func (a *Authority) HasUser(name string) bool {
	u, _ := a.find(name)
	return u != nil
}

// Update applies a change of the catalogue. Changes come in the order of their revisions.
func (a *Authority) Update(c catalog.Change) {
	o := cmp.Or(c.After, c.Before)
	if o.Kind == object.KindBan {
		a.bans.update(c)
		return
	}
	if o.Kind == object.KindGlobalParameter {
		a.held.update(c.After)
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	switch o.Kind {
	case object.KindVirtualHost:
		set(a.hosts, o.Name, struct{}{}, c.After != nil)
	case object.KindUser:
		set(a.users, o.Name, newUser(o, a.users[o.Name]), c.After != nil)
		if c.After != nil && a.expected > 0 {
			a.expected--
		}
		for _, r := range a.roles {
			r.forget(o.Name)
		}
	case object.KindPermission:
		p := newPermission(o)
		set(a.permissions, permissionKey{o.VirtualHost, o.Name}, p, c.After != nil && !p.spec.NoAccess)
	case object.KindRole:
		a.setRole(o.VirtualHost, c)
	case object.KindTopicPolicy:
		list := changed(a.policies[o.VirtualHost].list(), c, newPolicy)
		set(a.policies, o.VirtualHost, newPolicyList(list), len(list) > 0)
	default:
		return
	}
	a.followMapping(o)
	a.generation.Add(1)
}

func set[K comparable, V any](m map[K]V, k K, v V, there bool) {
	if there {
		m[k] = v
	} else {
		delete(m, k)
	}
}

// newUser returns a user that keeps the rate limiter of before, its former version; nil if it is new.
func newUser(o *object.Object, before *user) *user {
	s := catalog.Stored[object.UserSpec](o)
	u := &user{name: o.Name, id: o.ID, identity: newIdentity(o.ID, o.Name), tags: s.Tags, limits: s.Limits, clients: newClientPatterns(s.ClientIDs, o.Name)}
	u.storedPassword = storedPassword{hash: s.PasswordHash, scram: s.Scram, isDefault: isDefaultHash(o.Name, s.PasswordHash)}
	u.disabled, u.keptGuest, u.keys = s.Disabled, isKeptGuest(o.Name, s.PasswordHash), s.SealedKeys
	u.isDeclared = o.Ref != ""
	if p := s.Previous; p != nil {
		u.previous, u.previousUntil = &storedPassword{hash: p.Hash, scram: p.Scram, isDefault: isDefaultHash(o.Name, p.Hash)}, time.Unix(p.Until, 0)
	}
	if before != nil && before.id == o.ID {
		if u.account = before.account; u.limits.User != before.limits.User {
			u.account.Reset() // also where the user has no connection, or its debt would come back from there
		}
	} else {
		u.account = rate.NewLimiter()
	}
	return u
}

// permission is a compiled PermissionSpec, or the combination of one with the roles of its user.
type permission struct {
	expressions
	spec      object.PermissionSpec
	topics    []rule
	keys      []keyRule
	scopes    *hostScopes          // of a credential, if they restrict routing keys
	rights    *rights              // that it was compiled from, which it keeps in their table; nil for a user of the catalogue
	device    *devicepolicy.Rights // nil except for a device
	keepsDots bool                 // of a device's virtual host

	roles     []*role     // that the user has, in the order in which they are evaluated
	own       *permission // the user's alone, if there are roles; nil if it has none
	certified bool        // some rule of the roles asks for the client's certificate
	withholds bool        // some rule of the roles denies receiving
}

type rule struct {
	filter               template
	publish, subscribe   bool
	receive, unsubscribe bool // only in roles
}

func newPermission(o *object.Object) *permission {
	s := catalog.Stored[object.PermissionSpec](o)
	slices.SortFunc(s.Roles, object.RoleAssignment.Compare)
	p := &permission{spec: s, expressions: newExpressions(s.Configure, s.Write, s.Read)}
	for _, t := range s.Topics {
		p.topics = append(p.topics, rule{filter: newTemplate(t.Filter), publish: t.Publish, subscribe: t.Subscribe})
	}
	for _, t := range s.TopicPermissions {
		p.keys = append(p.keys, keyRule{t.Exchange, newKeyExpression(t.Write, o.Name, o.VirtualHost), newKeyExpression(t.Read, o.Name, o.VirtualHost)})
	}
	return p
}

// everything is the permission of those whom no permission restricts.
var everything = &permission{expressions: newExpressions(".*", ".*", ".*")}

// expressions are those over the names of exchanges and queues that permissions and roles have.
type expressions struct{ configure, write, read expression }

func newExpressions(configure, write, read string) expressions {
	return expressions{compile(configure), compile(write), compile(read)}
}

// expression is a regular expression over names; nil matches nothing.
type expression func(name string) bool

// compile compiles an expression of the catalogue.
func compile(text string) expression {
	switch {
	case text == "":
		return func(string) bool { return false }
	case matchesAll(text):
		return func(string) bool { return true }
	}
	return pattern.Stored(text).Match
}

// matchesAll reports whether an expression is one of the usual ways to allow every name.
func matchesAll(text string) bool {
	return text == ".*" || text == "^.*$" || text == "^.*" || text == ".*$"
}

// Verifications counts the passwords that were verified against a hash, which takes tens of milliseconds each.
func (a *Authority) Verifications() uint64 { return a.verifier.done.Load() }

// Failures counts logins that were refused since the start.
func (a *Authority) Failures() uint64 { return a.failures.Load() }

// Refresh invalidates cached decisions because the configuration changed.
func (a *Authority) Refresh() { a.generation.Add(1) }

// Denied is a refusal of something that an authenticated peer asked for.
type Denied struct {
	Verb        string // connect to, configure, write to, read from, publish to, subscribe to
	Resource    string // name of the object
	User        string // empty for an anonymous peer
	VirtualHost string
	Why         string // a clause; empty when a permission is simply missing
	Hidden      string // a clause for the log and for administrators, which the peer may not know
}

// StatusCode returns the code that endpoints translate for their client.
func (d *Denied) StatusCode() errcode.Code { return errcode.Refused }

func (d *Denied) Error() string {
	peer, target := "an anonymous client", "vhost '"+d.VirtualHost+"'"
	if d.User != "" {
		peer = "user '" + d.User + "'"
	}
	if d.Verb != verbConnect {
		target = "'" + d.Resource + "' in " + target
	}
	if d.Why != "" {
		target += ": " + d.Why
	}
	return peer + " may not " + d.Verb + " " + target
}

const (
	verbConnect     = "connect to"
	verbConfigure   = "configure"
	verbWrite       = "write to"
	verbRead        = "read from"
	verbPublish     = "publish to"
	verbSubscribe   = "subscribe to"
	verbReceive     = "receive from"
	verbUnsubscribe = "unsubscribe from"
)
