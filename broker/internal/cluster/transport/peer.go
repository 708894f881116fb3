package transport

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

const (
	dialTimeout = 2 * time.Second // for the IP addresses of a peer together; see lookupTimeout
	// The pause between two attempts doubles from minBackoff to maxBackoff. There is none after a connection that lasted for stableTime.
	minBackoff = 2 * time.Millisecond
	maxBackoff = 50 * time.Millisecond
	stableTime = time.Second
	// rejectedBackoff follows an attempt that fails until an operator acts.
	rejectedBackoff = 500 * time.Millisecond
)

var errReplaced = errors.New("another connection to the peer is used")

// A peer is another node at one address, and keeps a connection to it.
type peer struct {
	t       *Transport
	address string
	life    context.Context // ends when the address is forgotten
	end     context.CancelFunc

	resolver resolver // owned by maintain

	used     atomic.Bool // since the last look for idle peers
	counters counters

	mu      sync.Mutex
	current atomic.Pointer[connection] // changed under mu
	served  <-chan struct{}            // done of the newest connection; nil before the first
	reached bool                       // there was a connection since the peer was last lost
	err     error                      // why there is no current one
}

type counters struct{ frames, writes, sent, received atomic.Uint64 }

func newPeer(t *Transport, address string) *peer {
	p := &peer{t: t, address: address, err: errNotDialled}
	p.life, p.end = context.WithCancel(t.life)
	p.touch()
	return p
}

func (p *peer) touch() {
	if !p.used.Load() {
		p.used.Store(true)
	}
}

func (p *peer) state() State {
	p.mu.Lock()
	defer p.mu.Unlock()
	n := &p.counters
	s := State{Err: p.err, Frames: n.frames.Load(), Writes: n.writes.Load(), BytesSent: n.sent.Load(), BytesReceived: n.received.Load()}
	if c := p.current.Load(); c != nil {
		s.Connected, s.Version, s.Err = true, c.peer.Program, nil
	}
	return s
}

// maintain dials whenever there is no connection.
func (p *peer) maintain() {
	for backoff := time.Duration(0); p.life.Err() == nil; backoff = min(max(2*backoff, minBackoff), maxBackoff) {
		if err := p.connect(); err != nil {
			if p.fail(err); isRejection(err) {
				backoff = rejectedBackoff
			}
		}
		for c := p.current.Load(); c != nil; c = p.current.Load() {
			start := time.Now()
			if <-c.done; time.Since(start) >= stableTime {
				backoff = 0
			}
		}
		syncs.Sleep(backoff, p.life.Done())
	}
}

// connect makes one attempt, unless the peer has connected.
func (p *peer) connect() error {
	if p.current.Load() != nil {
		return nil
	}
	raw, err := p.dial()
	if err != nil {
		return err
	}
	c, err := p.t.handshake(p.life, raw, p.address)
	if err == nil && !p.adopt(c) {
		c.close(errReplaced)
	}
	return err
}

// fail reports why an attempt has failed.
//
// The listener of a process that is killed may outlive its connections for a moment. So the peer is lost at the first refusal
// after a connection, not only if that is the first attempt.
func (p *peer) fail(err error) {
	p.mu.Lock()
	if p.current.Load() != nil || p.life.Err() != nil {
		p.mu.Unlock()
		return
	}
	lost := p.reached && isRefused(err)
	p.err, p.reached = err, p.reached && !lost
	p.mu.Unlock()
	if lost {
		p.t.reportLost(p.address)
	}
	if isRejection(err) {
		p.t.warnings.log("the handshake with a peer failed", p.address, err)
	} else {
		p.t.warnings.log("cannot connect to a peer", p.address, err)
	}
}

// adopt makes a connection the current one and serves it, unless the present one is preferred.
func (p *peer) adopt(c *connection) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	old := p.current.Load()
	if old != nil && !p.prefers(c, old) {
		return false
	}
	previous := p.served
	p.served, p.reached = c.done, true
	p.current.Store(c)
	p.t.goroutines.Go(func() { // ends with p.life at the latest
		if old != nil {
			old.close(errReplaced)
		} else {
			p.t.o.Logger.Info("connected to a peer", "address", p.address, "version", c.peer.Program)
		}
		p.serve(c, previous)
	})
	return true
}

// prefers reports whether a new connection replaces the present one. If both ends have dialled, both keep the connection
// of the lower address. Otherwise the peer has started again, or its dialling end has given up the old one.
func (p *peer) prefers(c, old *connection) bool {
	if c.peer.Instance != old.peer.Instance || c.dialled == old.dialled {
		return true
	}
	return c.dialled == (p.t.o.Address < p.address)
}

// serve runs a connection until it ends. It begins after the previous one has delivered its last message.
func (p *peer) serve(c *connection, previous <-chan struct{}) {
	defer close(c.done)
	if previous != nil {
		<-previous
	}
	err := c.run(p)
	p.mu.Lock()
	wasCurrent := p.current.CompareAndSwap(c, nil)
	p.err = err
	p.mu.Unlock()
	if wasCurrent && p.life.Err() == nil {
		p.t.warnings.log("the connection to a peer has ended", p.address, err)
	}
}
