// Package crowd keeps a crowd of clients that log in at once from delaying the open connections. Listeners and endpoints lead the steps of
// logins through a Line, and count them with Join. The command serve postpones garbage collections while there is a crowd.
package crowd

import (
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// minSize is how many logins in progress are a crowd.
const minSize = 128

// The count is global, because the whole process has one garbage collector.
var (
	size     atomic.Int64
	gathered = make(chan struct{}, 1) // if it is full, the earlier signal stands for both
)

// Join counts a login until Leave.
func Join() {
	if size.Add(1) == minSize {
		syncs.Offer(gathered, struct{}{})
	}
}

// Leave undoes Join.
func Leave() { size.Add(-1) }

// Present reports whether there is a crowd.
func Present() bool { return size.Load() >= minSize }

// Gathered returns a channel that gets a value when the logins become a crowd. It is for one receiver.
func Gathered() <-chan struct{} { return gathered }
