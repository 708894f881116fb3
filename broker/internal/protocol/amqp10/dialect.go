package amqp10

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/sas"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/servicebus"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/namespace"
)

// A connection of a Service Bus listener may open without a login. It is then not live, has the deadline and the memory of a login, and may
// only send tokens to $cbs. Its first token logs it in, and it speaks the dialect from then on. If it attaches a link to a node first, it is an
// ordinary anonymous client, where those are admitted. A login with a shared access key chooses the dialect at once.
//
// Links of the dialect have no terminus that could outlive them. Package servicebus translates; the files dialect_*.go have the links.

// dialect is the state of a connection that speaks the dialect of Service Bus, or may still do so.
type dialect struct {
	// Owned by the reader.
	servicebus.Client
	host        string    // the virtual host of an ordinary client
	idleTimeout uint32    // of the peer's open
	usesTokens  bool      // it has attached $cbs
	tokenless   time.Time // since when it has had no valid token; zero while it has one

	// Shared with other goroutines.
	revision atomic.Uint64 // of the catalogue at the last review
	reviewAt atomic.Int64  // milliseconds since 1970; zero is never
	jobs     jobs
}

// Bounds of a connection without a token.
const (
	tokenTimeout     = 20 * time.Second // after its last token has ended
	maxEarlyChannels = 4
	maxEarlyLinks    = 4 // of a session
	maxTokenRequest  = auth.MaxTokenBytes + 4<<10
)

// openDialect handles the open of a connection that has no login yet, or has logged in with a key.
func (c *connection) openDialect(p *frame.Open) error {
	d := c.dialect
	d.host, d.idleTimeout, d.Limits, d.NewPublisher = virtualHost(p.Hostname), p.IdleTimeout, c.limits(), c.newPublisher
	if c.Access == nil {
		c.sendOpen()
		c.state = open
		return nil
	}
	if err := c.enterNamespace(c.Access); err != nil {
		return err
	}
	c.goLive(p.IdleTimeout)
	return nil
}

// awaitsToken reports whether the connection is open without a login.
func (c *connection) awaitsToken() bool { return c.dialect != nil && c.Host == nil }

// enterNamespace connects to the virtual host of a grant.
func (c *connection) enterNamespace(access *auth.Access) error {
	c.Access = access
	if err := c.enterLate(access.VirtualHost()); err != nil {
		return err
	}
	c.dialect.Namespace = namespace.Namespace{Hub: c.endpoint.Hub, Host: c.Host, Access: c.Access}
	c.dialect.Account = c.Account()
	return nil
}

// enterLate is enter for a connection that may have sessions. Their memory moves to the user's account.
func (c *connection) enterLate(host string) error {
	if err := c.enter(host); err != nil {
		c.endpoint.stats.Refused.Add(1)
		return err
	}
	held := c.completed
	for _, s := range c.sessions.All() {
		held += sessionBytes + s.waitingBytes + transactionBytes*int64(s.declared) + handleBytes*int64(s.incoming.Len()+s.outgoing.Len())
		for _, l := range s.incoming.All() {
			held += int64(l.bodyBytes) + l.entity.size()
		}
		for _, l := range s.outgoing.All() {
			held += l.entity.size()
		}
	}
	c.Account().Add(held)
	return nil
}

// becomeOrdinary logs in a client that has attached a link without a token.
func (c *connection) becomeOrdinary() error {
	cr := c.Credentials()
	cr.Anonymous, cr.Certificate = true, c.Certificate()
	ctx, cancel := context.WithTimeout(context.Background(), c.Config.Limits.ConnectTimeout())
	defer cancel()
	access, err := c.Authenticate(ctx, cr)
	if err != nil {
		c.endpoint.stats.Refused.Add(1)
		if errors.Is(err, auth.ErrBusy) {
			return fault.Connection(frame.ConnectionForced, "%v", err)
		}
		return fault.Connection(frame.UnauthorizedAccess, "send a token to %s first, or log in with SASL", servicebus.TokenAddress)
	}
	d := c.dialect
	c.Access, c.dialect = access, nil
	if err := c.enterLate(d.host); err != nil {
		return err
	}
	c.goLive(d.idleTimeout)
	return nil
}

// putToken handles a request to $cbs. Its error ends the connection.
func (c *connection) putToken(r *servicebus.Request) (servicebus.Response, error) {
	token, audience, err := r.Token()
	if err != nil {
		return servicebus.Failure(err), nil
	}
	g, err := c.verify(token, audience)
	if err != nil {
		c.Log(slog.LevelWarn, "token refused", "entity", fmt.Sprintf("%.300s", servicebus.ParseAddress(audience).Path), "error", auth.Reason(err))
		return servicebus.Failure(servicebus.TokenFault(err)), nil
	}
	d := c.dialect
	if c.awaitsToken() {
		if err := c.enterNamespace(g.Access); err != nil {
			return servicebus.Response{}, err
		}
		defer c.goLive(d.idleTimeout)
	}
	if err := c.Account().Take(d.GrantSize(g), "a token"); err != nil {
		return servicebus.Failure(err), nil
	}
	d.AddGrant(g)
	d.reviewBy(g.Expires)
	if err := d.CheckAudience(audience); err != nil {
		return servicebus.Failure(err), nil
	}
	return servicebus.Accepted, nil
}

// verify returns the grant of a token. All tokens of a connection belong to one user, whose login they renew.
func (c *connection) verify(token, audience string) (*sas.Grant, error) {
	ctx, cancel := context.WithTimeout(context.Background(), c.Config.Limits.ConnectTimeout())
	defer cancel()
	cr := c.Credentials()
	if !c.awaitsToken() {
		cr.Connected, cr.VirtualHost = true, c.Host.Name()
	}
	g, err := c.endpoint.Hub.SharedAccess().Verify(ctx, cr, token, audience)
	switch {
	case err != nil || c.awaitsToken():
		return g, err
	case !c.Access.Same(g.Access):
		return nil, auth.OpenRefusal("all tokens of a connection must be signed with the same key, or belong to the same user")
	case g.Access.Expires().After(c.Access.Expires()):
		return g, c.Renew(g.Access)
	}
	return g, nil
}

// reviewBy has the next review happen at a time at the latest; zero is never.
func (d *dialect) reviewBy(t time.Time) {
	if at := d.reviewAt.Load(); !t.IsZero() && (at == 0 || t.UnixMilli() < at) {
		d.reviewAt.Store(t.UnixMilli())
	}
}

// tickDialect has the reader review the links when the catalogue has changed, or a token expires.
func (c *connection) tickDialect(revised bool) {
	d := c.dialect
	revision, at := c.endpoint.Hub.Catalog().Revision(), d.reviewAt.Load()
	if d.revision.Swap(revision) != revision || revised || at != 0 && time.Now().UnixMilli() >= at {
		d.reviewAt.Store(0)
		c.runOnReader(c.reviewLinks)
	}
}

// reviewLinks ends the links whose tokens, permissions or entities are gone, and the connection if it has long had no token.
func (c *connection) reviewLinks() {
	d, now := c.dialect, time.Now()
	if c.state != open {
		return
	}
	c.Account().Add(-d.DropEndedGrants(now))
	for _, s := range c.sessions.All() {
		for _, l := range s.incoming.All() {
			if err := l.review(); err != nil {
				l.fail(servicebus.Fault(err))
			}
		}
		for _, l := range s.outgoing.All() {
			if err := l.review(); err != nil {
				l.fail(servicebus.Fault(err))
			}
		}
	}
	switch next, some := d.NextExpiry(); {
	case some:
		d.tokenless = time.Time{}
		d.reviewBy(next)
	case d.tokenless.IsZero():
		d.tokenless = now
		fallthrough
	case now.Sub(d.tokenless) < tokenTimeout:
		d.reviewBy(d.tokenless.Add(tokenTimeout))
	default:
		c.Stop(errNoToken)
	}
}

// attachEntity attaches a link of a connection that speaks the dialect. It returns false for a link that is like any other.
func (s *session) attachEntity(a *frame.Attach, size int) (handled bool, err error) {
	c := s.conn
	var text string
	if a.Role == frame.Sender && a.Target != nil {
		text = a.Target.Address
	} else if a.Role == frame.Receiver && a.Source != nil {
		text = a.Source.Address
	}
	to := servicebus.ParseAddress(text)
	switch isTokens := to.Path == servicebus.TokenAddress; {
	case c.awaitsToken() && s.incoming.Len()+s.outgoing.Len() >= maxEarlyLinks:
		return true, fault.Connection(frame.UnauthorizedAccess, "too many links before the first token")
	case isTokens:
		c.dialect.usesTokens = true
	case a.Role == frame.Sender && a.Coordinator != nil: // the SDKs for .NET and Java may declare a transaction before their first token
	case c.awaitsToken() && c.dialect.usesTokens:
		return true, fault.Link(frame.UnauthorizedAccess, "Unauthorized access. The connection has no valid token.")
	case c.awaitsToken():
		err := c.becomeOrdinary()
		return err != nil, err
	case to.Path == "":
		return true, fault.Link(frame.NotAllowed, "a link needs the address of an entity")
	}
	e := &entityLink{address: to, counted: int64(entityLinkBytes + attachFactor*size)}
	if err := c.Account().Take(e.counted, "a link"); err != nil {
		return true, exhausted(err)
	}
	l := link{session: s, handle: a.Handle, name: a.Name, entity: e}
	switch {
	case a.Role == frame.Receiver: // its max-message-size does not count: the SDK for Python names 1 MiB, and takes more
		err = (&outgoing{link: l, settled: a.SenderSettleMode == frame.SenderSettled}).attachEntity(a)
	case a.Coordinator != nil:
		err = newIncoming(l, a).attachCoordinator(a)
	default:
		err = (&incoming{link: l}).attachEntity(a)
	}
	if err != nil {
		e.release(c)
		return true, servicebus.Fault(err)
	}
	return true, nil
}

// An entityLink is the part of a link that the dialect adds. The reader owns it; the fields that say what it is never change.
type entityLink struct {
	address servicebus.Address
	counted int64 // in the connection's account

	// A link has at most one of these. Without any, it is a link to $cbs or to the coordinator.
	target *servicebus.Target
	source *servicebus.Source
	node   *servicebus.Node

	replies *replies     // of an outgoing link from $cbs or a management node
	session *sessionLock // of a source with sessions
}

// entityLinkBytes estimates the memory of an entityLink beside what it keeps of its attach.
const entityLinkBytes = 1 << 10

// size returns the memory that is counted for the link, which may be nil.
func (e *entityLink) size() int64 {
	if e == nil {
		return 0
	}
	return e.counted + e.replies.size()
}

func (e *entityLink) release(c *connection) {
	c.Account().Add(-e.counted)
	e.counted = 0
}

// review returns why a link must end; nil for one that may go on, or is not the dialect's. While the node cannot tell, the link
// stays, and is reviewed again soon.
func (l *link) review() (err error) {
	c := l.session.conn
	switch e := l.entity; {
	case e == nil || l.detached:
	case c.endpoint.Hub.Lapses():
		err = errUndecided
	case e.target != nil:
		err = e.target.Review()
	case e.source != nil:
		err = e.source.Review()
	case e.node != nil:
		err = e.node.Review()
	}
	if errcode.CodeOf(err) == errcode.Unavailable {
		c.dialect.reviewBy(time.Now().Add(time.Second))
		return nil
	}
	return err
}

var errUndecided = errcode.Errorf(errcode.Unavailable, "the node has no lease")
