// Package servicebus translates between the dialect of Azure Service Bus and the hub: addresses, tokens, messages, outcomes and the
// requests to $management. Package amqp10 has the links, and calls it on the connection's reader unless a comment says otherwise.
// Package namespace has the entities. docs/migrate/service-bus.md describes the dialect.
package servicebus

import (
	"context"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/sas"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/namespace"
)

// A Client is the dialect's state of one connection.
type Client struct {
	Namespace namespace.Namespace // zero until the first token
	Account   *budget.Account     // the connection's, since the first token
	Limits    frame.Limits
	// NewPublisher returns a publisher with the connection's limits.
	NewPublisher func(confirmed func(hub.Confirmation)) *hub.Publisher

	grants   map[string]*sas.Grant // by their paths
	sessions map[sessionKey]uint64 // the secrets of the sessions that its links have locked
	byLink   map[sessionKey]string // their IDs, with the names of the links as keys
}

type sessionKey struct {
	queue *hub.Queue
	id    string
}

// An Address is the address of a link, or the audience of a token.
type Address struct {
	Path        string // all of it, without a scheme, a host and slashes at its ends
	Entity      string
	DeadLetters bool
	Management  bool
}

// TokenAddress is the node that takes tokens.
const TokenAddress = "$cbs"

// ParseAddress reads a path or a URI. Both kinds of dead letters are in one sub-queue.
func ParseAddress(text string) (a Address) {
	if _, rest, isURI := strings.Cut(text, "://"); isURI {
		_, text, _ = strings.Cut(rest, "/")
		text, _, _ = strings.Cut(text, "?")
	}
	a.Path = strings.Trim(text, "/")
	a.Entity, a.Management = cutSuffixFold(a.Path, "/$management")
	if a.Entity, a.DeadLetters = cutSuffixFold(a.Entity, "/$DeadLetterQueue"); a.DeadLetters {
		a.Entity, _ = cutSuffixFold(a.Entity, "/$Transfer")
	}
	return a
}

func cutSuffixFold(s, suffix string) (before string, found bool) {
	if at := len(s) - len(suffix); at >= 0 && strings.EqualFold(s[at:], suffix) {
		return s[:at], true
	}
	return s, false
}

// grantBytes estimates the memory of a grant without its path and its rights.
const grantBytes = 768

// GrantSize returns how much more memory the client holds with a grant, which may replace a larger one.
func (c *Client) GrantSize(g *sas.Grant) int64 {
	if earlier := c.grants[g.Path]; earlier != nil {
		return int64(g.RightsBytes - earlier.RightsBytes)
	}
	return int64(grantBytes + len(g.Path) + g.RightsBytes)
}

// AddGrant adds a grant, in place of an earlier one for its path.
func (c *Client) AddGrant(g *sas.Grant) {
	if c.grants == nil {
		c.grants = make(map[string]*sas.Grant)
	}
	c.grants[g.Path] = g
}

// DropEndedGrants removes the grants that have expired or are revoked, and returns the memory that they held.
func (c *Client) DropEndedGrants(now time.Time) (freed int64) {
	for path, g := range c.grants {
		if hasExpired(g, now) || g.Revoked() {
			delete(c.grants, path)
			freed += c.GrantSize(g)
		}
	}
	return freed
}

func hasExpired(g *sas.Grant, now time.Time) bool {
	return !g.Expires.IsZero() && !now.Before(g.Expires)
}

// NextExpiry returns when the next grant expires, zero for never, and whether there is any grant.
func (c *Client) NextExpiry() (next time.Time, some bool) {
	for _, g := range c.grants {
		if !g.Expires.IsZero() && (next.IsZero() || g.Expires.Before(next)) {
			next = g.Expires
		}
	}
	return next, len(c.grants) > 0
}

// hasGrant reports whether a grant for a path or one of its parents has some rights.
func (c *Client) hasGrant(path string, rights sas.Right) bool {
	now := time.Now()
	for path = strings.ToLower(path); ; path = path[:max(strings.LastIndexByte(path, '/'), 0)] {
		if g := c.grants[path]; g != nil && g.Rights.Has(rights) && !hasExpired(g, now) {
			return true
		}
		if path == "" {
			return false
		}
	}
}

// anyRight is the right that every grant has.
const anyRight sas.Right = 0

// Find returns the entity of an address if the client's tokens and its user's permissions give it a right there.
func (c *Client) Find(a Address, right sas.Right) (*namespace.Entity, error) {
	if !c.hasGrant(a.Path, right) {
		return nil, unauthorized(a, right)
	}
	e, err := c.Namespace.Find(context.Background(), a.Entity)
	if err != nil && !c.maySee(a.Entity) {
		return nil, unauthorized(a, right)
	} else if err != nil {
		return nil, err
	}
	on := auth.OnQueue
	if e.Kind == namespace.Topic {
		on = auth.OnExchange
	}
	switch access := c.Namespace.Access; right {
	case sas.Send:
		err = access.Write(on, e.Name)
	case sas.Listen:
		err = access.Read(on, e.Name)
		if err == nil && on == auth.OnQueue {
			err = c.Namespace.Host.Queues.MayRead(access, e.Name)
		}
	default:
		err = access.See(on, e.Name)
	}
	if err != nil {
		return nil, unauthorized(a, right)
	}
	return e, nil
}

// maySee reports whether the user may learn that a name is free.
func (c *Client) maySee(name string) bool {
	access := c.Namespace.Access
	return access.See(auth.OnQueue, name) == nil || access.See(auth.OnExchange, name) == nil
}

// CheckAudience returns an error if the audience of a token is an entity that is missing.
func (c *Client) CheckAudience(audience string) (err error) {
	if a := ParseAddress(audience); a.Entity != "" && c.maySee(a.Entity) {
		_, err = c.Namespace.Find(context.Background(), a.Entity)
	}
	return err
}

// unauthorized returns the refusal with the text that applications know from Azure.
func unauthorized(a Address, right sas.Right) error {
	claims := "'Manage','Send' or 'Listen'"
	switch right {
	case sas.Send:
		claims = "'Send'"
	case sas.Listen:
		claims = "'Listen'"
	}
	return fault.Link(frame.UnauthorizedAccess, "Unauthorized access. %s claim(s) are required to perform this operation. Resource: '%s'.", claims, a.Path)
}

// HoldSession records that a link of the client has locked a session.
func (c *Client) HoldSession(link string, q *hub.Queue, l hub.GroupLock) {
	if c.sessions == nil {
		c.sessions, c.byLink = make(map[sessionKey]uint64), make(map[sessionKey]string)
	}
	c.sessions[sessionKey{q, l.Group}], c.byLink[sessionKey{q, link}] = l.Secret, l.Group
}

// DropSession is the reverse of HoldSession.
func (c *Client) DropSession(link string, q *hub.Queue, l hub.GroupLock) {
	delete(c.byLink, sessionKey{q, link})
	if key := (sessionKey{q, l.Group}); c.sessions[key] == l.Secret {
		delete(c.sessions, key)
	}
}
