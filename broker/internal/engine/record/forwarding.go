package record

import (
	"encoding/binary"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
)

// Watermark advances the watermark of a member's process. Its entry has the requests that it stands for.
type Watermark struct{ sequence.Watermark }

// Fence ends the requests that a member sends under a lease.
type Fence struct{ sequence.Fence }

// InUse records that an auto-delete queue has had a consumer, or that it counts as new again.
type InUse struct {
	Queue uint64
	Used  bool
}

// MaybeDelivered records that an earlier leader may have delivered every item that the shard has at this point of its log.
type MaybeDelivered struct{}

func appendInUse(dst []byte, r *InUse) []byte {
	dst = binary.AppendUvarint(append(dst, kindInUse), r.Queue)
	if r.Used {
		return append(dst, 1)
	}
	return append(dst, 0)
}

// nested reads fields whose encoding belongs to another package.
func (d *decoder) nested(decode func(src []byte) (rest []byte, err error)) {
	rest, err := decode(d.rest)
	if d.rest = rest; err != nil {
		d.fail(err)
	}
}

func (d *decoder) fence() *Fence {
	r := new(Fence)
	d.nested(r.Decode)
	return r
}
