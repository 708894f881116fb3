package transport

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"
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

// A link keeps a connection to one address.
type link struct {
	t       *Transport
	address string
	life    context.Context // ends when the address is forgotten
	end     context.CancelFunc

	resolver resolver // owned by maintain

	used     atomic.Bool // since the last look for idle links
	counters counters

	mu      sync.Mutex
	current atomic.Pointer[connection] // changed under mu
	served  <-chan struct{}            // done of the newest connection; nil before the first
	reached bool                       // there was a connection since the peer was last lost
	err     error                      // why there is no current one
}

type counters struct{ frames, writes, sent, received atomic.Uint64 }

func newLink(t *Transport, address string) *link {
	l := &link{t: t, address: address, err: errNotDialled}
	l.life, l.end = context.WithCancel(t.life)
	l.touch()
	return l
}

func (l *link) touch() {
	if !l.used.Load() {
		l.used.Store(true)
	}
}

func (l *link) state() Link {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := &l.counters
	s := Link{Err: l.err, Frames: n.frames.Load(), Writes: n.writes.Load(), BytesSent: n.sent.Load(), BytesReceived: n.received.Load()}
	if c := l.current.Load(); c != nil {
		s.Connected, s.Version, s.Err = true, c.peer.Program, nil
	}
	return s
}

// maintain dials whenever there is no connection.
func (l *link) maintain() {
	for backoff := time.Duration(0); l.life.Err() == nil; backoff = min(max(2*backoff, minBackoff), maxBackoff) {
		if err := l.connect(); err != nil {
			if l.fail(err); isRejection(err) {
				backoff = rejectedBackoff
			}
		}
		for c := l.current.Load(); c != nil; c = l.current.Load() {
			start := time.Now()
			if <-c.done; time.Since(start) >= stableTime {
				backoff = 0
			}
		}
		pause(l.life, backoff)
	}
}

// connect makes one attempt, unless the peer has connected.
func (l *link) connect() error {
	if l.current.Load() != nil {
		return nil
	}
	raw, err := l.dial()
	if err != nil {
		return err
	}
	c, err := l.t.handshake(l.life, raw, l.address)
	if err == nil && !l.adopt(c) {
		c.close(errReplaced)
	}
	return err
}

// fail reports why an attempt has failed.
//
// The listener of a process that is killed may outlive its connections for a moment. So the peer is lost at the first refusal
// after a connection, not only if that is the first attempt.
func (l *link) fail(err error) {
	l.mu.Lock()
	if l.current.Load() != nil || l.life.Err() != nil {
		l.mu.Unlock()
		return
	}
	lost := l.reached && isRefused(err)
	l.err, l.reached = err, l.reached && !lost
	l.mu.Unlock()
	if lost {
		l.t.reportLost(l.address)
	}
	if isRejection(err) {
		l.t.warnings.log("the handshake with a peer failed", l.address, err)
	} else {
		l.t.warnings.log("cannot connect to a peer", l.address, err)
	}
}

// adopt makes a connection the current one and serves it, unless the present one is preferred.
func (l *link) adopt(c *connection) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	old := l.current.Load()
	if old != nil && !l.prefers(c, old) {
		return false
	}
	previous := l.served
	l.served, l.reached = c.done, true
	l.current.Store(c)
	l.t.goroutines.Go(func() { // ends with l.life at the latest
		if old != nil {
			old.close(errReplaced)
		} else {
			l.t.o.Logger.Info("connected to a peer", "address", l.address, "version", c.peer.Program)
		}
		l.serve(c, previous)
	})
	return true
}

// prefers reports whether a new connection replaces the present one. If both ends have dialled, both keep the connection
// of the lower address. Otherwise the peer has started again, or its dialling end has given up the old one.
func (l *link) prefers(c, old *connection) bool {
	if c.peer.Instance != old.peer.Instance || c.dialled == old.dialled {
		return true
	}
	return c.dialled == (l.t.o.Address < l.address)
}

// serve runs a connection until it ends. It begins after the previous one has delivered its last message.
func (l *link) serve(c *connection, previous <-chan struct{}) {
	defer close(c.done)
	if previous != nil {
		<-previous
	}
	err := c.run(l)
	l.mu.Lock()
	wasCurrent := l.current.CompareAndSwap(c, nil)
	l.err = err
	l.mu.Unlock()
	if wasCurrent && l.life.Err() == nil {
		l.t.warnings.log("the connection to a peer has ended", l.address, err)
	}
}
