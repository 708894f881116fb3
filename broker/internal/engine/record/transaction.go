package record

import (
	"bytes"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
)

// TransactionID identifies a transaction for ever.
type TransactionID [16]byte

// Compare orders transactions.
func (id TransactionID) Compare(o TransactionID) int { return bytes.Compare(id[:], o[:]) }

// Prepare begins the shard's part of a transaction. The records of the part follow, which do not take effect yet,
// and then Prepared.
type Prepare struct {
	ID          TransactionID
	Coordinator int // the number of the deciding shard
	records     uint64
}

// Prepared ends the part of a transaction.
type Prepared struct{}

// Decide commits a transaction; its coordinator writes it.
type Decide struct{ ID TransactionID }

// Resolve commits the shard's part of a transaction, or rolls it back.
type Resolve struct {
	ID      TransactionID
	Commits bool
}

// Abort makes a later Decide of a transaction void, unless it is decided already.
type Abort struct{ ID TransactionID }

// Forget ends a transaction whose parts are all resolved.
type Forget struct{ ID TransactionID }

// AppendPrepare writes a Prepare for a number of records, which follow.
func AppendPrepare(dst []byte, id TransactionID, coordinator, records int) []byte {
	return codec.AppendNumbers(append(append(dst, kindPrepare), id[:]...), uint64(coordinator), uint64(records))
}

func readPrepare(d *codec.Reader) *Prepare {
	r := new(Prepare)
	copy(r.ID[:], d.Take(len(r.ID)))
	r.Coordinator, r.records = int(d.AtMost(1<<16)), uint64(d.Count(1))
	return r
}

func (r *Decide) code(c *codec.Codec) { c.Array(r.ID[:]) }
func (r *Abort) code(c *codec.Codec)  { c.Array(r.ID[:]) }
func (r *Forget) code(c *codec.Codec) { c.Array(r.ID[:]) }

func (r *Resolve) code(c *codec.Codec) {
	if c.Array(r.ID[:]); c.Reads() {
		r.Commits = c.In.Byte() == 1
	} else {
		c.Bool(&r.Commits)
	}
}

// inTransactions reports whether a part of a transaction can have records of a kind.
func inTransactions(kind byte) bool {
	return kind == kindEnqueue || kind == kindEnqueue1 || kind == kindSchedule || kind == kindSettle || kind == kindReject || kind == kindDue ||
		kind == kindDelay || kind == kindCount
}
