// Package transport connects the nodes of a cluster: it implements node.Transport with one TLS connection for each
// pair. It proves that the other end has a certificate of the cluster's authority; package replication decides whether that node
// is a member. It decides by heartbeats and not in the handshake, so the simulator covers those checks. Package wire has the format.
//
// A node dials each address to which it sends, and either end's connection serves both. Messages are dropped while there is none.
// Those of one wire.Class arrive in order or not at all, also across connections. Either end must be able to dial, because a joining
// node does not know which member will invite it.
package transport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/transport/wire"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// Options of New.
type Options struct {
	Listener     net.Listener // plain TCP; the transport owns it once New has succeeded
	Address      string       // that the node advertises; its peers must dial exactly this one
	Certificates string       // the directory with ca.crt, tls.crt and tls.key
	SegmentBytes int64        // storage.segmentBytes, in which all nodes must agree
	Version      string       // of the program
	Logger       *slog.Logger
}

const (
	// idleInterval is the time without a message in either direction after which an address is forgotten, at the earliest.
	idleInterval = 30 * time.Second
	// maxHandshakes bounds the accepted connections that have not finished their handshake. Further ones are closed.
	maxHandshakes = 64
	acceptPause   = 50 * time.Millisecond // after a failure, such as a lack of file descriptors
)

// A dialer opens a plain connection.
type dialer func(ctx context.Context, network, address string) (net.Conn, error)

// A Transport has the peers of one node. Its methods are safe for concurrent use.
type Transport struct {
	o           Options
	dial        dialer
	lookup      lookup
	instance    uint64
	credentials *credentials
	warnings    *warnings
	life        context.Context // ends with Close
	end         context.CancelFunc
	goroutines  crash.Group
	close       func() error

	mu    sync.RWMutex
	peers map[string]*peer // by address; nil after Close

	listening sync.RWMutex // held for reading during a call of the following
	receive   func(replication.Message)
	lost      func(address string)
}

// New returns a transport that accepts connections.
func New(o Options) (*Transport, error) {
	return newTransport(o, new(net.Dialer).DialContext, net.DefaultResolver.LookupHost)
}

func newTransport(o Options, dial dialer, lookup lookup) (*Transport, error) {
	if _, _, err := net.SplitHostPort(o.Address); err != nil {
		return nil, fmt.Errorf("the address for peers must be HOST:PORT: %w", err)
	}
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	t := &Transport{
		o: o, dial: dial, lookup: lookup, instance: rand.Uint64(), peers: make(map[string]*peer),
		credentials: &credentials{dir: o.Certificates}, warnings: &warnings{logger: o.Logger},
	}
	if _, err := t.credentials.load(); err != nil {
		return nil, err
	}
	t.life, t.end = context.WithCancel(context.Background())
	t.close = sync.OnceValue(t.shutDown)
	t.goroutines.Go(t.acceptAll)  // ends when the listener is closed
	t.goroutines.Go(t.forgetIdle) // ends with t.life
	return t, nil
}

// Close closes the listener and all connections, and waits for the transport's goroutines. Messages that wait are dropped.
func (t *Transport) Close() error { return t.close() }

func (t *Transport) shutDown() error {
	err := t.o.Listener.Close() // first, so that peers are refused when they dial again
	t.mu.Lock()
	t.peers = nil
	t.mu.Unlock()
	t.end()
	t.goroutines.Wait()
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

// Listen passes messages to receive until stop has returned, on one goroutine for each peer. It calls lost when the connection to
// an address has ended and a new one is refused. It may be called again after stop; messages in between are dropped.
func (t *Transport) Listen(receive func(replication.Message), lost func(address string)) (stop func()) {
	t.setCallbacks(receive, lost)
	return sync.OnceFunc(func() { t.setCallbacks(nil, nil) })
}

func (t *Transport) setCallbacks(receive func(replication.Message), lost func(string)) {
	t.listening.Lock()
	defer t.listening.Unlock()
	t.receive, t.lost = receive, lost
}

func (t *Transport) deliver(m replication.Message) {
	t.listening.RLock()
	defer t.listening.RUnlock()
	if t.receive != nil {
		t.receive(m)
	}
}

func (t *Transport) reportLost(address string) {
	t.listening.RLock()
	defer t.listening.RUnlock()
	if t.lost != nil {
		t.lost(address)
	}
}

// Send queues a message for the node at an address, or drops it if there is no connection yet. It does not block.
func (t *Transport) Send(address string, m replication.Message) {
	p := t.find(address)
	if p == nil {
		t.open(address, nil)
		return
	}
	p.touch()
	if c := p.current.Load(); c != nil {
		c.queue.push(&m)
	}
}

// A State is the state of the connection to an address. The counters begin again when the address was forgotten.
type State struct {
	Connected bool
	Version   string // of the peer's program, while it is connected
	Err       error  // why it is not connected

	Frames, Writes           uint64 // sent; a write is one call of the socket
	BytesSent, BytesReceived uint64 // on the socket
}

var errNotDialled = errors.New("no connection was attempted yet")

// State returns the state of the connection to an address.
func (t *Transport) State(address string) State {
	if p := t.find(address); p != nil {
		return p.state()
	}
	return State{Err: errNotDialled}
}

func (t *Transport) find(address string) *peer {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.peers[address]
}

// open makes sure that an address has a peer, and offers it a connection, if there is one. It reports whether the peer took it.
func (t *Transport) open(address string, c *connection) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.peers == nil {
		return false
	}
	p := t.peers[address]
	if p == nil {
		p = newPeer(t, address)
		t.peers[address] = p
		defer t.goroutines.Go(p.maintain) // ends with p.life; it does not dial if it finds the connection
	}
	return c != nil && p.adopt(c)
}

func (t *Transport) forgetIdle() {
	for syncs.Sleep(idleInterval, t.life.Done()) {
		t.mu.Lock()
		for address, p := range t.peers {
			if !p.used.Swap(false) {
				p.end()
				delete(t.peers, address)
			}
		}
		t.mu.Unlock()
	}
}

func (t *Transport) acceptAll() {
	handshakes := make(chan struct{}, maxHandshakes)
	for {
		raw, err := t.o.Listener.Accept()
		if err != nil {
			if errors.Is(err, net.ErrClosed) || !syncs.Sleep(acceptPause, t.life.Done()) {
				return
			}
			t.warnings.log("cannot accept connections of peers", t.o.Address, err)
			continue
		}
		select {
		case handshakes <- struct{}{}:
			t.goroutines.Go(func() { // ends with the handshake
				t.accept(raw)
				<-handshakes
			})
		default:
			_ = raw.Close() // nothing was written
			t.warnings.log("cannot accept connections of peers", t.o.Address, errHandshakes)
		}
	}
}

var errHandshakes = fmt.Errorf("%d connections are in their handshake: let only peers reach the port", maxHandshakes)

func (t *Transport) accept(raw net.Conn) {
	c, err := t.handshake(t.life, raw, "")
	switch {
	case err == nil:
		if !t.open(c.peer.Address, c) {
			c.close(errReplaced)
		}
	case isRejection(err): // others are probes of the port, or the dialling end reports them
		host, _, _ := net.SplitHostPort(raw.RemoteAddr().String())
		t.warnings.log("a connection to the port for peers was rejected", host, err)
	}
}

func (t *Transport) maxMessage() int64 { return wire.MaxMessage(t.o.SegmentBytes) }
