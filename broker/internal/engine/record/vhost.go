package record

import (
	"encoding/binary"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
)

// DropVirtualHost records that a virtual host was deleted: the shard has no data of it any more.
type DropVirtualHost struct{ Name string }

// AppendDropVirtualHost writes a DropVirtualHost.
func AppendDropVirtualHost(dst []byte, vhost string) []byte {
	return appendText(append(dst, kindDropVirtualHost), vhost)
}

// Retain makes a message the retained one of its topic; an empty payload clears the topic.
type Retain struct {
	Offset      uint32 // of the record in its entry
	VirtualHost string
	Message     *message.Message
	// Undecided records, of older versions, may have been refused when they were applied, for lack of room.
	Undecided bool
}

// AppendRetain writes a Retain.
func AppendRetain(dst []byte, vhost string, m *message.Message) []byte {
	return m.Append(appendText(append(dst, kindRetain), vhost))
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
	dst = appendText(append(dst, kindDelay), vhost)
	dst = binary.AppendVarint(dst, due)
	dst = binary.AppendUvarint(dst, uint64(len(extraKeys)))
	for _, key := range extraKeys {
		dst = appendText(dst, key)
	}
	return m.Append(dst)
}

func (d *decoder) delay(at uint32) *Delay {
	r := &Delay{Offset: at, VirtualHost: d.text(), Due: d.signed()}
	for range d.count(1) {
		r.ExtraKeys = append(r.ExtraKeys, d.text())
	}
	r.Message = d.message()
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
	return binary.AppendUvarint(appendText(append(dst, kindDue), vhost), uint64(messages))
}

// AppendDelayed writes a message of a Due.
func AppendDelayed(dst []byte, due int64, ref queue.Ref) []byte {
	dst = binary.AppendVarint(dst, due)
	dst = binary.AppendUvarint(dst, ref.Index)
	dst = binary.AppendUvarint(dst, uint64(ref.At))
	return binary.AppendUvarint(dst, uint64(ref.Share))
}

func (d *decoder) due() *Due {
	r := &Due{VirtualHost: d.text()}
	for range d.count(4) {
		r.Messages = append(r.Messages, Delayed{Due: d.signed(), Ref: d.ref()})
	}
	return r
}
