package management

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/audit"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/service/inproc"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A Tag is a right of a user to manage the broker.
type Tag string

// The tags. Each includes Management, and Administrator includes all.
const (
	// Management sees the virtual hosts in which the user has a permission, and the user's own connections, consumers and sessions.
	Management Tag = "management"
	// Policymaker also sees and changes the policies of these virtual hosts.
	Policymaker Tag = "policymaker"
	// Monitoring sees everything but password hashes and the contents of messages.
	Monitoring Tag = catalog.TagMonitoring
	// Administrator also changes the catalogue, closes connections and ends sessions.
	Administrator Tag = catalog.TagAdministrator
)

// ErrLoginEnded is the error of a caller who has to log in again.
var ErrLoginEnded = errors.New("login has ended: log in again")

// A Caller is an authenticated user. Its rights are those in force at each call. It is safe for concurrent use.
type Caller struct {
	access *auth.Access // in no virtual host; nil for the Observer
	// password reports whether the user's password is still the password of the login; nil if the caller showed none.
	password func() bool
	// isAcceptedFrom reports whether the password would be right at the origin of other credentials; nil if it is right everywhere.
	isAcceptedFrom func(auth.Credentials) bool
	login          *login           // nil for a caller that showed credentials
	request        *request         // nil unless the caller is from Begin
	local          bool             // see Local
	from           auth.Credentials // only the origin of its request; see From
	actor          audit.Actor      // see From
}

// Observer returns a caller with the tag Monitoring and no user, for metrics that need no login. Its requests do not start
// the sampling of single objects.
func Observer() *Caller { return &Caller{} }

// Local returns an administrator without a user, for a peer whom the operating system has identified as the broker's own user.
// It may change the catalogue and the fleets, and has no permission in any virtual host.
func Local() *Caller { return &Caller{local: true} }

// Authenticate identifies a user, whatever its tags. Its errors, and the delay after wrong passwords, are those of
// auth.Authority.Authenticate.
func (s *Service) Authenticate(ctx context.Context, c auth.Credentials) (*Caller, error) {
	c.AdminAPI = true
	authority, user := s.hub.Authority(), c.User
	stamp := authority.PasswordStamp(user) // first, so that a change during the verification is noticed
	access, err := authority.Authenticate(ctx, c)
	if err != nil {
		return nil, err
	}
	caller := &Caller{access: access}
	if c.Password != "" && access.LoginSource() == "" {
		caller.password = func() bool { return authority.PasswordStamp(user) == stamp }
		if auth.IsDefaultPassword(user, c.Password) {
			caller.isAcceptedFrom = func(origin auth.Credentials) bool {
				origin.User = user
				return authority.AcceptsDefaults(origin)
			}
		}
	}
	return caller, nil
}

// From returns the caller for a request, whose origin is the Peer of some credentials. The actor lacks only the user.
func (c *Caller) From(origin auth.Credentials, actor audit.Actor) *Caller {
	placed := *c
	placed.from = auth.Credentials{Peer: origin.Peer, AdminAPI: true}
	placed.actor = actor.As(c.access)
	placed.actor.Ordinary = c.access != nil && !c.Has(Administrator)
	placed.actor.Delegated = placed.actor.Ordinary
	return &placed
}

// Audit returns the caller as the audit log knows it.
func (c *Caller) Audit() audit.Actor { return c.actor }

// User returns the name of the user.
func (c *Caller) User() string {
	if c.access == nil {
		return ""
	}
	return c.access.User()
}

// ExternalSource is auth.Access.ExternalSource.
func (c *Caller) ExternalSource() *config.LoginSource {
	if c.access == nil {
		return nil
	}
	return c.access.ExternalSource()
}

// Tags returns the user's tags.
func (c *Caller) Tags() []string {
	if c.local {
		return []string{string(Administrator)}
	}
	if c.access == nil {
		return []string{string(Monitoring)}
	}
	return c.access.Tags()
}

// Has reports whether the user has a tag, or one that includes it.
func (c *Caller) Has(t Tag) bool {
	return slices.ContainsFunc(c.Tags(), func(own string) bool {
		return Tag(own) == t || Tag(own) == Administrator || t == Management && slices.Contains(object.Tags, own)
	})
}

// Require returns a *TagError unless the user has a tag.
func (c *Caller) Require(t Tag) error {
	if c.Has(t) {
		return nil
	}
	return &TagError{User: c.User(), Needed: t}
}

// A TagError is the refusal of a user who lacks a tag.
type TagError struct {
	User   string
	Needed Tag
}

// StatusCode returns errcode.Refused.
func (e *TagError) StatusCode() errcode.Code { return errcode.Refused }

func (e *TagError) Error() string {
	if e.Needed == Policymaker {
		return fmt.Sprintf("user %q needs the tag %s for this, or %s for policies", e.User, Administrator, e.Needed)
	}
	return fmt.Sprintf("user %q needs the tag %s for this", e.User, e.Needed)
}

// MayAnything returns an error of code errcode.Refused if the user has a right for no name in any virtual host. It refuses a
// request before its body is read.
func (c *Caller) MayAnything(right auth.Action) error {
	if c.access == nil || !c.access.MayAnything(right) {
		return errcode.Errorf(errcode.Refused, "user %q needs a permission to %s for this, and has none in any vhost", c.User(), right)
	}
	return nil
}

// May returns an error unless the caller has the right to configure, write or read a name. It refuses a request before its
// body is read.
func (s *Service) May(c *Caller, vhost string, right auth.Action, on auth.Resource, name string) error {
	_, access, err := s.connect(c, vhost)
	switch {
	case err != nil:
		return err
	case right == auth.ActionConfigure:
		return access.Configure(on, name)
	case right == auth.ActionWrite:
		return access.Write(on, name)
	}
	return access.Read(on, name)
}

// MayConnect returns an error unless the caller has a permission in a virtual host. It refuses a request before its body is read.
func (s *Service) MayConnect(c *Caller, vhost string) error {
	_, _, err := s.connect(c, vhost)
	return err
}

// Check returns ErrLoginEnded if the user could not log in like this again, or if the login is over. Streams call it while
// they run.
func (c *Caller) Check() error {
	if !c.Has(Management) || c.password != nil && !c.password() || c.login != nil && c.login.over(time.Now()) || c.CheckBans() != nil {
		return ErrLoginEnded
	}
	return nil
}

// in returns the user's access to a virtual host; an error if it has no permission there.
func (c *Caller) in(vhost string) (*auth.Access, error) {
	if c.access == nil {
		return nil, errcode.Errorf(errcode.Refused, "access to vhost '%s' needs a user", vhost)
	}
	return c.access.In(vhost)
}

// sees reports whether the caller may see the queues, exchanges and bindings of a virtual host.
func (c *Caller) sees(vhost string) bool {
	if c.Has(Monitoring) {
		return true
	}
	_, err := c.in(vhost)
	return err == nil
}

// owns returns a function that reports whether the caller may see the connections and sessions of a user in a virtual host. The name
// alone does not decide: the login sources of different virtual hosts may give it to different users.
func (c *Caller) owns() func(vhost, user string) bool {
	all, own := c.Has(Monitoring), c.User()
	return func(vhost, user string) bool { return all || user == own && c.sees(vhost) }
}

// account returns the name under which the caller's logins and requests are counted.
func (c *Caller) account() string {
	if c.access == nil {
		return ""
	}
	return c.access.Account()
}

// seesQueue reports whether the caller may know of a queue in a virtual host that it sees: the queue of a session, with its name
// and its subscriptions, belongs to the session's user.
func (c *Caller) seesQueue(v *hub.VirtualHost, q *hub.Queue) bool {
	if !q.IsSession() || c.Has(Monitoring) {
		return true
	}
	session := v.Sessions().Lookup(strings.TrimPrefix(q.Name(), sessionQueuePrefix))
	return session != nil && session.Queue() == q && session.Identity().User() == c.User()
}

// visibleHost returns a virtual host that the caller may see. A caller without the tag Monitoring does not learn whether
// other virtual hosts exist.
func (s *Service) visibleHost(c *Caller, name string) (*hub.VirtualHost, error) {
	if err := s.enter(c, Management); err != nil {
		return nil, err
	}
	name = cmp.Or(name, object.DefaultVirtualHost)
	if _, err := c.in(name); err != nil && !c.Has(Monitoring) {
		return nil, err
	}
	return s.hub.VirtualHost(name)
}

// visibleHosts returns the virtual host of a name, or with an empty name all that the caller may see.
func (s *Service) visibleHosts(c *Caller, name string) ([]*hub.VirtualHost, error) {
	if name != "" {
		v, err := s.visibleHost(c, name)
		return []*hub.VirtualHost{v}, err
	}
	if err := s.enter(c, Management); err != nil {
		return nil, err
	}
	if c.Has(Monitoring) {
		return s.hub.VirtualHosts(), nil
	}
	var visible []*hub.VirtualHost
	for _, v := range s.hub.VirtualHosts() {
		switch _, err := c.in(v.Name()); {
		case err == nil:
			visible = append(visible, v)
		case errors.Is(err, auth.ErrBusy):
			return nil, err
		}
	}
	return visible, nil
}

// connect returns a virtual host with the access that a client of the user has there.
func (s *Service) connect(c *Caller, name string) (*hub.VirtualHost, *auth.Access, error) {
	v, err := s.visibleHost(c, name)
	if err != nil {
		return nil, nil, err
	}
	access, err := c.in(v.Name())
	return v, access, err
}

// client returns a client of the user in a virtual host.
func (s *Service) client(c *Caller, vhost string) (*inproc.Client, error) {
	_, access, err := s.connect(c, vhost)
	if err != nil {
		return nil, err
	}
	return inproc.Connect(s.hub, access)
}
