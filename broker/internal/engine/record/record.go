// Package record is the encoding of a shard's log. An entry of the log is the time of its proposal and a list of records, each of
// which is one change of the shard's state. Package shard writes them, and applies them again when it replays the log.
//
// An Append function writes each kind of record, and a Reader returns it as a value:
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
//	                     | key u64, if flagged) | message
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
package record

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
)

// The kinds are written to disk: never renumber them. Each has a line in levels.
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
)

// A Record is a pointer to one of the types of this package that a Reader returns.
type Record any

var errShort = errors.New("entry is cut short")

// Begin begins an entry with the time of its proposal, in milliseconds since 1970.
func Begin(dst []byte, now int64) []byte { return binary.AppendVarint(dst, now) }

// Append writes a record from its decoded form. The records of queues and of the parts of transactions are written from
// their items instead, by their own functions.
func Append(dst []byte, rec Record) []byte {
	switch r := rec.(type) {
	case *Session:
		return AppendSession(dst, r.VirtualHost, r.State)
	case *ChangeSession:
		return AppendChangeSession(dst, r.VirtualHost, r.State, r.Removed)
	case *EndSession:
		return AppendEndSession(dst, r.VirtualHost, r.State)
	case *Owner:
		return AppendOwner(dst, r.ID, r.Identity)
	case *KeepWill:
		return AppendWill(dst, r.VirtualHost, r.Queue, &r.Will)
	case *ResolveWill:
		return AppendResolveWill(dst, r.VirtualHost, r.Queue, r.State, r.Due)
	case *Retain:
		return AppendRetain(dst, r.VirtualHost, r.Message)
	case *Delay:
		return AppendDelay(dst, r.VirtualHost, r.Due, r.ExtraKeys, r.Message)
	case *Dedup:
		return AppendDedup(dst, r.DedupKey, r.Shards)
	case *DedupShare:
		return appendDedupShare(dst, r)
	case *Complete:
		return AppendComplete(dst, r.Producer, r.Messages)
	case *Producer:
		return AppendProducer(dst, r.VirtualHost, r.ID, r.Expiry, r.Name)
	case *EndProducer:
		return AppendEndProducer(dst, r.VirtualHost, r.ID)
	case *Decide:
		return AppendDecide(dst, r.ID)
	case *Abort:
		return appendID(dst, kindAbort, r.ID)
	case *Resolve:
		return AppendResolve(dst, r.ID, r.Commits)
	case *Forget:
		return AppendForget(dst, r.ID)
	case *DropVirtualHost:
		return AppendDropVirtualHost(dst, r.Name)
	case *FeatureLevel:
		return appendFeatureLevel(dst, r.Level)
	case *Watermark:
		return r.Append(append(dst, kindWatermark))
	case *Fence:
		return r.Append(append(dst, kindFence))
	case *InUse:
		return appendInUse(dst, r)
	case *Claim:
		return appendClaim(dst, kindClaim, r)
	case *Release:
		return appendRelease(dst, r)
	case *MaybeDelivered:
		return append(dst, kindMaybeDelivered)
	}
	panic(fmt.Sprintf("record: cannot append %T", rec))
}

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
	watermark Watermark
}

// Reset begins to read an entry.
func (r *Reader) Reset(entry []byte) error {
	now, w := binary.Varint(entry)
	if w <= 0 {
		return errShort
	}
	r.entry, r.rest, r.now, r.part, r.open = entry, entry[w:], now, 0, false
	return nil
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
	d := decoder{rest: src[1:]}
	switch kind := src[0]; kind {
	case kindEnqueue, kindEnqueue1:
		rec = d.enqueue(&r.enqueue, &r.message, at, kind == kindEnqueue1)
	case kindSettle:
		d.runs(&r.settle)
		rec = &r.settle
	case kindReceive:
		rec = d.receive()
	case kindReject:
		rec = d.reject()
	case kindDead:
		rec = d.dead()
	case kindReturn:
		rec = d.returns(&r.returned)
	case kindAnnotate:
		rec = d.annotate()
	case kindDeleteQueue:
		rec = &DeleteQueue{Queue: d.number()}
	case kindDedupPacket, kindDedupTag:
		rec = d.dedup(kind)
	case kindDedupShare:
		rec = d.dedupShare()
	case kindCompletePackets, kindCompleteTags:
		rec = d.complete(kind)
	case kindPrepare, kindDecide, kindAbort, kindResolve, kindForget:
		rec = d.transaction(kind)
	case kindSession, kindEndSession, kindChangeSession:
		rec = d.session(kind)
	case kindOwner:
		rec = &Owner{ID: d.number(), Identity: d.identity()}
	case kindProducer, kindEndProducer:
		rec = d.producer(kind)
	case kindRetain, kindRetain1:
		rec = &Retain{Offset: at, VirtualHost: d.text(), Message: d.message(), Undecided: kind == kindRetain1}
	case kindDelay:
		rec = d.delay(at)
	case kindDue:
		rec = d.due()
	case kindWill:
		rec = d.will(at)
	case kindResolveWill:
		rec = d.resolveWill()
	case kindDropVirtualHost:
		rec = &DropVirtualHost{Name: d.text()}
	case kindFeatureLevel:
		rec = d.featureLevel()
	case kindWatermark:
		d.nested(r.watermark.Decode)
		rec = &r.watermark
	case kindFence:
		rec = d.fence()
	case kindInUse:
		rec = &InUse{Queue: d.number(), Used: d.atMost(1) == 1}
	case kindClaim, kindRelease:
		rec = d.claim(kind)
	case kindMaybeDelivered:
		rec = &MaybeDelivered{}
	default:
		return nil, nil, fmt.Errorf("command %d is unknown: %w", kind, feature.ErrNewer)
	}
	if d.err != nil {
		return nil, nil, d.err
	}
	return rec, d.rest, nil
}

// decoder reads fields. After an error it returns zeros; err is the first one.
type decoder struct {
	rest []byte
	err  error
}

func (d *decoder) fail(err error) {
	if d.err == nil {
		d.err, d.rest = err, nil
	}
}

func (d *decoder) number() uint64 {
	n, w := binary.Uvarint(d.rest)
	if w <= 0 {
		d.fail(errShort)
		return 0
	}
	d.rest = d.rest[w:]
	return n
}

// atMost reads a number and refuses one above a limit.
func (d *decoder) atMost(limit uint64) uint64 {
	n := d.number()
	if n > limit {
		d.fail(errShort)
		return 0
	}
	return n
}

// count reads the number of the following elements, each of which takes at least some bytes.
func (d *decoder) count(minimum int) int {
	n := d.number()
	if n > uint64(len(d.rest)/minimum) {
		d.fail(errShort)
		return 0
	}
	return int(n)
}

func (d *decoder) signed() int64 {
	n, w := binary.Varint(d.rest)
	if w <= 0 {
		d.fail(errShort)
		return 0
	}
	d.rest = d.rest[w:]
	return n
}

func (d *decoder) octet() byte {
	if len(d.rest) == 0 {
		d.fail(errShort)
		return 0
	}
	b := d.rest[0]
	d.rest = d.rest[1:]
	return b
}

// bytes reads a text that aliases the entry.
func (d *decoder) bytes() []byte {
	n := d.number()
	if n > uint64(len(d.rest)) {
		d.fail(errShort)
		return nil
	}
	b := d.rest[:n:n]
	d.rest = d.rest[n:]
	return b
}

func (d *decoder) text() string { return string(d.bytes()) }

func (d *decoder) message() *message.Message {
	if d.err != nil {
		return nil
	}
	m, rest, err := message.Decode(d.rest)
	if err != nil {
		d.fail(err)
		return nil
	}
	d.rest = rest
	return &m
}

func (d *decoder) state() (s SessionState) {
	if d.err != nil {
		return s
	}
	s, rest, err := DecodeSession(d.rest)
	if err != nil {
		d.fail(err)
		return SessionState{}
	}
	d.rest = rest
	return s
}

// ref reads a position in the log.
func (d *decoder) ref() queue.Ref {
	return queue.Ref{Index: d.number(), At: uint32(d.atMost(1<<32 - 1)), Share: uint32(d.atMost(1<<32 - 1))}
}

// appendText writes a text after its length.
func appendText(dst []byte, s string) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(s))), s...)
}
