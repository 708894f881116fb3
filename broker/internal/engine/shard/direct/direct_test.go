package direct

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/counters"
)

// absent is the queue id of a session that no node has.
const absent = 99

// A cluster has the members 1 to 3. The clock of each is a second ahead of the one before.
type cluster struct {
	nodes [4]atomic.Pointer[node]
	cut   atomic.Bool
}

type node struct {
	*Carrier
	cluster      *cluster
	self         replication.Process
	dropped      counters.Counter
	peerMessages atomic.Int64 // with deliveries, sent
	bytes        atomic.Int64 // of those
	pace         atomic.Int64 // how long a run takes

	mu  sync.Mutex
	got map[uint64][]queue.Delivery
}

func withCluster(t *testing.T, test func(t *testing.T, c *cluster, a, b *node)) {
	synctest.Test(t, func(t *testing.T) {
		c := new(cluster)
		c.start(t, 3, 1)
		test(t, c, c.start(t, 1, 1), c.start(t, 2, 1))
	})
}

func (c *cluster) start(t *testing.T, member, process uint64) *node {
	n := &node{cluster: c, self: replication.Process{Member: member, ID: process}, got: make(map[uint64][]queue.Delivery)}
	n.Carrier = New(Options{Peers: n, Deliver: n.deliver, Dropped: &n.dropped})
	t.Cleanup(n.Close)
	c.nodes[member].Store(n)
	return n
}

func (n *node) SendPeerMessage(member uint64, _ replication.Service, data []byte) bool {
	to := n.cluster.nodes[member].Load()
	if data[0] == kindDeliveries {
		n.peerMessages.Add(1)
		n.bytes.Add(int64(len(data)))
	}
	if to != nil && !n.cluster.cut.Load() {
		to.Receive(n.self, data)
	}
	return to != nil
}

func (n *node) ClockAhead(member uint64) int64 { return 1000 * (int64(member) - int64(n.self.Member)) }

func (n *node) deliver(queueID uint64, ds []queue.Delivery) bool {
	time.Sleep(time.Duration(n.pace.Load()))
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, d := range ds {
		d.Message = new(*d.Message)
		n.got[queueID] = append(n.got[queueID], d)
	}
	return queueID != absent
}

// received returns the deliveries of a session, when the cluster is idle.
func (n *node) received(queueID uint64) []queue.Delivery {
	synctest.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.got[queueID])
}

// publish sends all messages to each of some sessions of member 2.
func (n *node) publish(messages []message.Message, queueIDs ...uint64) {
	b := n.NewBatch()
	for _, id := range queueIDs {
		b.Begin(2, id)
		for i := range messages {
			b.Add(int32(i), false)
		}
	}
	b.Send(messages)
}

// numbered returns messages whose keys count from zero.
func numbered(count, size int) (all []message.Message) {
	payload := make([]byte, size)
	for i := range count {
		all = append(all, message.Message{Encoding: message.MQTT, Key: strconv.Itoa(i), Payload: payload})
	}
	return all
}

func wantNumbered(t *testing.T, ds []queue.Delivery, count int) {
	t.Helper()
	if len(ds) != count {
		t.Fatalf("got %d deliveries, want %d", len(ds), count)
	}
	for i, d := range ds {
		if d.Message.Key != strconv.Itoa(i) {
			t.Fatalf("delivery %d is of message %s", i, d.Message.Key)
		}
	}
}

func TestEachMemberGetsItsMessagesOnce(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster, a, b *node) {
		messages := numbered(3, 1000)
		messages[1] = message.Message{
			Exchange: "x", Key: "k", Encoding: message.AMQP091, QoS: 1, Retain: true, Mapping: topic.KeepDots, Expiry: 5000, Origin: 1 << 50,
			Publisher: "p", Properties: []byte{1}, Payload: make([]byte, 1000),
		}
		batch := a.NewBatch()
		for _, to := range []struct {
			member, queueID uint64
			index           int32
		}{{2, 7, 1}, {3, 8, 2}, {2, 9, 1}, {2, absent, 1}} {
			batch.Begin(to.member, to.queueID)
			batch.Add(to.index, to.queueID == 9)
		}
		batch.Send(messages)
		want := messages[1]
		want.Expiry += 1000
		for id, shared := range map[uint64]bool{7: false, 9: true} {
			if ds := b.received(id); len(ds) != 1 || !reflect.DeepEqual(*ds[0].Message, want) || ds[0].Has(queue.Shared) != shared || ds[0].QoS != 0 || ds[0].Has(queue.Retained) {
				t.Errorf("session %d got %+v", id, ds)
			}
		}
		if ds := c.nodes[3].Load().received(8); len(ds) != 1 || ds[0].Message.Key != "2" || ds[0].Expiry != 0 {
			t.Errorf("member 3 got %+v", ds)
		}
		if a.peerMessages.Load() != 2 || a.bytes.Load() > 2200 || b.dropped.Load() != 1 {
			t.Errorf("%d peer messages, %d bytes, %d dropped", a.peerMessages.Load(), a.bytes.Load(), b.dropped.Load())
		}
	})
}

func TestLargeBatchesAreSplit(t *testing.T) {
	for _, size := range []struct{ count, bytes int }{{3*maxMessages + 1, 0}, {20, 100 << 10}, {3, maxBytes + 1}} {
		withCluster(t, func(t *testing.T, _ *cluster, a, b *node) {
			a.publish(numbered(size.count, size.bytes), 1, 2)
			wantNumbered(t, b.received(1), size.count)
			wantNumbered(t, b.received(2), size.count)
			if a.peerMessages.Load() < 3 || a.bytes.Load() > int64(size.count*(size.bytes+64)) {
				t.Errorf("%+v: %d peer messages, %d bytes", size, a.peerMessages.Load(), a.bytes.Load())
			}
		})
	}
}

func TestPublishersWaitForABusyMember(t *testing.T) {
	withCluster(t, func(t *testing.T, _ *cluster, a, b *node) {
		const publishers, count = 100, 4 // together beyond maxBytes
		b.pace.Store(int64(time.Millisecond))
		var running sync.WaitGroup
		for id := range uint64(publishers) {
			running.Go(func() { a.publish(numbered(count, peerMessageBytes/2), 100+id) })
		}
		running.Wait()
		time.Sleep(time.Second)
		for id := range uint64(publishers) {
			wantNumbered(t, b.received(100+id), count)
		}
	})
}

func TestSilentMemberHoldsPublishersOnce(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster, a, b *node) {
		const count, size = 40, 1 << 20
		a.publish(numbered(1, 0), 1)
		c.cut.Store(true)
		began := time.Now()
		a.publish(numbered(count, size), 2)
		if waited := time.Since(began); waited != busyTimeout || a.dropped.Load() != count-maxBytes/size {
			t.Errorf("waited for %v, and dropped %d", waited, a.dropped.Load())
		}
		c.cut.Store(false)
		time.Sleep(2 * probeInterval)
		a.publish(numbered(count, size), 3)
		wantNumbered(t, b.received(3), count)
		if lost := a.dropped.Load() + b.dropped.Load(); lost != count {
			t.Errorf("%d of %d lost messages are counted", lost, count)
		}
	})
}

func TestRestartsCountNoLoss(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster, a, b *node) {
		for round := range uint64(4) {
			a.publish(numbered(8, 1<<20), round)
			wantNumbered(t, b.received(round), 8)
			if a.dropped.Load()+b.dropped.Load() != 0 {
				t.Errorf("round %d: %d and %d dropped", round, a.dropped.Load(), b.dropped.Load())
			}
			if round%2 == 0 {
				b = c.start(t, 2, 2+round)
			} else {
				a = c.start(t, 1, 2+round)
			}
		}
	})
}

func TestRemovedMemberHoldsNoPublisher(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster, a, _ *node) {
		c.cut.Store(true)
		a.publish(numbered(1, busyBytes), 1)
		c.nodes[2].Store(nil)
		began := time.Now()
		if a.publish(numbered(3, busyBytes), 1); time.Since(began) > probeInterval || a.dropped.Load() != 3 {
			t.Errorf("waited for %v, and dropped %d", time.Since(began), a.dropped.Load())
		}
	})
}

// recorder is Peers that keeps the last peer message.
type recorder struct{ peerMessage []byte }

func (r *recorder) SendPeerMessage(_ uint64, _ replication.Service, data []byte) bool {
	r.peerMessage = data
	return true
}

func (*recorder) ClockAhead(uint64) int64 { return 0 }

// example returns the peer message of docs/development/formats/direct.md.
func example() []byte {
	r := new(recorder)
	c := New(Options{Peers: r})
	defer c.Close()
	b := c.NewBatch()
	for id := range uint64(2) {
		b.Begin(2, 1<<63+id+1)
		b.Add(0, id == 1)
	}
	b.Send([]message.Message{{Encoding: message.MQTT, Exchange: "x", Key: "t", Publisher: "p", Payload: []byte("hi"), Origin: 5}})
	return r.peerMessage
}

func TestExampleOfTheFormatPage(t *testing.T) {
	const want = "01 0000000000000134 0000000000000002 01 010000 0178 0174 0170 00 026869 05 8000000000000001 02 00 8000000000000002 03 00"
	if got := hex.EncodeToString(example()); got != strings.ReplaceAll(want, " ", "") {
		t.Errorf("got %s", got)
	}
}

// describe decodes a peer message, and passes its deliveries to add.
func describe(body []byte, add func(queueID uint64, d queue.Delivery)) (all []string, err error) {
	err = new(decoder).decode(body, 0, func(queueID uint64, ds []queue.Delivery) {
		for _, d := range ds {
			all = append(all, fmt.Sprint(queueID, d.Has(queue.Shared), *d.Message))
			add(queueID, d)
		}
	})
	return all, err
}

func FuzzDecode(f *testing.F) {
	f.Add(example()[headerBytes:])
	f.Add(append(bytes.TrimSuffix(example()[headerBytes:], []byte{0}), append(bytes.Repeat([]byte{2}, maxDeliveries), 0)...))
	f.Fuzz(func(t *testing.T, body []byte) {
		r := new(recorder)
		c := New(Options{Peers: r})
		defer c.Close()
		var messages []message.Message
		b, size := c.NewBatch(), 0
		first, _ := describe(body, func(queueID uint64, d queue.Delivery) {
			b.Begin(2, queueID)
			b.Add(int32(len(messages)), d.Has(queue.Shared))
			messages, size = append(messages, *d.Message), size+messageBytes(d.Message)+referenceBytes
		})
		if len(messages) == 0 || len(messages) > maxMessages || size > peerMessageBytes {
			return
		}
		b.Send(messages)
		if second, err := describe(r.peerMessage[headerBytes:], func(uint64, queue.Delivery) {}); err != nil || !slices.Equal(first, second) {
			t.Errorf("%q became %q: %v", first, second, err)
		}
	})
}

func TestDecodingAllocatesNothing(t *testing.T) {
	body, d := example()[headerBytes:], new(decoder)
	if n := testing.AllocsPerRun(10, func() { _ = d.decode(body, 0, func(uint64, []queue.Delivery) {}) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}
