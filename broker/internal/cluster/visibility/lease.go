package visibility

import (
	"encoding/binary"
	"errors"
	"slices"
)

// A Lease is the right of a process to use its routes. It is also the record that gives a lease its next state, or another extension:
//
//	state + 16 × extension u8 | member u64 | process u64 | number u64, little-endian
type Lease struct {
	Process
	Number uint64 // the index of the entry that began it; zero in that entry
	State  State
	// Extension is the longest that a new grant may have.
	Extension Extension
}

// State is the state of a lease. The values are written to disk.
type State uint8

// A lease has these states in turn.
const (
	Held   State = 1 + iota
	Ended        // the leaders of the shards must fence it
	Fenced       // in every shard; it is no longer listed
)

// A Loss is what the fence of a lease has taken from the clients of its holder.
type Loss struct {
	Clients int // MQTT connections and links of AMQP 1.0 that held claims
	Wills   int
	Queues  int // exclusive ones that the catalogue does not have
}

// Leases are the part of the replicated state of group 0 that lists the leases, at most one for each member, by number. They are in
// the log so that a new leader never renews a lease that has been fenced.
type Leases []Lease

// Apply applies the record of an entry, which has only one. A record that does not follow from the present state changes nothing.
func (ls *Leases) Apply(index uint64, record Lease) {
	i := ls.find(record.Member)
	switch {
	case i < 0 && record.State == Held && record.Number == 0:
		record.Number = index
		*ls = append(*ls, record)
	case i < 0 || (*ls)[i].Number != record.Number:
	case (*ls)[i].State == Held && record.State == Held:
		(*ls)[i].Extension = record.Extension
	case (*ls)[i].State+1 != record.State:
	case record.State == Fenced:
		*ls = slices.Delete(*ls, i, i+1)
	default:
		(*ls)[i].State, (*ls)[i].Extension = record.State, record.Extension
	}
}

func (ls Leases) find(member uint64) int {
	return slices.IndexFunc(ls, func(l Lease) bool { return l.Member == member })
}

// Of returns the listed lease of a process.
func (ls Leases) Of(p Process) (Lease, bool) {
	if i := ls.find(p.Member); i >= 0 && ls[i].Process == p {
		return ls[i], true
	}
	return Lease{}, false
}

const leaseBytes = 1 + 3*8

var errMalformed = errors.New("a lease is malformed")

// Append appends the record.
func (l Lease) Append(dst []byte) []byte {
	dst = append(dst, byte(l.State)|byte(l.Extension)<<4)
	for _, n := range [...]uint64{l.Member, l.ID, l.Number} {
		dst = binary.LittleEndian.AppendUint64(dst, n)
	}
	return dst
}

// DecodeLease is the reverse of Lease.Append.
func DecodeLease(src []byte) (Lease, error) {
	if len(src) != leaseBytes {
		return Lease{}, errMalformed
	}
	state, extension := State(src[0]&0xf), Extension(src[0]>>4)
	if state < Held || state > Fenced {
		return Lease{}, errMalformed
	}
	u64 := binary.LittleEndian.Uint64
	return Lease{State: state, Extension: extension, Process: Process{u64(src[1:]), u64(src[9:])}, Number: u64(src[17:])}, nil
}

// Append appends the list for a checkpoint: one record for each lease.
func (ls Leases) Append(dst []byte) []byte {
	for _, l := range ls {
		dst = l.Append(dst)
	}
	return dst
}

// DecodeLeases is the reverse of Leases.Append.
func DecodeLeases(src []byte) (ls Leases, err error) {
	for record := range slices.Chunk(src, leaseBytes) {
		l, err := DecodeLease(record)
		if err != nil || l.State == Fenced || ls.find(l.Member) >= 0 {
			return nil, errMalformed
		}
		ls = append(ls, l)
	}
	return ls, nil
}
