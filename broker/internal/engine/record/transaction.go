package record

import (
	"bytes"
	"encoding/binary"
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
	dst = binary.AppendUvarint(appendID(dst, kindPrepare, id), uint64(coordinator))
	return binary.AppendUvarint(dst, uint64(records))
}

// AppendDecide writes a Decide.
func AppendDecide(dst []byte, id TransactionID) []byte { return appendID(dst, kindDecide, id) }

// AppendResolve writes a Resolve.
func AppendResolve(dst []byte, id TransactionID, commits bool) []byte {
	dst = appendID(dst, kindResolve, id)
	if commits {
		return append(dst, 1)
	}
	return append(dst, 0)
}

// AppendForget writes a Forget.
func AppendForget(dst []byte, id TransactionID) []byte { return appendID(dst, kindForget, id) }

func appendID(dst []byte, kind byte, id TransactionID) []byte {
	return append(append(dst, kind), id[:]...)
}

// inTransactions reports whether a part of a transaction can have records of a kind.
func inTransactions(kind byte) bool {
	return kind == kindEnqueue || kind == kindEnqueue1 || kind == kindSettle || kind == kindReject || kind == kindDue || kind == kindDelay
}

func (d *decoder) transaction(kind byte) Record {
	var id TransactionID
	if copy(id[:], d.rest) < len(id) {
		d.fail(errShort)
		return nil
	}
	d.rest = d.rest[len(id):]
	switch kind {
	case kindDecide:
		return &Decide{id}
	case kindAbort:
		return &Abort{id}
	case kindForget:
		return &Forget{id}
	case kindResolve:
		return &Resolve{id, d.octet() == 1}
	}
	return &Prepare{ID: id, Coordinator: int(d.atMost(1 << 16)), records: uint64(d.count(1))}
}
