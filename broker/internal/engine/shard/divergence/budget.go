package divergence

import "github.com/turnstone-mq/turnstone/broker/internal/engine/checkpoint"

// partsPerEntry is how many parts of the state each entry pays for, besides one for each bytesPerPart of its size.
const (
	partsPerEntry = 128
	bytesPerPart  = 128
)

// A Budget decides when the whole state is compared: after every entry while the state is small, and otherwise so seldom that
// the work is proportional to the length of the log. The zero Budget is ready for use.
type Budget struct{ debt int }

// Earn counts an entry, and reports whether the whole state is due.
func (b *Budget) Earn(entry []byte) bool {
	b.debt -= partsPerEntry + len(entry)/bytesPerPart
	return b.debt <= 0
}

// Spend counts a comparison of the whole state.
func (b *Budget) Spend(s *checkpoint.State) { b.debt = s.Len() }
