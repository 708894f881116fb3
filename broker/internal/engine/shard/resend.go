package shard

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
)

// A queue without a duplicate window still remembers the last sends of each producer whose messages are message.Repeatable, by the records
// and rules of duplicate.go. The hash of such an ID is
//
//	producer and route (10 bytes) | place (2 bytes) | sequence (4 bytes)
//
// and its slot ends behind the place. The places of a producer form rings, so that a new send replaces an old one of the same producer,
// and a busy producer does not displace the others. A send goes to the small ring, unless the send before it is still on its way to the log.
// A delayed send is noted when it is due. Such sends come in any order, so they have a ring with all other places.
//
// The highest sequence of each producer would take less room. But it would drop a repeated message that a later one has overtaken.

const (
	smallRing = 16
	largeRing = 1024
	dueRing   = 1<<16 - smallRing - largeRing
	// sendMillis is how long a queue remembers a send.
	sendMillis = 10 * 60 * 1000
	// A queue with more than maxSends forgets all but keptSends.
	maxSends  = 1 << 14
	keptSends = maxSends * 3 / 4
)

// remembersSends reports whether the queue drops repeated sends by the rules of this file.
func (q *Queue) remembersSends() bool {
	return !q.detectsDuplicates() && !q.IsSession() && !q.IsSubQueue()
}

func (q *Queue) hasTooManySends() bool { return q.log.Seen.Len() > maxSends && !q.detectsDuplicates() }

// A send is one message of a producer in one queue.
type send struct {
	producer seenKey // without a place and a sequence
	sequence uint32
}

// sendOf returns the send of a message. Its sequence is the last digits of the ID, and all before them counts as the producer.
func (q *Queue) sendOf(m *message.Message) (s send, ok bool) {
	const maxDigits = 9
	id := q.host.store.Options.Keys.ID(m)
	end := len(id)
	for unit := uint32(1); end > 0 && len(id)-end < maxDigits && '0' <= id[end-1] && id[end-1] <= '9'; unit *= 10 {
		end--
		s.sequence += unit * uint32(id[end]-'0')
	}
	text := codec.AppendText(codec.AppendText(make([]byte, 0, 256), m.Exchange), m.Key)
	sum := sha256.Sum256(append(append(text, byte(len(id)-end)), id[:end]...))
	s.producer = seenKey{q.log.ID, record.IDHash(sum[:len(s.producer.hash)])}
	return s, end < len(id)
}

// keys returns the keys that the send has in the three rings.
func (s send) keys() (small, large, due seenKey) {
	at := func(place uint32) seenKey {
		k := s.producer
		binary.BigEndian.PutUint16(k.hash[10:], uint16(place))
		binary.BigEndian.PutUint32(k.hash[12:], s.sequence)
		return k
	}
	return at(s.sequence % smallRing), at(smallRing + s.sequence%largeRing), at(smallRing + largeRing + s.sequence%dueRing)
}

// isPending reports whether a send that was not delayed is on its way to the log.
func (d *duplicates) isPending(s send) bool {
	small, large, _ := s.keys()
	return d.pending[small] != nil && !d.pending[small].refused || d.pending[large] != nil && !d.pending[large].refused
}

// hasSend reports whether the queue has had a send, as hasSeen does for a key.
func (q *Queue) hasSend(now int64, s send) (bool, error) {
	small, large, due := s.keys()
	for _, k := range [...]seenKey{small, large, due} {
		if seen, err := q.hasSeen(now, k); seen || err != nil {
			return seen, err
		}
	}
	return false, nil
}

func (q *Queue) hasRoomForSend() bool {
	return q.host.memory.CheckStates(state.SeenBytes, "the ID of a send") == nil
}

// dueSendOf returns the send of a message if the part moves it after its delay, and its queue remembers it.
func (o *PartOp) dueSendOf(q *Queue, m *message.Message) (s send, ok bool) {
	if !o.Part.IsMove || m.Sequencing != message.Repeatable || !q.remembersSends() {
		return s, false
	}
	return q.sendOf(m)
}

// dropsRepeatedSend reports whether a message does not go to its queue, which has had it. Otherwise it writes the send for the queue's next
// item, if there is memory for that.
func (a *enqueueAction) dropsRepeatedSend(now int64, e *Enqueue) bool {
	q := e.Queue
	s, ok := q.sendOf(e.Message)
	if !ok {
		return false
	}
	if has, undecided := q.hasSend(now, s); has || undecided != nil { // a due message is moved again after a rollback
		a.dropDuplicate(e)
		return true
	}
	if q.limits().fullFor(e.Message, e.QoS) || !q.hasRoomForSend() {
		return false
	}
	k, large, _ := s.keys()
	if q.shard.duplicates.isPending(send{s.producer, s.sequence - 1}) {
		k = large
	}
	q.writeSeen(now, k, q.nextID(), sendMillis)
	return false
}
