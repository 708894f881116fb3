package ephemeral

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/stream"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// The stream of messages has these records, with numbers in unsigned LEB128:
//
//	parcel     = 1 | marks u8 | ticket | (flags u8 | content | [key] | [count | (id | QoS u8)…])…
//	content    = message as in the journal | origin; with flagSibling only: properties | payload
//	reply      = (index of the message | id | reason u8)…
//	completion = 2 | key…
//	alarm      = 3 | on u8 | virtual host | [id]
//	outcome    = 4 | ticket | commits u8
//	passage    = 5 | shard | consumer | permit | (message as in the journal | origin)…
//	key        = producer | packet identifier | tag
//
// A message without a list of destinations has the destinations of the message before it.
const (
	kindParcel = 1 + iota
	kindCompletion
	kindAlarm
	kindOutcome
	kindPassage
)

const (
	flagKey = 1 << iota
	flagDestinations
	flagSibling // of the message before it; see message.Message.IsSibling
)

// The marks of a parcel.
const (
	markSlow    = 1 << iota // see isQuick
	markAlarmed             // it was sent despite the home's alarm
)

// A Ticket names a transaction. The home reserves room for the messages of a parcel with a ticket, and keeps them until Peer.Resolve.
type Ticket uint64

// AtOnce is the Ticket of messages outside a transaction, which the queues take at once if they have room.
const AtOnce Ticket = 0

// NewTicket returns the ticket for a transaction.
func (n *Node) NewTicket() Ticket { return Ticket(n.tickets.Add(1)) }

// A Destination is an object that a message goes to.
type Destination struct {
	ID  uint64
	QoS uint8 // with record.AsideFlags
}

// A Refusal is a message of a parcel that a queue has not taken.
type Refusal struct {
	Message int    // index in the parcel
	ID      uint64 // of the object
	Reason  Reason
}

// A Reason is why a queue has not taken a message.
type Reason uint8

// The reasons are on the wire.
const (
	Full     Reason = iota
	Sealed          // it is being deleted
	NoMemory        // it was sent despite an alarm, and the messages of its virtual host far exceed their share
)

// MaxParcelBytes is the size from which a parcel gets no further message.
const MaxParcelBytes = 512 << 10

// A Parcel gathers messages for the objects of one peer, which are all in one virtual host.
type Parcel struct {
	ticket Ticket
	data   []byte
	start  int // of the record in data
	last   []Destination
	listed int // destinations in its lists
	items  int // pairs of a message and a destination

	previous *message.Message
	omitted  int // bytes that siblings have left out, and that each takes again in the queues of its home
}

// A parcel is applied on the goroutine that reads its connection unless it is large, or wide: each destination can mean a write to a
// socket, and the log and the leases must not wait for thousands of those.
const (
	maxQuickBytes        = 32 << 10
	maxQuickDestinations = 16
	marksAt              = 1 // the offset of the field
)

func isQuick(record []byte) bool {
	if len(record) <= marksAt || len(record) > maxQuickBytes {
		return false
	}
	return record[0] != kindOutcome && (record[0] != kindParcel || record[marksAt]&markSlow == 0)
}

// fillsQueues reports whether a record may put messages into the queues of ephemeral objects, or give them to a consumer.
func fillsQueues(record []byte) bool {
	return len(record) > 0 && (record[0] == kindParcel || record[0] == kindOutcome || record[0] == kindPassage)
}

// Bounds of the encoded fields, in bytes.
const (
	messageFieldsBytes = 64
	siblingFieldsBytes = 1 + 2*binary.MaxVarintLen32
	destinationBytes   = binary.MaxVarintLen64 + 1
)

// MessageBytes returns how many bytes a message without a key and destinations takes in a parcel, at most.
func MessageBytes(m *message.Message) int {
	return m.Size() + len(m.Exchange) + len(m.Publisher) + messageFieldsBytes
}

// BytesAfter is MessageBytes for a message that follows another one, or nil.
func BytesAfter(previous, m *message.Message) int {
	if m.IsSibling(previous) {
		return len(m.Properties) + len(m.Payload) + siblingFieldsBytes
	}
	return MessageBytes(m)
}

// Begin begins a parcel that will have about so many bytes.
func (p *Parcel) Begin(t Ticket, size int) {
	data := stream.NewRecord(3 + size + destinationBytes)
	*p = Parcel{ticket: t, data: binary.AppendUvarint(append(data, kindParcel, 0), uint64(t)), start: len(data), last: p.last[:0]}
}

// Len returns the bytes of the parcel, including those that its siblings have left out.
func (p *Parcel) Len() int { return len(p.data) + p.omitted }

// Add adds a message for some destinations. With a key, the home takes it only once; see Taken. The message must not change until Send.
func (p *Parcel) Add(m *message.Message, key *record.DedupKey, to []Destination) {
	at, flags := len(p.data), byte(0)
	p.data = append(p.data, 0)
	data := p.data
	if m.IsSibling(p.previous) {
		data, flags = codec.AppendText(codec.AppendText(data, m.Properties), m.Payload), flagSibling
		p.omitted += len(m.Exchange) + len(m.Key) + len(m.Publisher)
	} else {
		data, p.previous = m.AppendForPeer(data), m
	}
	if key != nil {
		data, flags = appendKey(data, *key), flags|flagKey
	}
	if !slices.Equal(to, p.last) {
		data, flags = binary.AppendUvarint(data, uint64(len(to))), flags|flagDestinations
		for _, d := range to {
			data = append(binary.AppendUvarint(data, d.ID), d.QoS)
		}
		p.last, p.listed = append(p.last[:0], to...), p.listed+len(to)
	}
	data[at] = flags
	p.data, p.items = data, p.items+len(to)
	if p.listed > maxQuickDestinations || p.Len() > maxQuickBytes {
		data[p.start+marksAt] |= markSlow
	}
}

func appendKey(dst []byte, k record.DedupKey) []byte {
	return codec.AppendText(codec.AppendNumbers(dst, k.Producer, uint64(k.Packet)), k.Tag)
}

func readKey(in *codec.Reader) record.DedupKey {
	return record.DedupKey{Producer: in.Uvarint(), MessageID: record.MessageID{Packet: uint16(in.AtMost(1<<16 - 1)), Tag: in.Text()}}
}

// itemBytes is about how much memory a message takes in each queue of its home.
const itemBytes = 128

// A Sender is the publisher of parcels, on whose goroutine Send waits.
type Sender interface {
	// AwaitAlarm waits for a channel of Peer.Full. If it returns false, the parcel leaves all the same, and the peer may refuse it.
	AwaitAlarm(p *Peer, over <-chan struct{}) bool
	// AwaitPeer calls wait, which may take as long as an absence, with a channel that is closed when the publisher's connection ends.
	AwaitPeer(wait func(ended <-chan struct{}))
}

// maxOverdraft is how many bytes may wait for a peer beside the window of its stream. Publishers whose connections have ended use them.
const maxOverdraft = 16 << 20

// ErrNoRoom refuses a parcel whose publisher cannot wait for the peer.
var ErrNoRoom = errcode.Errorf(errcode.Unavailable, "the node of a subscriber takes no messages at the moment: try again")

// Send sends a parcel of a virtual host, and waits while the peer has much to apply. Outside a transaction, which holds room in other
// queues, it also waits while the peer has no memory for the virtual host.
//
// Done gets the outcome, and must not block; it may be nil. Objects that have ended take their messages as a deleted queue does, so the
// only errors are ErrLeaseLost, errcode.ErrClosed and ErrNoRoom. With the last one, Send returns false.
//
// Obsolete reports whether another node may have repeated and completed the messages; it may be nil. If it returns true after an absence
// of either node, the parcel fails.
func (p *Peer) Send(vhost string, parcel *Parcel, from Sender, obsolete func() bool, done func([]Refusal, error)) bool {
	cost := parcel.Len() + parcel.items*itemBytes
	room := p.awaitRoom(cost, from)
	all := Alarm{VirtualHost: vhost}
	for over := p.Full(all); over != nil; over = p.Full(all) {
		p.parcels.Release(room) // other virtual hosts need it meanwhile
		waited := parcel.ticket == AtOnce && from.AwaitAlarm(p, over)
		if room = p.awaitRoom(cost, from); !waited {
			parcel.data[parcel.start+marksAt] |= markAlarmed
			break
		}
	}
	data := parcel.data
	parcel.data, parcel.previous = nil, nil
	var overdraft int64
	if room == 0 && !syncs.Closed(p.Closed()) {
		overdraft = int64(cost)
		if before := p.overdraft.Add(overdraft) - overdraft; before >= maxOverdraft {
			p.overdraft.Add(-overdraft)
			if done != nil {
				done(nil, ErrNoRoom)
			}
			return false
		}
	}
	p.parcels.SendIn(room, data, stream.Terms{Obsolete: obsolete}, p.finisher(overdraft, done))
	return true
}

// awaitRoom returns room in the stream of messages; zero if the stream or the sender's connection has ended.
func (p *Peer) awaitRoom(cost int, from Sender) stream.Room {
	if room := p.parcels.TryRoom(cost); room != 0 || syncs.Closed(p.Closed()) {
		return room
	}
	var room stream.Room
	from.AwaitPeer(func(ended <-chan struct{}) { room = p.parcels.AwaitRoom(cost, ended) })
	return room
}

// finisher returns the function that repays the overdraft of a parcel, and gives its outcome to done; nil if there is neither.
func (p *Peer) finisher(overdraft int64, done func([]Refusal, error)) stream.Done {
	if overdraft == 0 && done == nil {
		return nil
	}
	return func(reply []byte, err error) {
		if overdraft != 0 {
			p.overdraft.Add(-overdraft)
		}
		switch {
		case done == nil:
			return
		case errors.Is(err, stream.ErrPeerEnded):
			err = nil
		case errors.Is(err, stream.ErrVoid):
			err = ErrLeaseLost
		}
		done(decodeRefusals(reply), err)
	}
}

// Resolve has the home put the messages of a ticket into their queues, or drop them. It calls done, which must not block, when that has
// happened or the stream has ended.
func (p *Peer) Resolve(t Ticket, commits bool, done func()) {
	c := codec.Codec{Out: binary.AppendUvarint(append(stream.NewRecord(2+binary.MaxVarintLen64), kindOutcome), uint64(t))}
	c.Bool(&commits)
	p.parcels.Send(c.Out, func([]byte, error) { done() })
}

func encodeRefusals(all []Refusal) []byte {
	if len(all) == 0 {
		return nil
	}
	reply := stream.NewRecord(len(all) * destinationBytes)
	for _, r := range all {
		reply = append(codec.AppendNumbers(reply, uint64(r.Message), r.ID), byte(r.Reason))
	}
	return reply
}

func decodeRefusals(reply []byte) (all []Refusal) {
	for in := codec.NewReader(reply, errMalformed); in.More(); {
		if r := (Refusal{Message: int(in.AtMost(MaxParcelBytes)), ID: in.Uvarint(), Reason: Reason(in.Byte())}); in.Err() == nil {
			all = append(all, r)
		}
	}
	return all
}

// DrainParcels calls done when the peers have applied all messages so far, are away, or have ended. Done must not block.
func (n *Node) DrainParcels(done func()) {
	n.view.Load().afterAll(func(p *Peer, done stream.Done) { p.parcels.Drain(done) }, func(error) { done() })
}

// An Inbox takes the messages from one peer. One goroutine calls it at a time, and it must not wait for another node or the disk.
type Inbox interface {
	// Route sets the destinations of the next messages. The slice is valid during the call.
	Route(to []Destination)
	// Add adds a message of the parcel, whose bytes are valid until Submit returns. The key may be nil.
	Add(m *message.Message, key *record.DedupKey)
	// Submit gives the messages to their queues. Alarmed means that they were sent despite an alarm. The result is valid until the next call.
	Submit(t Ticket, alarmed bool) []Refusal
	// Resolve ends the reservations of a ticket.
	Resolve(t Ticket, commits bool)
	// Close drops the remaining reservations, when the stream has ended.
	Close()
}

// A parcelReader passes the records of a stream of messages on.
type parcelReader struct {
	peer    *Peer
	inbox   Inbox
	message message.Message // the next message may share its strings
	key     record.DedupKey
	to      []Destination
	passing passage
}

func (p *Peer) serveParcels() {
	r := parcelReader{peer: p, inbox: p.node.observer.NewInbox(p)}
	p.parcels.Run(r.apply)
	r.inbox.Close()
}

func (r *parcelReader) apply(data []byte) (reply []byte) {
	in := codec.NewReader(data, errMalformed)
	switch in.Byte() {
	case kindParcel:
		reply = r.readParcel(&in)
	case kindCompletion:
		for in.More() {
			r.peer.node.taken.Remove(readKey(&in))
		}
	case kindAlarm:
		on := in.Byte() != 0
		what := Alarm{VirtualHost: in.Text()}
		if in.More() {
			what.Object = in.Uvarint()
		}
		r.peer.alarms.set(what, on)
	case kindOutcome:
		if t, commits := Ticket(in.Uvarint()), in.Byte() != 0; in.Err() == nil {
			r.inbox.Resolve(t, commits)
		}
	case kindPassage:
		reply = r.readPassage(&in)
	default:
		in.Require(false)
	}
	if err := in.Err(); err != nil {
		r.peer.node.o.Malformed(r.peer.lease.Member, err)
	}
	return reply
}

// readParcel submits the messages up to the first that is malformed.
func (r *parcelReader) readParcel(in *codec.Reader) (reply []byte) {
	alarmed := in.Byte()&markAlarmed != 0
	ticket, m, ahead := Ticket(in.Uvarint()), &r.message, r.peer.node.o.Peers.ClockAhead(r.peer.lease.Member)
	for first := true; in.More(); first = false {
		flags, key := in.Byte(), (*record.DedupKey)(nil)
		if flags&flagSibling != 0 {
			in.Require(!first)
			m.Properties, m.Payload = in.Bytes(), in.Bytes()
		} else {
			m.ReadFromPeer(in, ahead)
		}
		if flags&flagKey != 0 {
			r.key, key = readKey(in), &r.key
		}
		if in.Require(flags&flagDestinations != 0 || !first); flags&flagDestinations != 0 {
			r.readDestinations(in)
		}
		if in.Err() == nil {
			r.inbox.Add(m, key)
		}
	}
	m.Properties, m.Payload = nil, nil // nothing keeps the parcel
	return encodeRefusals(r.inbox.Submit(ticket, alarmed))
}

func (r *parcelReader) readDestinations(in *codec.Reader) {
	r.to = r.to[:0]
	for range in.Count(2) {
		d := Destination{ID: in.Uvarint(), QoS: in.Byte()}
		in.Require(d.QoS&^record.AsideFlags <= 2)
		r.to = append(r.to, d)
	}
	r.inbox.Route(r.to)
}
