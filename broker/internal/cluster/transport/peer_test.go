package transport

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/transport/wire"
	"github.com/turnstone-mq/turnstone/internal/testkit/must"
)

// A pipeNetwork connects nodes in memory, for tests with a fake clock.
type pipeNetwork struct {
	t            *testing.T
	certificates string
	hosts        sync.Map // *pipeHost by address
	open         atomic.Int32
	lookup       lookup // nil if every name resolves to itself
}

// A pipeHost is the listener of one process.
type pipeHost struct {
	net.Listener
	accepted chan net.Conn
	closed   chan struct{}
	muted    atomic.Bool // all that it sends is lost, also the end of a connection
}

func (h *pipeHost) Accept() (net.Conn, error) {
	select {
	case c := <-h.accepted:
		return c, nil
	case <-h.closed:
		return nil, net.ErrClosed
	}
}

func (h *pipeHost) Close() error {
	close(h.closed)
	return nil
}

type pipeEnd struct {
	net.Conn
	network *pipeNetwork
	host    *pipeHost
	damaged atomic.Bool // something was lost, so nothing arrives any more
}

func (e *pipeEnd) Write(b []byte) (int, error) {
	if e.host.muted.Load() || e.damaged.Load() {
		e.damaged.Store(true)
		return len(b), nil
	}
	return e.Conn.Write(b)
}

func (e *pipeEnd) Close() error {
	if e.network.open.Add(-1); e.host.muted.Load() {
		return e.SetDeadline(time.Now())
	}
	return e.Conn.Close()
}

func withPipes(t *testing.T, test func(*testing.T, *pipeNetwork)) {
	synctest.Test(t, func(t *testing.T) { test(t, &pipeNetwork{t: t, certificates: certificates(t)}) })
}

func (n *pipeNetwork) start(address string) (*testNode, *pipeHost) {
	own := &pipeHost{accepted: make(chan net.Conn), closed: make(chan struct{})}
	n.hosts.Store(address, own)
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		found, _ := n.hosts.Load(address)
		other, _ := found.(*pipeHost)
		if other == nil || own.muted.Load() || other.muted.Load() {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		near, far := net.Pipe()
		select {
		case other.accepted <- &pipeEnd{Conn: far, network: n, host: other}:
			n.open.Add(2)
			return &pipeEnd{Conn: near, network: n, host: own}, nil
		case <-other.closed:
			return nil, syscall.ECONNREFUSED
		}
	}
	o := Options{Listener: own, Address: address, Certificates: n.certificates}
	if n.lookup != nil {
		return startResolving(n.t, o, dial, n.lookup), own
	}
	return startWith(n.t, o, dial), own
}

func elapse(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// expectLink checks that two nodes have one connection, which works in both directions.
func (n *pipeNetwork) expectLink(a, b *testNode) {
	n.t.Helper()
	a.Send(b.address, peerMessage(replication.Calls, nil))
	b.Send(a.address, peerMessage(replication.Calls, nil))
	synctest.Wait()
	if len(a.inbox) != 1 || len(b.inbox) != 1 || n.open.Load() != 2 {
		n.t.Fatalf("%d and %d messages have arrived, and %d ends are open", len(a.inbox), len(b.inbox), n.open.Load())
	}
	<-a.inbox
	<-b.inbox
}

func TestSimultaneousDial(t *testing.T) {
	for range 30 {
		withPipes(t, func(t *testing.T, n *pipeNetwork) {
			a, _ := n.start("a:1")
			b, _ := n.start("b:1")
			a.open(b.address, nil)
			b.open(a.address, nil)
			elapse(2 * maxBackoff)
			n.expectLink(a, b)
			settled := a.find(b.address).current.Load()
			if elapse(3 * readTimeout); a.find(b.address).current.Load() != settled || len(a.losses)+len(b.losses) > 0 {
				t.Error("the idle connection was replaced, or a peer was lost")
			}
		})
	}
}

func TestCloseDoesNotWaitForAPing(t *testing.T) {
	withPipes(t, func(t *testing.T, n *pipeNetwork) {
		a, _ := n.start("a:1")
		b, _ := n.start("b:1")
		connect(t, a, b)
		elapse(pingInterval / 2)
		began := time.Now()
		must.Succeed(t, a.Close())
		if took := time.Since(began); took > 0 {
			t.Errorf("closing an idle connection took %v", took)
		}
	})
}

func TestCutHeals(t *testing.T) {
	for name, mutes := range map[string][2]bool{"from the dialler": {true, false}, "to the dialler": {false, true}, "both": {true, true}} {
		t.Run(name, func(t *testing.T) {
			withPipes(t, func(t *testing.T, n *pipeNetwork) {
				a, hostA := n.start("a:1")
				b, hostB := n.start("b:1")
				connect(t, a, b)
				hostA.muted.Store(mutes[0])
				hostB.muted.Store(mutes[1])
				elapse(readTimeout + pingInterval)
				if a.State(b.address).Connected || b.State(a.address).Connected {
					t.Error("the dead connection is still open")
				}
				hostA.muted.Store(false)
				hostB.muted.Store(false)
				elapse(dialTimeout + 2*maxBackoff)
				if n.expectLink(a, b); len(a.losses)+len(b.losses) > 0 {
					t.Error("a peer was lost although it runs")
				}
			})
		})
	}
}

func TestLossIsImmediateAndReturnIsQuick(t *testing.T) {
	withPipes(t, func(t *testing.T, n *pipeNetwork) {
		a, _ := n.start("a:1")
		b, _ := n.start("b:1")
		connect(t, b, a)
		elapse(stableTime)
		must.Succeed(t, b.Close())
		if synctest.Wait(); len(a.losses) != 1 {
			t.Error("the loss was not reported at once")
		}
		elapse(10 * time.Second)
		b, _ = n.start("b:1")
		elapse(maxBackoff)
		if n.expectLink(a, b); len(a.losses) != 1 || a.log.count("cannot connect") != 1 {
			t.Error("the loss was not reported and logged once")
		}
	})
}

// TestRestartedPeerReplacesItsConnection: the machine of the peer has failed, so the old connection was never closed.
func TestRestartedPeerReplacesItsConnection(t *testing.T) {
	withPipes(t, func(t *testing.T, n *pipeNetwork) {
		a, _ := n.start("a:1")
		b, host := n.start("b:1")
		connect(t, a, b)
		host.muted.Store(true)
		must.Succeed(t, b.Close())
		b, _ = n.start("b:1")
		b.open(a.address, nil)
		synctest.Wait()
		n.expectLink(a, b)
	})
}

func TestListenAgain(t *testing.T) {
	withPipes(t, func(t *testing.T, n *pipeNetwork) {
		a, _ := n.start("a:1")
		b, _ := n.start("b:1")
		connect(t, a, b)
		b.stop()
		a.Send(b.address, peerMessage(replication.Calls, nil))
		synctest.Wait()
		b.Listen(func(m replication.Message) { b.inbox <- m }, func(string) {})
		b.stop() // of the first time
		n.expectLink(a, b)
	})
}

func TestIdleAddressIsForgotten(t *testing.T) {
	withPipes(t, func(t *testing.T, n *pipeNetwork) {
		a, _ := n.start("a:1")
		b, _ := n.start("b:1")
		a.open("absent:1", nil)
		connect(t, a, b)
		first := b.find(a.address).current.Load()
		for range 3 * idleInterval / time.Second {
			a.Send(b.address, peerMessage(replication.Calls, nil))
			elapse(time.Second)
		}
		if a.find("absent:1") != nil || b.find(a.address).current.Load() != first {
			t.Error("an unused address is remembered, or one that only sends was forgotten")
		}
		if elapse(5 * idleInterval); a.find(b.address) != nil || b.find(a.address) != nil || n.open.Load() != 0 {
			t.Error("the nodes keep an unused link")
		}
	})
}

func TestHandshakesAreBounded(t *testing.T) {
	withPipes(t, func(t *testing.T, n *pipeNetwork) {
		a, _ := n.start("a:1")
		b, _ := n.start("b:1")
		const silent = maxHandshakes + 10
		for range silent {
			_, err := a.dial(t.Context(), "tcp", b.address)
			must.Succeed(t, err)
		}
		if synctest.Wait(); n.open.Load() != silent+maxHandshakes {
			t.Errorf("%d connections wait", n.open.Load()-silent)
		}
		if elapse(handshakeTimeout); n.open.Load() != silent {
			t.Errorf("%d connections wait after the timeout", n.open.Load()-silent)
		}
		connect(t, a, b)
	})
}

func TestFullQueue(t *testing.T) {
	data, q := make([]byte, 1<<20), newQueue()
	fill := func(m replication.Message) {
		for range 2 * maxQueued / len(data) {
			q.push(&m)
		}
	}
	var taken batch
	for _, want := range []int{maxQueued / len(data), 0, maxQueued / len(data)} { // a batch counts until it is written
		fill(appendOf(data))
		var err error
		if taken, err = q.exchange(wire.Log, taken); err != nil || len(taken.messages) != want {
			t.Fatalf("%d appends wait, want %d: %v", len(taken.messages), want, err)
		}
	}
	fill(peerMessage(replication.Requests, data))
	if _, err := q.exchange(wire.Control, batch{}); !errors.Is(err, errOverflow) {
		t.Errorf("after too many peer messages: %v", err)
	}
}
