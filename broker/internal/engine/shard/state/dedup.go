package state

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/checkpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/dedup"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
)

// Dedup has the shard's deduplication entries. The leader proposes entries in the table before the log has them.
type Dedup struct {
	Table dedup.Table
}

// IsReceipt reports whether a deduplication entry is a deadletter.Receipt: declared queues publish nothing else.
func IsReceipt(k record.DedupKey) bool { return !IsClientID(k.Producer) }

func (d *Dedup) apply(_ entry, rec record.Record) bool {
	switch rec := rec.(type) {
	case *record.Dedup:
		d.Table.Add(rec)
	case *record.DedupShare:
		d.Table.AddShare(rec)
	case *record.Complete:
		d.Table.Complete(rec)
	default:
		return false
	}
	return true
}

func (d *Dedup) capture(c *checkpoint.State) { c.Packets, c.Tags, c.Shares = d.Table.Records() }

func (d *Dedup) restore(c *checkpoint.State) error {
	for _, rec := range slices.Concat(c.Packets, c.Tags) {
		d.Table.Add(&rec)
	}
	for _, rec := range c.Shares {
		d.Table.AddShare(&rec)
	}
	return nil
}

func (d *Dedup) clear(*checkpoint.State)               { d.Table = dedup.Table{} }
func (*Dedup) eachRef(uint64, uint64, func(queue.Ref)) {}
func (*Dedup) dropHost(entry, *Host)                   {}
