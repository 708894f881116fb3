package transport

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/transport/wire"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/pool"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/internal/testkit/goroutines"
	"github.com/turnstone-mq/turnstone/internal/testkit/must"
	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
)

const testTimeout = 20 * time.Second

// patience polls: real sockets do not work with synctest.
var patience = poll.Within(testTimeout).Every(time.Millisecond)

func next[T any](t testing.TB, c <-chan T) (v T) {
	t.Helper()
	select {
	case v = <-c:
	case <-time.After(testTimeout):
		t.Fatal("nothing arrives")
	}
	return v
}

func certificates(t testing.TB) string {
	dir := t.TempDir()
	must.Succeed(t, CreateCertificates(dir))
	return dir
}

type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *logBuffer) count(s string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return strings.Count(b.text.String(), s)
}

// A testNode is a transport with what it has received and logged.
type testNode struct {
	*Transport
	address string
	inbox   chan replication.Message
	losses  chan string
	log     logBuffer
	stop    func()
}

func listen(t testing.TB, address string) net.Listener {
	l, err := net.Listen("tcp", address)
	must.Succeed(t, err)
	return l
}

// start starts a node on loopback.
func start(t testing.TB, o Options) *testNode {
	if o.Listener == nil {
		o.Listener = listen(t, "127.0.0.1:0")
	}
	return startWith(t, o, new(net.Dialer).DialContext)
}

// startWith starts a node for which every name resolves to itself.
func startWith(t testing.TB, o Options, dial dialer) *testNode {
	return startResolving(t, o, dial, func(_ context.Context, host string) ([]string, error) { return []string{host}, nil })
}

func startResolving(t testing.TB, o Options, dial dialer, lookup lookup) *testNode {
	if o.Address == "" {
		o.Address = o.Listener.Addr().String()
	}
	n := &testNode{address: o.Address, inbox: make(chan replication.Message, 1<<14), losses: make(chan string, 16)}
	o.Logger = slog.New(slog.NewTextHandler(&n.log, nil))
	var err error
	n.Transport, err = newTransport(o, dial, lookup)
	must.Succeed(t, err)
	t.Cleanup(func() { must.Succeed(t, n.Close()) })
	n.stop = n.Listen(func(m replication.Message) {
		if p := m.PeerMessage; p != nil && p.IsBorrowed() {
			p.Data = slices.Clip(bytes.Clone(p.Data))
		}
		n.inbox <- m
	}, func(address string) { n.losses <- address })
	return n
}

func connect(t testing.TB, a, b *testNode) {
	t.Helper()
	a.open(b.address, nil)
	patience.Until(t, "both ends are connected", func() bool { return a.State(b.address).Connected && b.State(a.address).Connected })
}

func pair(t testing.TB) (a, b *testNode) {
	o := Options{Certificates: certificates(t), SegmentBytes: 1 << 20, Version: "1.2.3"}
	a, b = start(t, o), start(t, o)
	connect(t, a, b)
	return a, b
}

func peerMessage(s replication.Service, data []byte) replication.Message {
	return replication.Message{PeerMessage: &replication.PeerMessage{Service: s, Data: data}}
}

func TestOrderInBothDirections(t *testing.T) {
	wait := goroutines.AtMost(t, 0)
	a, b := pair(t)
	data := func(i int) []byte {
		repeats := i % 100
		if i%500 == 7 {
			repeats = 300 * i
		}
		return bytes.Repeat(binary.BigEndian.AppendUint32(nil, uint32(i)), repeats)
	}
	const count = 3000
	for i := range count {
		pooled := peerMessage(replication.Requests, append(*pool.GetBytes(len(data(i))), data(i)...))
		pooled.PeerMessage.Pooled = true
		a.Send(b.address, pooled)
		b.Send(a.address, peerMessage(replication.Parcels, data(i)))
	}
	for i := range count {
		for _, n := range []*testNode{a, b} {
			if got := next(t, n.inbox).PeerMessage.Data; !bytes.Equal(got, data(i)) || cap(got) != len(got) {
				t.Fatalf("peer message %d has %d bytes in a buffer of %d, or other content", i, len(got), cap(got))
			}
		}
	}
	if l := a.State(b.address); l.Version != "1.2.3" || l.Err != nil || l.Frames < count || l.Writes == 0 || l.BytesSent == 0 || l.BytesReceived == 0 {
		t.Errorf("link: %+v", l)
	}
	must.Succeed(t, a.Close())
	must.Succeed(t, b.Close())
	a.Send(b.address, peerMessage(replication.Requests, nil))
	wait()
}

func TestRestart(t *testing.T) {
	a, b := pair(t)
	for range 3 {
		must.Succeed(t, b.Close())
		if got := next(t, a.losses); got != b.address {
			t.Fatalf("%s is lost, want %s", got, b.address)
		}
		if l := a.State(b.address); l.Connected || !isRefused(l.Err) {
			t.Errorf("link: %+v", l)
		}
		a.Send(b.address, peerMessage(replication.Requests, []byte("stale")))
		o := b.o
		o.Listener = listen(t, b.address)
		b = start(t, o)
		connect(t, a, b)
		a.Send(b.address, peerMessage(replication.Requests, []byte("fresh")))
		if got := next(t, b.inbox).PeerMessage.Data; string(got) != "fresh" {
			t.Fatalf("got %q", got)
		}
	}
	if len(a.losses) > 0 {
		t.Error("a loss was reported twice")
	}
}

func appendOf(data []byte) replication.Message {
	return replication.Message{Group: raftgroup.Message{Raft: &raftpb.Message{Type: raftpb.MsgApp.Enum(), Entries: []*raftpb.Entry{{Data: data}}}}}
}

// TestPriorities: on a saturated connection a heartbeat overtakes the data, and the classes of data share the rest.
func TestPriorities(t *testing.T) {
	a, b := pair(t)
	const count = 100
	classes := make(chan wire.Class)
	b.stop()
	b.Listen(func(m replication.Message) {
		select {
		case classes <- wire.ClassOf(&m):
		case <-t.Context().Done():
		}
	}, func(string) {})
	data := make([]byte, 1<<20)
	for _, m := range []replication.Message{peerMessage(replication.Direct, data), appendOf(data), peerMessage(replication.Requests, data)} {
		for range count {
			a.Send(b.address, m)
		}
	}
	var got [wire.Classes]int
	for i := range 3*count + 1 {
		if i == 10 {
			a.Send(b.address, replication.Message{Heartbeat: new(replication.Heartbeat)})
		}
		class := next(t, classes)
		if got[class]++; class == wire.Control && i > count/2 || slices.Max(got[wire.Log:])-slices.Min(got[wire.Log:]) > count/4 {
			t.Fatalf("messages by class: %v", got)
		}
	}
}

func TestMessageTooLargeIsDropped(t *testing.T) {
	a, b := pair(t)
	a.Send(b.address, peerMessage(replication.Requests, make([]byte, a.maxMessage()+1)))
	a.Send(b.address, peerMessage(replication.Requests, []byte("next")))
	if got := next(t, b.inbox).PeerMessage.Data; string(got) != "next" || a.log.count("too large") != 1 {
		t.Errorf("got %d bytes, or no warning", len(got))
	}
}

// BenchmarkLink has both ends in one process. The sender is at most two windows ahead.
func BenchmarkLink(b *testing.B) {
	for _, size := range []int{256, 16 << 10, 1 << 20} {
		for name, m := range map[string]replication.Message{
			"peer message": peerMessage(replication.Requests, make([]byte, size)), "append": appendOf(make([]byte, size)),
		} {
			b.Run(fmt.Sprint(name, "-", size), func(b *testing.B) { benchmarkLink(b, m, size) })
		}
	}
}

func benchmarkLink(b *testing.B, m replication.Message, size int) {
	from, to := pair(b)
	window, received, windows := min(256, 4<<20/size), 0, make(chan struct{}, 2)
	to.stop()
	to.Listen(func(replication.Message) {
		if received++; received%window == 0 || received == b.N {
			<-windows
		}
	}, func(string) {})
	b.SetBytes(int64(size))
	b.ReportAllocs()
	b.ResetTimer()
	for i := range b.N {
		if i%window == 0 {
			windows <- struct{}{}
		}
		from.Send(to.address, m)
	}
	windows <- struct{}{}
	windows <- struct{}{}
	b.ReportMetric(float64(b.N)/float64(from.State(to.address).Writes), "messages/write")
}
