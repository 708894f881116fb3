package session

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/ephemeral"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// A proxy is the Client for an ephemeral session of another node. It has that session's subscriptions in the router, and never a
// connection. A client id has several ephemeral sessions for a moment when its client returns before the end of the last has arrived.
type proxy struct{ *Client }

// BeginProxy is ephemeral.Observer.Begin for a session.
func (r *Registry) BeginProxy(ref *ephemeral.Ref, s *ephemeral.Session) (p ephemeral.Proxy, objects bool) {
	c := r.newEphemeral(ref, nil, s.ClientID, s.Owner)
	c.Queue().SetOrigin(s.Origin)
	r.addEphemeral(c) // before isLogged: a node that contends for the claim afterwards finds the proxy
	c.countMemory()
	return proxy{c}, !s.Logged && r.isLogged(s.ClientID)
}

// Apply implements ephemeral.Proxy.
func (p proxy) Apply(record ephemeral.Record) {
	switch r := record.(type) {
	case *ephemeral.Counts:
		p.Queue().SetCounts(r)
	case *ephemeral.Owner:
		p.RememberOwner(r.Identity)
		p.countMemory()
		p.reviewIfAbsent()
	case *ephemeral.Subscriptions:
		added, filters := make(map[string]router.Options, len(r.Added)), r.Removed
		for _, sub := range r.Added {
			added[sub.Filter], filters = sub.Options, append(filters, sub.Filter)
		}
		p.reviewIfAbsent()
		p.Remember(added, r.Removed)
		p.install(filters)
	}
}

// End implements ephemeral.Proxy. The leader of the client id's shard reports a lost client, unless its companion's leader does.
func (p proxy) End(lost bool) {
	r := p.host
	p.close()
	p.leave()
	r.remove(p.Client)
	if lost && !p.ref().Logged() && !p.isTap() && r.o.ReportsLost() && r.o.Host.LeadsClaim(p.ClientID()) {
		p.lost.Store(true)
		r.sweeper.add(p.Client)
	}
}

// sweepProxy reports a lost client unless it has returned. It holds the claim meanwhile, so the events of a return come later.
func (c *Client) sweepProxy() error {
	r := c.host
	held, err := r.o.Host.Claim(context.Background(), c.ClientID(), client.ClaimOptions{Try: true})
	if errors.Is(err, client.ErrClaimed) {
		return nil
	}
	if err != nil {
		return err
	}
	defer held.Release()
	if r.Lookup(c.ClientID()) == nil {
		c.reportLost()
	}
	return nil
}

func (r *Registry) newEphemeral(ref *ephemeral.Ref, held *client.Claim, clientID string, owner auth.Identity) *Client {
	c := &Client{Session: r.o.Host.NewEphemeralSession(ref, held, clientID, owner), host: r}
	c.SetSubscriber(c)
	return c
}

func (r *Registry) addEphemeral(c *Client) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if older := r.ephemerals[c.ClientID()]; older != nil {
		r.older[c] = older
	} else {
		r.noteEphemeralLocked(c.ClientID(), 1)
	}
	r.ephemerals[c.ClientID()] = c
}

// removeEphemeralLocked is the reverse of addEphemeral. It is idempotent.
func (r *Registry) removeEphemeralLocked(c *Client) {
	var newer *Client
	for at := r.ephemerals[c.ClientID()]; at != c; newer, at = at, r.older[at] {
		if at == nil {
			return
		}
	}
	older := r.older[c]
	delete(r.older, c)
	switch {
	case newer != nil && older != nil:
		r.older[newer] = older
	case newer != nil:
		delete(r.older, newer)
	case older != nil:
		r.ephemerals[c.ClientID()] = older
	default:
		delete(r.ephemerals, c.ClientID())
		r.noteEphemeralLocked(c.ClientID(), -1)
	}
	if gone := r.evictions[c]; gone != nil {
		delete(r.evictions, c)
		close(gone)
	}
}

// noteEphemeralLocked counts a client id that gains or loses its last ephemeral session, unless a logged one counts for it.
func (r *Registry) noteEphemeralLocked(clientID string, n int) {
	if r.sessions[clientID] == nil && !isTap(clientID) {
		r.clients += n
	}
}

// ephemeral returns the newest ephemeral session of a client id, on any node; nil if there is none.
func (r *Registry) ephemeral(clientID string) *Client {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.ephemerals[clientID]
}

// proxyOf returns a proxy of a client id; nil if there is none.
func (r *Registry) proxyOf(clientID string) *Client {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.proxyOfLocked(clientID)
}

func (r *Registry) proxyOfLocked(clientID string) *Client {
	c := r.ephemerals[clientID]
	for c != nil && !c.ref().IsProxy() {
		c = r.older[c]
	}
	return c
}

// evictionTimeout is how long evict waits.
const evictionTimeout = 10 * time.Second

// evict has other nodes end their ephemeral sessions of a client id, and waits until they have. It seizes the sessions of a node that is away.
// For a newcomer, which may be nil, it fails at a session of another user.
func (r *Registry) evict(ctx context.Context, clientID string, newcomer *auth.Access) error {
	if r.proxyOf(clientID) == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, evictionTimeout)
	defer cancel()
	for c, gone := r.watchProxy(clientID); c != nil; c, gone = r.watchProxy(clientID) {
		if newcomer != nil && c.excludes(newcomer) {
			return errOtherOwner
		}
		select {
		case <-gone:
		case <-c.ref().AskToYield():
			if err := r.seize(ctx, c, gone); err != nil {
				return err
			}
		case <-r.o.Done:
			return errcode.ErrClosed
		case <-ctx.Done():
			return client.ErrUnyielding
		}
	}
	return nil
}

// seizeInterval is how long seize waits for a proxy whose home has just returned or ended.
const seizeInterval = 10 * time.Millisecond

// seize ends a proxy whose home does not answer.
func (r *Registry) seize(ctx context.Context, c *Client, gone <-chan struct{}) error {
	seized, err := c.ref().Seize(ctx)
	if !seized {
		syncs.Sleep(seizeInterval, gone)
	}
	return err
}

// watchProxy is proxyOf with a channel that is closed when the proxy has ended.
func (r *Registry) watchProxy(clientID string) (c *Client, gone <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c = r.proxyOfLocked(clientID); c != nil && r.evictions[c] == nil {
		r.evictions[c] = make(chan struct{})
	}
	return c, r.evictions[c]
}

// appendEphemeralsLocked appends all ephemeral sessions and proxies.
func (r *Registry) appendEphemeralsLocked(all []*Client) []*Client {
	all = slices.Grow(all, len(r.ephemerals))
	for _, c := range r.ephemerals {
		for ; c != nil; c = r.older[c] {
			all = append(all, c)
		}
	}
	return all
}
