package mqtt

import (
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/capacity"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

// ack is a PUBACK, PUBREC or PUBCOMP.
type ack struct {
	id       uint16
	kind     packet.Type
	reason   packet.ReasonCode
	repeated bool // of a PUBREC: an earlier copy of the message may be stored
}

// pendingAcks is the publishes that wait for PUBACK or PUBREC, in the order of their tokens.
type pendingAcks struct {
	mu    sync.Mutex
	acks  []ack  // guarded by mu; acks[head:] wait
	head  int    // guarded by mu
	token uint64 // guarded by mu; that of the last one acknowledged
	ended bool   // guarded by mu; one was refused: nothing is acknowledged any more
	open  int    // guarded by mu; exchanges of QoS 2 that are not complete or refused
}

// keptAcks is for how many acknowledgements there stays room, however few wait.
const keptAcks = 4096

func (a *pendingAcks) expect(acks []ack) {
	a.mu.Lock()
	if a.head > len(a.acks)/2 && len(a.acks)+len(acks) > cap(a.acks) { // any earlier, each call could move them all
		a.acks = a.acks[:copy(a.acks, a.acks[a.head:])]
		a.head = 0
	}
	a.acks, a.open = append(a.acks, acks...), a.open+exchangesIn(acks)
	a.mu.Unlock()
}

// of returns the acknowledgement that is due for a token.
func (a *pendingAcks) of(token uint64) ack {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.acks[a.head+int(token-a.token-1)]
}

// exchangesIn returns how many exchanges of QoS 2 some acknowledgements belong to.
func exchangesIn(acks []ack) (n int) {
	for _, a := range acks {
		if a.kind == packet.TypePubrec {
			n++
		}
	}
	return n
}

// exchanges returns how many messages of QoS 2 are in flight from the client.
func (a *pendingAcks) exchanges() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.open
}

// completed records that PUBCOMP is due for n messages. Those of earlier connections were never counted.
func (a *pendingAcks) completed(n int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.open = max(a.open-n, 0)
}

// append writes the acknowledgement of every publish up to a token, in their order; refused, unless it is nil, writes those
// of refused messages. If last is set, later publishes are not acknowledged. [MQTT-3.3.4-1],
// [MQTT-4.6.0-2], [MQTT-4.6.0-3], [MQTT5-4.3.2-4]
func (a *pendingAcks) append(dst []byte, upTo uint64, last bool, refused func([]byte, ack) []byte) []byte {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.ended {
		return dst
	}
	a.ended = last
	for ; a.token < upTo; a.token++ {
		e := a.acks[a.head]
		a.head++
		if refused == nil {
			dst = appendAck(dst, e.kind, e.id, e.reason) // [MQTT-2.3.1-6], [MQTT-4.3.2-2], [MQTT5-4.3.3-8]
		} else if dst = refused(dst, e); e.kind == packet.TypePubrec {
			a.open = max(a.open-1, 0)
		}
	}
	if a.head == len(a.acks) {
		a.acks, a.head = a.acks[:0], 0
	}
	a.acks, a.head = capacity.TrimQueue(a.acks, a.head, keptAcks)
	return dst
}
