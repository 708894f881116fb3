package direct

import (
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

const (
	// ackBytes is how much is delivered between two acknowledgements.
	ackBytes = busyBytes / 8
	// maxWaitingBytes bounds the peer messages that wait for a receiver, beside those that it has taken. A sender's window is smaller.
	maxWaitingBytes = 2 * maxBytes
)

// An arrival is a peer message that was received.
type arrival struct {
	header
	process uint64 // of its sender
	data    []byte
}

// A receiver delivers the peer messages of one member. It does so on a goroutine of its own: one small peer message can mean writes to
// thousands of sockets, and the log and the leases must not wait behind them on the connection.
type receiver struct {
	o      *Options
	member uint64
	ready  chan struct{} // has a value after a peer message that deliverAll has not seen

	mu      sync.Mutex
	waiting []arrival // guarded by mu
	bytes   uint64    // guarded by mu; their weight

	// Owned by the caller of deliverAll.
	spare   []arrival
	decoder decoder
	process uint64 // whose positions the following are
	acked   uint64 // offset
	total   uint64 // deliveries that were passed on, or counted as dropped
}

func newReceiver(o *Options, member uint64) *receiver {
	return &receiver{o: o, member: member, ready: make(chan struct{}, 1)}
}

// push adds a peer message, or drops it if too many wait. The position of a later one shows the loss.
func (r *receiver) push(a arrival) {
	r.mu.Lock()
	if r.bytes < maxWaitingBytes {
		r.waiting, r.bytes = append(r.waiting, a), r.bytes+weight(a.data)
	}
	r.mu.Unlock()
	syncs.Offer(r.ready, struct{}{})
}

// deliverAll delivers the peer messages that wait.
func (r *receiver) deliverAll() {
	r.mu.Lock()
	taken := r.waiting
	r.waiting, r.bytes = r.spare, 0
	r.mu.Unlock()
	for i := range taken {
		r.deliver(&taken[i])
		taken[i] = arrival{}
	}
	r.spare = taken[:0]
}

func (r *receiver) deliver(a *arrival) {
	if a.kind == kindDeliveries {
		_ = r.decoder.decode(a.data[headerBytes:], r.o.Peers.ClockAhead(r.member), r.deliverRun) // a malformed rest counts as lost
	}
	if a.process != r.process { // earlier peer messages may have reached an earlier process of this node
		r.process, r.acked = a.process, 0
	} else if a.total > r.total {
		r.o.Dropped.Add(a.total - r.total)
	}
	r.total = a.total
	if a.kind == kindProbe || a.offset-r.acked >= ackBytes {
		r.acked = a.offset
		ack := header{kind: kindAck, offset: a.offset, total: a.total}
		r.o.Peers.SendPeerMessage(r.member, replication.Direct, ack.put(make([]byte, headerBytes)))
	}
}

func (r *receiver) deliverRun(queueID uint64, ds []queue.Delivery) {
	r.total += uint64(len(ds))
	if !r.o.Deliver(queueID, ds) {
		r.o.Dropped.Add(uint64(len(ds)))
	}
}
