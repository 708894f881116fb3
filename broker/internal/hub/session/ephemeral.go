package session

import (
	"context"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/ephemeral"
)

// In a cluster a session that ends with its connection is an ephemeral object: it lives in the memory of its node, and the other nodes
// have proxies (proxy.go). Its announcement also takes its client id, in one round between the nodes:
//
//  1. The node ends the ephemeral sessions that it knows of that id, and announces its own.
//  2. A peer objects if it has the claim of the id in the log, contends for it, or knows a logged session of the id.
//  3. Without an objection, and without the announcement of another node, the id is taken.
//
// Otherwise the node withdraws its session and gets the claim from the log, as it does for a persistent session or a will. A node with
// that claim ends all ephemeral sessions of the id, and later ones meet its objection. If it has asked the withdrawn session to end, that
// session's connection gives up: the two connections would otherwise end each other.

// openUncontested opens an ephemeral session without the log. It returns nil if the log must decide about the client id.
func (r *Registry) openUncontested(ctx context.Context, o OpenOptions, held *client.Claim) (*Session, error) {
	if err := r.evict(ctx, o.ClientID, o.Access); err != nil || r.isLogged(o.ClientID) {
		return nil, err
	}
	s, err := r.openEphemeral(ctx, o, held, nil)
	if err != nil {
		return nil, err
	}
	if s.state.ref().Objected() || r.proxyOf(o.ClientID) != nil {
		if s.withdraw(ctx); held.Asked() {
			return nil, errTakenOver()
		}
		return nil, nil
	}
	return s, nil
}

// isLogged reports whether the log has a client id, or may get it from this node. A holder releases its claim only when its replica has
// its session, so the claim is looked at first.
func (r *Registry) isLogged(clientID string) bool {
	return r.o.Host.IsClaimLogged(clientID) || r.session(clientID) != nil
}

// openEphemeral begins an ephemeral session, and waits until all nodes know it. The companion is nil unless the claim is in the log.
func (r *Registry) openEphemeral(ctx context.Context, o OpenOptions, held *client.Claim, companion *Session) (*Session, error) {
	if err := o.Account.Check(o.sessionBytes(), "a session"); err != nil {
		return nil, err
	}
	ref := r.o.Host.Store().Ephemerals().NewRef(held.Tenure())
	c := r.newEphemeral(ref, held, o.ClientID, r.ownerOf(o.Access))
	s, err := c.attach(o)
	if err != nil {
		return nil, err
	}
	if companion != nil {
		s.setCompanion(companion)
		s.followsWill = companion.followsWill
	}
	r.addEphemeral(c)
	c.countMemory()
	c.review(o.Access)
	ref.Begin(homeSession{c}, c.record())
	if err = ref.AwaitVisible(ctx); err == nil && r.o.Host.Deleted() {
		err = r.o.Host.ErrDeleted()
	}
	if err != nil {
		s.withdraw(ctx)
		return nil, err
	}
	return s, nil
}

// withdraw ends an ephemeral session whose client has got no CONNACK. The caller keeps the claim and the companion.
func (s *Session) withdraw(ctx context.Context) {
	s.closeLocked(ctx) //nolint:errcheck // the end of a session without a log cannot fail
	s.state.ref().End()
}

// ref returns the identity of an ephemeral session or a proxy; nil for other sessions.
func (c *Client) ref() *ephemeral.Ref { return c.Queue().Ephemeral() }

// record returns the record that begins the session's proxies.
func (c *Client) record() *ephemeral.Session {
	return &ephemeral.Session{
		Place:    ephemeral.Place{VirtualHost: c.host.o.Host.Name(), Revision: c.host.o.Created, Origin: c.Queue().Origin()},
		ClientID: c.ClientID(), Owner: c.Identity(), Logged: c.ref().Logged(),
	}
}

// A homeSession is a Client as an ephemeral.Object.
type homeSession struct{ *Client }

// describedSubscriptions is how many subscriptions a record of Describe has.
const describedSubscriptions = 256

func (c homeSession) Describe(send func(ephemeral.Record)) {
	send(c.record())
	for some := range slices.Chunk(c.List(), describedSubscriptions) {
		send(&ephemeral.Subscriptions{Added: some})
	}
}

func (c homeSession) Counts() ephemeral.Counts { return c.Queue().Counts() }
func (c homeSession) Yield(lost bool)          { c.Claim().AskToYield(lost) }
