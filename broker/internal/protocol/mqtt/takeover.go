package mqtt

import (
	"context"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
)

// A client with a will usually publishes the opposite state right after CONNACK. So CONNACK waits for the will of the client's
// previous connection, which would otherwise replace that state.

// willTimeout limits that wait: a will is not published while the disk is full.
const willTimeout = 5 * time.Second

// pendingWills has the ending connections that have not triggered their wills. It is safe for concurrent use.
type pendingWills struct {
	mu       sync.Mutex
	byClient map[clientKey]map[*connection]chan struct{} // guarded by mu; remove closes the channel
}

type clientKey struct {
	host *hub.VirtualHost
	id   string
}

func (c *connection) key() clientKey { return clientKey{c.Host, c.clientID} }

// add records a connection, at the latest when it gives up its session. It is idempotent.
func (p *pendingWills) add(c *connection) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byClient[c.key()] == nil {
		p.byClient[c.key()] = make(map[*connection]chan struct{})
	}
	if ending := p.byClient[c.key()]; ending[c] == nil {
		ending[c] = make(chan struct{})
	}
}

// remove is the reverse of add.
func (p *pendingWills) remove(c *connection) {
	p.mu.Lock()
	defer p.mu.Unlock()
	ending := p.byClient[c.key()]
	close(ending[c])
	if delete(ending, c); len(ending) == 0 {
		delete(p.byClient, c.key())
	}
}

// next returns the channel of an ending connection of a client; nil if there is none.
func (p *pendingWills) next(k clientKey) <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, done := range p.byClient[k] {
		return done
	}
	return nil
}

// awaitPreviousWills waits until the due wills of the client's earlier connections are published.
func (c *connection) awaitPreviousWills(ctx context.Context) {
	wills := &c.endpoint.wills
	if !c.hadWill && !c.session.FollowsWill() && wills.next(c.key()) == nil {
		return // clients that use no wills do not wait for those of others
	}
	ctx, cancel := context.WithTimeout(ctx, willTimeout)
	defer cancel()
	for done := wills.next(c.key()); done != nil; done = wills.next(c.key()) {
		select {
		case <-done:
		case <-ctx.Done():
			return
		case <-c.End.Done(): // it may be among them itself
			return
		}
	}
	c.session.State().AwaitWills(ctx)
}
