package record

import (
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
)

// Watermark advances the watermark of a member's process. Its entry has the requests that it stands for.
type Watermark struct{ sequence.Watermark }

// Fence ends the requests that a member sends under a lease.
type Fence struct{ sequence.Fence }

// Suspension is a Fence that keeps the claims of the member's clients.
type Suspension struct{ sequence.Suspension }

// Resumption ends the time in which those claims can be seized.
type Resumption struct{ sequence.Resumption }

func (r *Suspension) code(c *codec.Codec) { codec.Numbers(c, &r.Member, &r.Lease, &r.Tenure) }
func (r *Resumption) code(c *codec.Codec) { codec.Numbers(c, &r.Member, &r.Lease) }

// InUse records that an auto-delete queue has had a consumer, or that it counts as new again.
type InUse struct {
	Queue uint64
	Used  bool
}

// MaybeDelivered records that an earlier leader may have delivered every item that the shard has at this point of its log.
type MaybeDelivered struct{}

func (r *InUse) code(c *codec.Codec) {
	codec.Number(c, &r.Queue)
	c.Bool(&r.Used)
}
