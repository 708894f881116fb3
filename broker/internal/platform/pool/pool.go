// Package pool reuses slices whose lengths vary widely.
//
// A sync.Pool of slices that grow would let each small user hold the memory of the largest one, which no budget counts. Here a slice has
// at most a quarter more room than its user asked for.
package pool

import (
	"math/bits"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/collector"
)

// maxPooled is the largest capacity that is pooled. Longer slices are left to the garbage collector.
const maxPooled = 1 << 20

// classes is the number of pooled capacities; see classOf.
const classes = 76

// Slices is a pool of slices. The zero value is ready, and its methods are safe for concurrent use.
type Slices[T any] struct{ byClass [classes]sync.Pool }

// Get returns an empty slice with room for n elements. That room has the values that an earlier user left in it.
func (p *Slices[T]) Get(n int) *[]T {
	if n > maxPooled {
		return new(make([]T, 0, n))
	}
	class, room := classOf(n)
	if s, ok := p.byClass[class].Get().(*[]T); ok {
		return s
	}
	return new(make([]T, 0, room))
}

// Put takes back a slice of Get. The caller clears the elements that have pointers.
func (p *Slices[T]) Put(s *[]T) {
	if class, room := classOf(cap(*s)); room == cap(*s) && room <= maxPooled {
		*s = (*s)[:0]
		p.byClass[class].Put(s)
	}
}

// classOf returns the smallest capacity with room for n elements, and its number. The capacities are 1 to 8, and then four for each
// doubling: 10, 12, 14, 16, 20 and so on.
func classOf(n int) (class, room int) {
	last := uint(max(n, 1) - 1)
	shift := max(bits.Len(last)-3, 0)
	return 4*shift + int(last>>shift), int(last>>shift+1) << shift
}

var bytes Slices[byte]

// GetBytes is Get of a pool that all users of byte slices share.
func GetBytes(n int) *[]byte {
	collector.MakeRoom(n)
	return bytes.Get(n)
}

// PutBytes takes back a slice of GetBytes.
func PutBytes(b *[]byte) {
	Poison(*b)
	bytes.Put(b)
}

// Poison overwrites memory that goes back to a pool, so that a later use shows. It does so only in builds for tests.
func Poison(b []byte) {
	if poisons {
		for i := range b {
			b[i] = 0xdb
		}
	}
}
