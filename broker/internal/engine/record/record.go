// Package record is the encoding of a shard's log. An entry of the log is the time of its proposal and a list of records, each of
// which is one change of the shard's state. Package shard writes them, and applies them again when it replays the log.
//
// Append writes a record, and a Reader returns it as a value. The records that messages cause have their own Append functions.
//
//	entry           time varint (ms since 1970) | record…
//	enqueue         1 | count uvarint | count × (queue uvarint | item uvarint | qos u8) | message; no longer written
//	settle          2 | queue uvarint | count uvarint | count × (first item uvarint | further items uvarint)
//	session         3 | vhost text | session record
//	end session     4 | vhost text | session record (client ID and queue alone)
//	retain          5 | vhost text | message (an empty payload clears the topic); no longer written
//	prepare         6 | transaction, 16 bytes | deciding shard uvarint | count uvarint | count × enqueue, settle, delay or due
//	decide          7 | transaction
//	resolve         8 | transaction | 1 commits, 0 rolls back
//	forget          9 | transaction
//	return          10 | queue uvarint | count uvarint | count × (item uvarint | how often it came back uvarint)
//	receive         11 | as settle: the consumer of these items has them (QoS 2 after PUBREC)
//	dedup           12 | queue of a session uvarint | packet identifier uvarint: of the message of the next record
//	complete        13 | queue of a session uvarint | count uvarint | count × packet identifier uvarint
//	delay           14 | vhost text | when it is due varint (ms since 1970) | count uvarint | count × further key text | message
//	due             15 | vhost text | count uvarint | count × (when varint | entry uvarint | at uvarint | share uvarint): delayed
//	                     messages that wait no longer
//	will            16 | vhost text | queue of a session uvarint | delay, wait and lifetime uvarint each | message
//	resolve will    17 | vhost text | queue of a session uvarint | state of its will u8 | when it is due varint
//	change session  18 | vhost text | session record with the new subscriptions alone | count uvarint | count × filter text: those that ended
//	producer        19 | vhost text | ID uvarint | seconds that it outlives its connection uvarint | name text
//	end producer    20 | vhost text | ID uvarint
//	dedup           21 | producer uvarint | shards that take the message uvarint | tag text: of the message of the next record
//	complete        22 | producer uvarint | count uvarint | count × tag text
//	drop vhost      23 | vhost text: the virtual host was deleted
//	annotate        24 | queue uvarint | annotations text | count uvarint | count × item uvarint
//	watermark       25 | as in package sequence
//	delete queue    26 | queue uvarint: it is gone, with its messages
//	enqueue         27 | count uvarint | count × (queue uvarint | item uvarint | qos and flags u8 | expiry varint, if flagged
//	                     | key u64, if flagged; in a sub-queue it is the reason of a burial) | message
//	abort           28 | transaction: a later decide is void
//	fence           29 | as in package sequence
//	in use          30 | queue uvarint | 1 it has had a consumer, 0 it counts as new
//	maybe delivered 31
//	feature level   32 | level uvarint: later records may be of its kinds
//	retain          33 | vhost text | message (an empty payload clears the topic)
//	owner           34 | queue of a session, or producer, uvarint | identity text
//	claim           35 | vhost text | name text | member uvarint | lease uvarint | token uvarint | connection uvarint
//	                     | 1 for a client, 0 for the broker
//	release         36 | as claim
//	dead            37 | reason u8 (0 rejected, 1 expired, 2 maxlen, 3 delivery limit) | as settle: the items died and are pending dead letters
//	dedup share     38 | queue of a session, or producer, uvarint | packet identifier uvarint | tag text | shared subscription uvarint
//	reject          39 | as settle, in a transaction: the items become pending dead letters
//	schedule        40 | as enqueue, with items that are scheduled: their expiry is when they are due
//	set aside       41 | queue uvarint | count uvarint | count × (item uvarint | when it is ready uvarint: 0 now, the largest number never)
//	bury            42 | as dead, also with the reasons 4 forwarded, 5 looped and 8 failed: the items move to the sub-queue
//	group state     43 | queue uvarint | when uvarint | name text | 1 and the state as text, or 0 for none
//	seen            44 | queue uvarint | item uvarint | hash of the message's ID, 16 bytes | until when uvarint
//	forget seen     45 | queue uvarint | before when uvarint
//	document        46 | vhost text | key text | when it expires uvarint (s since 1970; 0 never) | value text (empty removes the key)
//	count           47 | queue uvarint | fate uvarint | messages uvarint: so many of those that the entry settles or buries have the fate
//	suspension      48 | member uvarint | lease uvarint | tenure uvarint: a fence that keeps the tenure
//	resumption      49 | member uvarint | lease uvarint: the member is no longer away
//	seizure         50 | as claim: it frees the claim if its holder is away
package record

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
)

// The kinds are written to disk: never renumber them. Each has a line in kinds.
const (
	kindEnqueue1 byte = 1 + iota
	kindSettle
	kindSession
	kindEndSession
	kindRetain1
	kindPrepare
	kindDecide
	kindResolve
	kindForget
	kindReturn
	kindReceive
	kindDedupPacket
	kindCompletePackets
	kindDelay
	kindDue
	kindWill
	kindResolveWill
	kindChangeSession
	kindProducer
	kindEndProducer
	kindDedupTag
	kindCompleteTags
	kindDropVirtualHost
	kindAnnotate
	kindWatermark
	kindDeleteQueue
	kindEnqueue
	kindAbort
	kindFence
	kindInUse
	kindMaybeDelivered
	kindFeatureLevel
	kindRetain
	kindOwner
	kindClaim
	kindRelease
	kindDead
	kindDedupShare
	kindReject
	kindSchedule
	kindSetAside
	kindBury
	kindGroupState
	kindSeen
	kindForgetSeen
	kindDocument
	kindCount
	kindSuspension
	kindResumption
	kindSeizure
)

// A Record is a pointer to one of the types of this package that a Reader returns.
type Record any

var errShort = errors.New("entry is cut short")

// Begin begins an entry with the time of its proposal, in milliseconds since 1970.
func Begin(dst []byte, now int64) []byte { return binary.AppendVarint(dst, now) }

// Append writes a record from its decoded form. The records of queues and of the parts of transactions are written from
// their items instead, by their own functions.
func Append(dst []byte, rec Record) []byte {
	c := &codec.Codec{Out: dst} // a call through the interface coded would move it to the heap
	switch r := rec.(type) {
	case *Session:
		r.code(begin(c, kindSession))
	case *ChangeSession:
		r.code(begin(c, kindChangeSession))
	case *EndSession:
		r.code(begin(c, kindEndSession))
	case *Owner:
		r.code(begin(c, kindOwner))
	case *KeepWill:
		r.code(begin(c, kindWill))
	case *ResolveWill:
		r.code(begin(c, kindResolveWill))
	case *Retain:
		r.code(begin(c, kindRetain))
	case *DedupShare:
		r.code(begin(c, kindDedupShare))
	case *Producer:
		r.code(begin(c, kindProducer))
	case *EndProducer:
		r.code(begin(c, kindEndProducer))
	case *Decide:
		r.code(begin(c, kindDecide))
	case *Abort:
		r.code(begin(c, kindAbort))
	case *Resolve:
		r.code(begin(c, kindResolve))
	case *Forget:
		r.code(begin(c, kindForget))
	case *DropVirtualHost:
		r.code(begin(c, kindDropVirtualHost))
	case *FeatureLevel:
		r.code(begin(c, kindFeatureLevel))
	case *InUse:
		r.code(begin(c, kindInUse))
	case *Claim:
		r.code(begin(c, kindClaim))
	case *Release:
		r.code(begin(c, kindRelease))
	case *Suspension:
		r.code(begin(c, kindSuspension))
	case *Resumption:
		r.code(begin(c, kindResumption))
	case *Seizure:
		r.code(begin(c, kindSeizure))
	case *SetAside:
		r.code(begin(c, kindSetAside))
	case *GroupState:
		r.code(begin(c, kindGroupState))
	case *Seen:
		r.code(begin(c, kindSeen))
	case *ForgetSeen:
		r.code(begin(c, kindForgetSeen))
	case *Document:
		r.code(begin(c, kindDocument))
	case *Count:
		return AppendCount(dst, *r)
	case *Delay:
		return AppendDelay(dst, r.VirtualHost, r.Due, r.ExtraKeys, r.Message)
	case *Dedup:
		return AppendDedup(dst, r.DedupKey, r.Shards)
	case *Complete:
		return appendComplete(dst, r)
	case *Watermark:
		return r.Append(append(dst, kindWatermark))
	case *Fence:
		return r.Append(append(dst, kindFence))
	case *MaybeDelivered:
		return append(dst, kindMaybeDelivered)
	default:
		panic(fmt.Sprintf("record: cannot append %T", rec))
	}
	return c.Out
}

func begin(c *codec.Codec, kind byte) *codec.Codec {
	c.Out = append(c.Out, kind)
	return c
}

// A coded record has one function for writing and reading its fields.
type coded interface{ code(*codec.Codec) }

// Reader reads the records of an entry. Records, which alias the entry, are valid until the next one is read.
type Reader struct {
	entry []byte
	rest  []byte
	now   int64
	part  uint64 // records of the last Prepare that were not read yet
	open  bool   // Prepared must still be returned

	// The most frequent kinds in long logs are read without an allocation.
	enqueue   Enqueue
	message   message.Message // of enqueue
	settle    Settle
	returned  Return
	count     Count
	watermark Watermark

	codec codec.Codec // of the record that is being read
}

// Reset begins to read an entry.
func (r *Reader) Reset(entry []byte) error {
	in := codec.NewReader(entry, errShort)
	r.now = in.Varint()
	r.entry, r.rest, r.part, r.open = entry, in.Rest(), 0, false
	return in.Err()
}

// Time returns when the entry was proposed, in milliseconds since 1970.
func (r *Reader) Time() int64 { return r.now }

// More reports whether there is another record.
func (r *Reader) More() bool { return len(r.rest) > 0 || r.open }

// Offset returns the offset of the next record in the entry.
func (r *Reader) Offset() uint32 { return uint32(len(r.entry) - len(r.rest)) }

// Next reads a record. After a Prepare come the records of its part, and then Prepared.
func (r *Reader) Next() (Record, error) {
	if r.open && r.part == 0 {
		r.open = false
		return &Prepared{}, nil
	}
	if len(r.rest) == 0 {
		return nil, errShort
	}
	if r.open {
		if !inTransactions(r.rest[0]) {
			return nil, errShort
		}
		r.part--
	}
	rec, rest, err := r.read(r.Offset(), r.rest)
	if err != nil {
		return nil, err
	}
	if p, ok := rec.(*Prepare); ok {
		r.open, r.part = true, p.records
	}
	r.rest = rest
	return rec, nil
}

// Each calls fn for the records of an entry; each is valid during the call.
func Each(entry []byte, fn func(Record)) error {
	var r Reader
	err := r.Reset(entry)
	for err == nil && r.More() {
		var rec Record
		if rec, err = r.Next(); err == nil {
			fn(rec)
		}
	}
	return err
}

// ReadAt reads the record at the start of data, which is at an offset of its entry.
func ReadAt(offset uint32, data []byte) (Record, error) {
	rec, _, err := new(Reader).read(offset, data)
	return rec, err
}

// Length returns the length of the record at the start of data.
func Length(data []byte) (int, error) {
	_, rest, err := new(Reader).read(0, data)
	return len(data) - len(rest), err
}

func (r *Reader) read(at uint32, src []byte) (rec Record, rest []byte, err error) {
	if len(src) == 0 {
		return nil, nil, errShort
	}
	r.codec = codec.Reading(src[1:], errShort)
	d := &r.codec.In
	switch kind := src[0]; kind {
	case kindEnqueue, kindEnqueue1, kindSchedule:
		rec = r.enqueue.read(d, &r.message, at, kind == kindEnqueue1)
	case kindSettle:
		rec = r.settle.read(d)
	case kindReceive:
		rec = (*Receive)(new(Settle).read(d))
	case kindReject:
		rec = (*Reject)(new(Settle).read(d))
	case kindDead:
		rec = readDead(d)
	case kindBury:
		rec = (*Bury)(readDead(d))
	case kindReturn:
		rec = r.returned.read(d)
	case kindCount:
		rec = r.count.read(d)
	case kindAnnotate:
		rec = readAnnotate(d)
	case kindDeleteQueue:
		rec = &DeleteQueue{Queue: d.Uvarint()}
	case kindDedupPacket, kindDedupTag:
		rec = readDedup(d, kind)
	case kindCompletePackets, kindCompleteTags:
		rec = readComplete(d, kind)
	case kindPrepare:
		rec = readPrepare(d)
	case kindDelay:
		rec = readDelay(d, at)
	case kindDue:
		rec = readDue(d)
	case kindWatermark:
		d.Resume(r.watermark.Decode(d.Rest()))
		rec = &r.watermark
	case kindFence:
		fence := new(Fence)
		d.Resume(fence.Decode(d.Rest()))
		rec = fence
	case kindMaybeDelivered:
		rec = &MaybeDelivered{}
	default:
		k := kinds[kind]
		if k == nil || k.empty == nil {
			return nil, nil, fmt.Errorf("command %d is unknown: %w", kind, feature.ErrNewer)
		}
		fields := k.empty(at)
		fields.code(&r.codec)
		rec = fields
	}
	if d.Err() != nil {
		return nil, nil, d.Err()
	}
	return rec, d.Rest(), nil
}

// codeMessage codes a message. A message that was read aliases the entry.
func codeMessage(c *codec.Codec, m **message.Message) {
	if c.Reads() {
		*m = new(message.Message)
		c.In.Resume((*m).Decode(c.In.Rest()))
	} else {
		c.Out = (*m).Append(c.Out)
	}
}
