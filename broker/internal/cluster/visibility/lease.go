package visibility

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"
)

// A Lease is the right of a process to use its routes. It is also the record that gives a lease its next state, or another extension:
//
//	state + 8 if it continues a tenure + 16 × extension u8 | member u64 | process u64 | number u64 | [tenure u64], little-endian
type Lease struct {
	Process
	Number uint64 // the index of the entry that began it; zero in that entry
	State  State
	// Extension is the longest that a new grant may have.
	Extension Extension
	// Continues is the number of the tenure, or zero in the tenure's first lease.
	Continues uint64
}

// Tenure returns the number of the first lease of the tenure.
func (l Lease) Tenure() uint64 { return cmp.Or(l.Continues, l.Number) }

// Lasts reports whether the tenure has not ended. It is false for the zero value.
func (l Lease) Lasts() bool { return l.State == Held || l.State == Lapsed || l.State == Away }

// IsAwaited reports whether barriers wait for the holder of a listed lease.
func (l Lease) IsAwaited() bool { return l.State != Away }

// State is the state of a lease. The values are written to disk.
type State uint8

// The states; the package comment has their order.
const (
	Held   State = 1 + iota
	Ended        // with its tenure; the leaders of the shards must fence it
	Fenced       // in every shard; it is no longer listed
	Lapsed       // the leaders of the shards must fence it, and keep its tenure. It needs feature.Fates
	Away         // every shard has done that
)

// follows reports whether a state can be the next after another one.
func (s State) follows(before State) bool {
	switch before {
	case Held:
		return s == Ended || s == Lapsed
	case Lapsed:
		return s == Away
	case Away:
		return s == Ended
	}
	return s == Fenced
}

// A Loss is what the end of a tenure has taken from the clients of its process.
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
	case i < 0 && record.State == Held && record.Number == 0 && record.Continues == 0:
		record.Number = index
		*ls = append(*ls, record)
	case i >= 0 && (*ls)[i].State == Away && record == (*ls)[i].next():
		record.Number = index
		*ls = append(slices.Delete(*ls, i, i+1), record)
	case i < 0 || (*ls)[i].Number != record.Number:
	case (*ls)[i].State == Held && record.State == Held:
		(*ls)[i].Extension = record.Extension
	case !record.State.follows((*ls)[i].State):
	case record.State == Fenced:
		*ls = slices.Delete(*ls, i, i+1)
	default:
		(*ls)[i].State, (*ls)[i].Extension = record.State, record.Extension
	}
}

// next returns the record that continues the tenure with a new lease.
func (l Lease) next() Lease { return Lease{Process: l.Process, State: Held, Continues: l.Tenure()} }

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

const (
	leaseBytes    = 1 + 3*8 // without a tenure
	flagContinues = 8
)

var errMalformed = errors.New("a lease is malformed")

// Append appends the record.
func (l Lease) Append(dst []byte) []byte {
	first, numbers := byte(l.State)|byte(l.Extension)<<4, []uint64{l.Member, l.ID, l.Number}
	if l.Continues != 0 {
		first |= flagContinues
		numbers = append(numbers, l.Continues)
	}
	dst = append(dst, first)
	for _, n := range numbers {
		dst = binary.LittleEndian.AppendUint64(dst, n)
	}
	return dst
}

// recordBytes returns the length of the record at the start of src.
func recordBytes(src []byte) int {
	if len(src) > 0 && src[0]&flagContinues != 0 {
		return leaseBytes + 8
	}
	return leaseBytes
}

// DecodeLease is the reverse of Lease.Append.
func DecodeLease(src []byte) (Lease, error) {
	if len(src) != recordBytes(src) {
		return Lease{}, errMalformed
	}
	u64 := binary.LittleEndian.Uint64
	l := Lease{State: State(src[0] & 7), Extension: Extension(src[0] >> 4), Process: Process{u64(src[1:]), u64(src[9:])}, Number: u64(src[17:])}
	continues := len(src) > leaseBytes
	if continues {
		l.Continues = u64(src[leaseBytes:])
	}
	if l.State < Held || l.State > Away || continues && l.Continues == 0 {
		return Lease{}, errMalformed
	}
	return l, nil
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
	for len(src) > 0 {
		n := min(recordBytes(src), len(src))
		l, err := DecodeLease(src[:n])
		src = src[n:]
		if err != nil || l.State == Fenced || ls.find(l.Member) >= 0 {
			return nil, errMalformed
		}
		ls = append(ls, l)
	}
	return ls, nil
}
