package record

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/fate"
)

// Settle removes items from a queue.
type Settle struct {
	Queue uint64
	Runs  []Run
}

// Receive records that the consumer of items has received them: QoS 2 after PUBREC.
type Receive Settle

// Reject is Settle in a transaction, for items that become pending dead letters with it.
type Reject Settle

// Dead makes items of a queue pending dead letters.
type Dead struct {
	Settle
	Reason queue.DeathReason
}

// Run is consecutive items, both ends included.
type Run struct{ First, Last uint64 }

// Return counts how often items came back to their queue.
type Return struct {
	Queue uint64
	Items []queue.Return // without annotations
}

// Annotate has the annotations that consumers added to returned items.
type Annotate struct {
	Queue       uint64
	Items       []uint64
	Annotations []byte // aliases the entry
}

// DeleteQueue removes a queue with its items.
type DeleteQueue struct{ Queue uint64 }

// AppendSettle writes a Settle.
func AppendSettle(dst []byte, q uint64, items []queue.Item) []byte {
	return appendRuns(append(dst, kindSettle), q, items)
}

// AppendReceive writes a Receive.
func AppendReceive(dst []byte, q uint64, items []queue.Item) []byte {
	return appendRuns(append(dst, kindReceive), q, items)
}

// AppendReject writes a Reject.
func AppendReject(dst []byte, q uint64, items []queue.Item) []byte {
	return appendRuns(append(dst, kindReject), q, items)
}

// AppendDead writes a Dead.
func AppendDead(dst []byte, q uint64, reason queue.DeathReason, items []queue.Item) []byte {
	return appendRuns(append(dst, kindDead, byte(reason)), q, items)
}

// AppendDeleteQueue writes a DeleteQueue.
func AppendDeleteQueue(dst []byte, q uint64) []byte {
	return binary.AppendUvarint(append(dst, kindDeleteQueue), q)
}

// appendRuns writes items, which come in any order, as runs of consecutive IDs.
func appendRuns(dst []byte, q uint64, items []queue.Item) []byte {
	dst = binary.AppendUvarint(dst, q)
	runs := 0
	for i := range items {
		if i == 0 || items[i].ID != items[i-1].ID+1 {
			runs++
		}
	}
	dst = binary.AppendUvarint(dst, uint64(runs))
	for i := 0; i < len(items); {
		n := 1
		for i+n < len(items) && items[i+n].ID == items[i].ID+uint64(n) {
			n++
		}
		dst = binary.AppendUvarint(dst, items[i].ID)
		dst = binary.AppendUvarint(dst, uint64(n-1))
		i += n
	}
	return dst
}

func (s *Settle) read(d *codec.Reader) *Settle {
	s.Queue, s.Runs = d.Uvarint(), s.Runs[:0]
	for range d.Count(2) {
		first, further := d.Uvarint(), d.Uvarint()
		s.Runs = append(s.Runs, Run{first, first + further})
	}
	return s
}

func readDead(d *codec.Reader) *Dead {
	r := &Dead{Reason: queue.DeathReason(d.Byte())}
	d.Require(r.Reason <= queue.Failed)
	r.read(d)
	return r
}

// AppendReturn writes a Return.
func AppendReturn(dst []byte, q uint64, items []queue.Return) []byte {
	dst = codec.AppendNumbers(append(dst, kindReturn), q, uint64(len(items)))
	for i := range items {
		dst = codec.AppendNumbers(dst, items[i].ID, uint64(items[i].Count))
	}
	return dst
}

func (r *Return) read(d *codec.Reader) *Return {
	r.Queue, r.Items = d.Uvarint(), r.Items[:0]
	for range d.Count(2) {
		r.Items = append(r.Items, queue.Return{ID: d.Uvarint(), Count: uint32(min(d.Uvarint(), math.MaxUint32))})
	}
	return r
}

// AppendAnnotations writes an Annotate for items that have new annotations. Neighbours with the same ones share it.
func AppendAnnotations(dst []byte, q uint64, items []queue.Return) []byte {
	for i := 0; i < len(items); {
		n := 1
		for i+n < len(items) && bytes.Equal(items[i+n].Annotations, items[i].Annotations) {
			n++
		}
		if len(items[i].Annotations) > 0 {
			dst = appendAnnotate(dst, q, items[i:i+n])
		}
		i += n
	}
	return dst
}

// appendAnnotate writes the annotations that items have in common.
func appendAnnotate(dst []byte, q uint64, items []queue.Return) []byte {
	dst = binary.AppendUvarint(append(dst, kindAnnotate), q)
	dst = codec.AppendText(dst, items[0].Annotations)
	dst = binary.AppendUvarint(dst, uint64(len(items)))
	for i := range items {
		dst = binary.AppendUvarint(dst, items[i].ID)
	}
	return dst
}

func readAnnotate(d *codec.Reader) *Annotate {
	r := &Annotate{Queue: d.Uvarint(), Annotations: d.Bytes()}
	for range d.Count(1) {
		r.Items = append(r.Items, d.Uvarint())
	}
	return r
}

// Count adds to the messages that have left a queue with a fate.
type Count struct {
	Queue    uint64
	Fate     fate.Fate
	Messages uint64
}

// AppendCount writes a Count.
func AppendCount(dst []byte, c Count) []byte {
	return codec.AppendNumbers(append(dst, kindCount), c.Queue, uint64(c.Fate), c.Messages)
}

func (c *Count) read(d *codec.Reader) *Count {
	c.Queue, c.Fate, c.Messages = d.Uvarint(), fate.Fate(d.AtMost(fate.Number-1)), d.Uvarint()
	return c
}
