package auth

import (
	"context"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A shared access key belongs to a user, to a queue or topic, or to the emulator of Service Bus. Package sas finds and checks keys. This
// file has the principals behind them.

// EmulatorKeyName is the name of the emulator's well-known key. A user of that name takes the key's place.
const EmulatorKeyName = "RootManageSharedAccessKey"

// UserKeys returns the principal of a user, and its keys. Found is false if there is no such user.
func (a *Authority) UserKeys(name string) (_ Principal, _ object.SealedKeys, found bool) {
	u, _ := a.find(name)
	if u == nil {
		return Principal{}, object.SealedKeys{}, false
	}
	return u.principal(), u.keys, true
}

// EmulatorPrincipal returns the principal of a peer that has the emulator's key, or the reason why that key does not count.
func (a *Authority) EmulatorPrincipal(c Credentials) (Principal, error) {
	switch rule := a.config().EmulatorKey(); {
	case rule == config.EmulatorKeyNever:
		return Principal{}, Refusal("the emulator's key is switched off: see serviceBus.emulatorKey")
	case rule == config.EmulatorKeyLoopback && !isLoopback(c.Peer):
		return Principal{}, OpenRefusal("the emulator's key is accepted from loopback addresses only: use a user's key, or start the broker with --emulator-key always")
	}
	return Principal{kind: emulator, name: EmulatorKeyName, loopback: isLoopback(c.Peer)}, nil
}

// An entityScope is the part of a virtual host to which the keys of a queue or topic apply.
type entityScope struct {
	host, entity string
	isQueue      bool
	permission   *permission
}

// EntityPrincipal returns the principal behind a key of a queue or topic. Its name is key:ENTITY:KEY, so that whoever names a key cannot
// pass for a user.
func EntityPrincipal(host, entity, key string, isQueue bool) Principal {
	s := &entityScope{host: host, entity: entity, isQueue: isQueue}
	write := func(name string) bool { return s.has(name) || isQueue && name == resourceName("") }
	s.permission = &permission{expressions: expressions{configure: s.has, write: write, read: s.has}}
	return Principal{kind: entityKey, name: "key:" + entity + ":" + key, scope: s}
}

// has reports whether a name is the entity, a subscription of the topic, or a sub-queue of either.
func (s *entityScope) has(name string) bool {
	rest, ok := strings.CutPrefix(name, s.entity)
	if !ok {
		return false
	}
	if parent, isSubQueue := strings.CutSuffix(rest, object.DeadLetterSuffix); isSubQueue {
		rest = strings.TrimSuffix(parent, "/$Transfer")
	}
	subscription, isSubscription := strings.CutPrefix(rest, "/Subscriptions/")
	return rest == "" || !s.isQueue && isSubscription && subscription != "" && !strings.Contains(subscription, "/")
}

// is reports whether two scopes, which may be nil, are of the same entity.
func (s *entityScope) is(o *entityScope) bool {
	return s == o || s != nil && o != nil && s.host == o.host && s.entity == o.entity
}

// permissionIn returns the permission of the entity's keys in a virtual host; nil elsewhere, and for a nil scope.
func (s *entityScope) permissionIn(host string) *permission {
	if s == nil || s.host != host {
		return nil
	}
	return s.permission
}

// AuthenticateKey is Authenticate for a peer that shows a shared access key, or a signature. The User of the credentials is the key's name.
// Prove returns the key's principal, or an error that is ErrCredentials. Without a VirtualHost, the access is in none.
func (a *Authority) AuthenticateKey(ctx context.Context, c Credentials, prove func() (Principal, error)) (access *Access, err error) {
	defer func() { a.countFailure(err) }()
	if err := a.bans.check(0, c.User, c); err != nil {
		return nil, err
	}
	limit := a.config().Limits.AuthFailuresPerMin
	p, refusal := prove()
	if refusal == nil && !a.throttle.suspects(c, limit, time.Now()) {
		return a.admit(p, c)
	}
	late, err := a.throttle.await(ctx, c, limit)
	if err != nil {
		return nil, err
	}
	if refusal != nil {
		a.throttle.failed(c, nil, Proof{}, time.Now())
		return nil, refusal
	}
	if late && p.name == c.User { // an entity's key may have a user's name, and must not clear that user of suspicion
		a.throttle.succeeded(c, time.Now())
	}
	return a.admit(p, c)
}

// OnlyVirtualHost returns the virtual host in which the peer has a permission; empty if it has one in none, or in several.
func (a *Access) OnlyVirtualHost() (only string) {
	a.authority.mu.RLock()
	defer a.authority.mu.RUnlock()
	for host := range a.authority.hosts {
		if a.authority.permissionLocked(a.principal, host) == nil {
			continue
		}
		if only != "" {
			return ""
		}
		only = host
	}
	return only
}
