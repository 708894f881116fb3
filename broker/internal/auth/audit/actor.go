package audit

import (
	"cmp"
	"encoding/json"
	"errors"
	"net/netip"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// An Actor is the party that records are about. Without a Log it records nothing. The details of its methods are pairs of a name and a
// value, as in package slog.
type Actor struct {
	Log      *Log
	User     string
	Source   string // the login source
	Via      string // a protocol, or the part of the broker that acts without a user
	Address  string
	Listener string
	// Ordinary is set for a caller of the admin API who is no administrator. It can do what clients can, and as often.
	Ordinary bool
	// Delegated is set for a user who is no administrator. Its records among the changes count in an allowance.
	Delegated bool
}

// As returns the actor with the user and the source of an access, unless that is nil.
func (a Actor) As(access *auth.Access) Actor {
	if access != nil {
		a.User, a.Source = access.User(), cmp.Or(access.LoginSource(), "internal")
	}
	return a
}

// Peer returns the actor's address without its port; zero if it has none.
func (a Actor) Peer() netip.Addr {
	address, _ := netip.ParseAddrPort(a.Address)
	return address.Addr()
}

// Login records an event of the category logins.
func (a Actor) Login(event string, details ...any) {
	a.Log.stream(config.AuditLogins).add(a, event, details...)
}

// Visit records the login of a request, unless a recent request had the same actor.
func (a Actor) Visit() {
	if a.Log.stream(config.AuditLogins) != nil && a.Log.visits.isFirst(a) {
		a.Login("login")
	}
}

// RefusedLogin records the failed login of a peer that has sent some credentials. It follows Log.TakesRefusal.
func (a Actor) RefusedLogin(authority *auth.Authority, sent auth.Credentials, err error) {
	shown, rule := authority.Redact(sent, err, Hidden)
	a.User = cmp.Or(a.User, shown.User)
	a.refuse("login refused", "vhost", shown.VirtualHost, "client", shown.ClientID, "rule", rule)
}

// CheckedCredential records that the actor has had the credentials of a peer verified. Access and err are the result.
func (a Actor) CheckedCredential(authority *auth.Authority, sent auth.Credentials, access *auth.Access, err error) {
	if err == nil {
		owner := Actor{}.As(access)
		a.Login("credential accepted", "name", owner.User, "nameSource", owner.Source, "vhost", access.VirtualHost())
	} else if a.Log.TakesRefusal(a.Peer()) {
		shown, rule := authority.Redact(sent, err, Hidden)
		a.refuse("credential refused", "name", shown.User, "vhost", shown.VirtualHost, "rule", rule)
	}
}

// Refusal records that an authenticated peer was refused something. It follows Log.TakesRefusal.
func (a Actor) Refusal(event string, err error, details ...any) {
	rule := auth.Reason(err)
	if d, ok := errors.AsType[*auth.Denied](err); ok {
		rule = cmp.Or(d.Hidden, d.Why, "no permission, role or scope allows it")
		details = append(details, "action", d.Verb, "name", d.Resource)
	}
	a.refuse(event, append(details, "rule", rule)...)
}

// refuse records a refusal, whose size counts in the quota.
func (a Actor) refuse(event string, details ...any) {
	if bytes := a.Log.stream(config.AuditRefusals).add(a, event, details...); bytes > refusalBytes {
		a.Log.refusals.charge(a.Peer(), bytes)
	}
}

// AutomaticBan records the ban of a client that reconnects too often. Clients cause such bans, so they count among the refusals.
func (a Actor) AutomaticBan(name string, lasts time.Duration) {
	a.Log.stream(config.AuditRefusals).add(a, "client banned", "name", name, "seconds", lasts.Seconds(), "rule", "auth.flapping")
}

// Change records an administrative action. The action of an Ordinary actor belongs to the topology.
func (a Actor) Change(event string, details ...any) {
	switch {
	case a.Ordinary:
		a.Log.stream(config.AuditTopology).add(a, event, details...)
	case a.Delegated:
		a.Log.addDelegated(a, event, details...)
	default:
		a.Log.stream(config.AuditChanges).add(a, event, details...)
	}
}

// Topology returns the recorder for a connection's changes of exchanges, queues and bindings; nil if that category is not written. Clients
// can cause any number of these records, so they are not among the changes.
func (a Actor) Topology(vhost string, connection uint64) auth.Recorder {
	s := a.Log.stream(config.AuditTopology)
	if s == nil {
		return nil
	}
	return func(event string, details ...any) {
		s.add(a, event, append([]any{"vhost", vhost, "connection", connection}, details...)...)
	}
}

// Applied records the changes of the catalogue that have taken effect. After an error, any of them may have.
func (a Actor) Applied(changes []object.Change, results []object.Result, err error) {
	if a.Log.stream(config.AuditChanges) == nil {
		return
	}
	a.Ordinary = false // no client can change a policy
	for i, c := range changes {
		if err != nil {
			a.Change("object change unconfirmed", append(detailsOf(c), "delete", string(c.Delete))...)
			continue
		}
		switch r := results[i]; r.Outcome {
		case object.Created, object.Updated, object.Deleted:
			c.Key = r.Key // with the name that follows from a spec
			a.Change("object "+string(r.Outcome), append(detailsOf(c), "revision", r.Revision)...)
		}
	}
}

// detailsOf describes a change without its passwords and keys, and without the value of a global parameter, in which tools keep anything.
func detailsOf(c object.Change) []any {
	details := []any{"kind", string(c.Kind), "vhost", c.VirtualHost, "name", c.Name, "ref", c.Ref}
	spec, err := c.Canonical()
	if err != nil || c.Delete != "" || c.Kind == object.KindGlobalParameter {
		return details
	}
	if c.Kind == object.KindUser {
		u, _ := object.Decode[object.UserSpec](c.Object) // as Canonical has
		switch {
		case u.PrimaryKey != "" || u.SecondaryKey != "":
			details = append(details, "keys", "set")
		case u.NoKeys:
			details = append(details, "keys", "removed")
		}
		switch {
		case u.NoPassword:
			details = append(details, "password", "removed")
		case u.Password != "" || u.PasswordHash != "":
			details = append(details, "password", "set")
		}
	}
	if c.Kind == object.KindDevice {
		d, _ := object.Decode[object.DeviceSpec](c.Object) // as Canonical has
		if d.DeviceCredential != (object.DeviceCredential{}) {
			details = append(details, "credential", "set")
		}
	}
	return append(details, "spec", json.RawMessage(spec))
}
