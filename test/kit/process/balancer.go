package process

import (
	"context"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"testing"

	"github.com/turnstone-mq/turnstone/test/kit/loopback"
)

// A balancer passes each new TCP connection to a random live node other than that of the connection before.
type balancer struct {
	t       *testing.T
	nodes   []*loopback.Node
	running sync.WaitGroup

	mu       sync.Mutex
	random   *rand.Rand     // guarded by mu
	previous *loopback.Node // guarded by mu
}

// newBalancer returns a balancer that works until the test ends.
func newBalancer(t *testing.T, nodes []*loopback.Node, random *rand.Rand) *balancer {
	b := &balancer{t: t, nodes: nodes, random: random}
	t.Cleanup(b.running.Wait) // the test's context is cancelled by then
	return b
}

// listen returns a new address that leads to the nodes' listeners of a scheme.
func (b *balancer) listen(scheme string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	Check(b.t, err)
	closeWith(b.t.Context(), l)
	b.running.Go(func() { // ends with the listener
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			node := b.choose()
			b.running.Go(func() { b.relay(client, node, scheme) }) // ends with the connection or the test
		}
	})
	return l.Addr().String()
}

// choose returns the node for a new connection, or nil if none is live.
func (b *balancer) choose() *loopback.Node {
	b.mu.Lock()
	defer b.mu.Unlock()
	live := slices.DeleteFunc(slices.Clone(b.nodes), func(n *loopback.Node) bool { return !n.Live() })
	if len(live) == 0 {
		return nil
	}
	if len(live) > 1 {
		live = slices.DeleteFunc(live, func(n *loopback.Node) bool { return n == b.previous })
	}
	b.previous = live[b.random.IntN(len(live))]
	return b.previous
}

// relay copies bytes between a client and a node, until the node or the test ends the connection.
func (b *balancer) relay(client net.Conn, node *loopback.Node, scheme string) {
	ctx, cancel := context.WithCancel(b.t.Context())
	defer cancel()
	closeWith(ctx, client)
	if node == nil {
		return
	}
	server, err := new(net.Dialer).DialContext(ctx, "tcp", node.Address(scheme))
	if err != nil {
		return // the node was killed just now; the client sees a closed connection
	}
	closeWith(ctx, server)
	b.running.Go(func() { // ends with either connection
		io.Copy(server, client)            //nolint:errcheck // any end of the stream is passed on
		server.(*net.TCPConn).CloseWrite() //nolint:errcheck // the broker may have closed it
	})
	io.Copy(client, server) //nolint:errcheck // any end of the stream is passed on
}

func closeWith(ctx context.Context, c io.Closer) {
	context.AfterFunc(ctx, func() { c.Close() })
}
