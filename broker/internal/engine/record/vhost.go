package record

import (
	"encoding/binary"
	"math"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
)

// DropVirtualHost records that a virtual host was deleted: the shard has no data of it any more.
type DropVirtualHost struct{ Name string }

func (r *DropVirtualHost) code(c *codec.Codec) { c.Text(&r.Name) }

// Retain makes a message the retained one of its topic; an empty payload clears the topic.
type Retain struct {
	Offset      uint32 // of the record in its entry
	VirtualHost string
	Message     *message.Message
	// Undecided records, of older versions, may have been refused when they were applied, for lack of room.
	Undecided bool
}

func (r *Retain) code(c *codec.Codec) {
	c.Text(&r.VirtualHost)
	codeMessage(c, &r.Message)
}

// Delay makes a message wait for its time.
type Delay struct {
	Offset      uint32 // of the record in its entry
	VirtualHost string
	Due         int64    // milliseconds since 1970
	ExtraKeys   []string // its further routing keys
	Message     *message.Message
}

// Ref returns the position of the message when the record is in the entry of an index.
func (r *Delay) Ref(index uint64) queue.Ref {
	return queue.Ref{Index: index, At: r.Offset, Share: max(1, uint32(r.Message.Size()))}
}

// AppendDelay writes a Delay.
func AppendDelay(dst []byte, vhost string, due int64, extraKeys []string, m *message.Message) []byte {
	dst = codec.AppendText(append(dst, kindDelay), vhost)
	dst = binary.AppendVarint(dst, due)
	dst = binary.AppendUvarint(dst, uint64(len(extraKeys)))
	for _, key := range extraKeys {
		dst = codec.AppendText(dst, key)
	}
	return m.Append(dst)
}

func readDelay(d *codec.Reader, at uint32) *Delay {
	r := &Delay{Offset: at, VirtualHost: d.Text(), Due: d.Varint(), Message: new(message.Message)}
	for range d.Count(1) {
		r.ExtraKeys = append(r.ExtraKeys, d.Text())
	}
	d.Resume(r.Message.Decode(d.Rest()))
	return r
}

// Due removes delayed messages that were moved.
type Due struct {
	VirtualHost string
	Messages    []Delayed
}

// Delayed is the position of a delayed message in the log, and its time.
type Delayed struct {
	Due int64 // milliseconds since 1970
	Ref queue.Ref
}

// BeginDue begins a Due with a number of messages. AppendDelayed follows for each.
func BeginDue(dst []byte, vhost string, messages int) []byte {
	return binary.AppendUvarint(codec.AppendText(append(dst, kindDue), vhost), uint64(messages))
}

// AppendDelayed writes a message of a Due.
func AppendDelayed(dst []byte, due int64, ref queue.Ref) []byte {
	return codec.AppendNumbers(binary.AppendVarint(dst, due), ref.Index, uint64(ref.At), uint64(ref.Share))
}

func readDue(d *codec.Reader) *Due {
	r := &Due{VirtualHost: d.Text()}
	for range d.Count(4) {
		due, ref := d.Varint(), queue.Ref{Index: d.Uvarint(), At: uint32(d.AtMost(math.MaxUint32)), Share: uint32(d.AtMost(math.MaxUint32))}
		r.Messages = append(r.Messages, Delayed{Due: due, Ref: ref})
	}
	return r
}
