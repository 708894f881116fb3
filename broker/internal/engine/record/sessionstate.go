package record

import (
	"encoding/binary"
	"errors"
	"maps"
	"math"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
)

// A SessionState is the durable record of an MQTT session: the broker's knowledge of a client when neither its
// connection nor the process that served it exists any more. It is data with an encoding; package shard acts on it.
type SessionState struct {
	ClientID string
	// QueueID is the session's queue in the journal. An ended session's id is never given to another.
	QueueID uint64
	// Expiry is for how many seconds the session outlives its connection; Never is for ever.
	Expiry        uint32
	Subscriptions map[string]router.Options
	// FormerShares are shared subscriptions that have ended, and whose messages the queue may have.
	FormerShares []string
}

// NeverExpires is the expiry of a session that does not expire. [MQTT 5 §3.1.2.11.2]
const NeverExpires = math.MaxUint32

const (
	flagNoLocal = 1 << iota
	flagRetainAsPublished
	flagFormer
)

// Append writes the state, subscriptions in the order of their filters, in the form that Decode reads:
//
//	client id | queue id uvarint | count uvarint | count × (filter | qos u8 | flags u8 | subscription id uvarint)
//
// where client id and filter are a uvarint length and bytes.
func (s SessionState) Append(dst []byte) []byte {
	dst = codec.AppendText(dst, s.ClientID)
	dst = codec.AppendNumbers(dst, s.QueueID, uint64(s.Expiry), uint64(len(s.Subscriptions)+len(s.FormerShares)))
	for _, filter := range slices.Sorted(maps.Keys(s.Subscriptions)) {
		o := s.Subscriptions[filter]
		var flags byte
		if o.NoLocal {
			flags |= flagNoLocal
		}
		if o.RetainAsPublished {
			flags |= flagRetainAsPublished
		}
		dst = codec.AppendText(dst, filter)
		dst = append(dst, o.QoS, flags)
		dst = binary.AppendUvarint(dst, uint64(o.Views)<<viewsShift|uint64(o.SubscriptionID))
	}
	for _, filter := range s.FormerShares {
		dst = append(codec.AppendText(dst, filter), 0, flagFormer, 0)
	}
	return dst
}

// viewsShift puts the views of a subscription above its identifier, into bits that versions without views ignore.
const viewsShift = 32

var errShortSession = errors.New("session record is cut short")

// DecodeSession reads a state that Append wrote and returns the bytes after it. The state does not alias src.
func DecodeSession(src []byte) (s SessionState, rest []byte, err error) {
	d := codec.NewReader(src, errShortSession)
	s = SessionState{ClientID: d.Text(), QueueID: d.Uvarint(), Expiry: uint32(d.Uvarint())}
	n := d.Count(1)
	if n > 0 {
		s.Subscriptions = make(map[string]router.Options, n)
	}
	for range n {
		filter, qos, flags, id := d.Text(), d.Byte(), d.Byte(), d.Uvarint()
		if flags&flagFormer != 0 {
			s.FormerShares = append(s.FormerShares, filter)
			continue
		}
		s.Subscriptions[filter] = router.Options{
			QoS:               qos,
			NoLocal:           flags&flagNoLocal != 0,
			RetainAsPublished: flags&flagRetainAsPublished != 0,
			Views:             uint8(id >> viewsShift),
			SubscriptionID:    uint32(id),
		}
	}
	if d.Err() != nil {
		return SessionState{}, nil, d.Err()
	}
	return s, d.Rest(), nil
}
