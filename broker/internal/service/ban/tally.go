package ban

import (
	"hash/maphash"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// maxCounted is how many clients a tally has, in about 2.5 MB. A further one replaces a random one.
const maxCounted = 100_000

// seed is unknown to clients, so none can choose a name with another's hash.
var seed = maphash.MakeSeed()

// A tally counts the disconnects of clients in the current window. The zero value is empty.
type tally struct {
	mu     sync.Mutex // guards all fields
	began  time.Time
	counts map[uint64]int // by the hash of a target, or reported
}

// reported is the count of a client whose ban is on its way.
const reported = -1

// add counts a disconnect, and reports whether it is the first one beyond the limit.
func (t *tally) add(client object.BanTarget, c config.Flapping, now time.Time) bool {
	key := maphash.Comparable(seed, client)
	t.mu.Lock()
	defer t.mu.Unlock()
	if now.Sub(t.began) >= c.Window() {
		t.began, t.counts = now, make(map[uint64]int)
	}
	switch n := t.counts[key]; {
	case n == reported:
		return false
	case n >= c.MaxDisconnects:
		t.counts[key] = reported
		return true
	case n == 0 && len(t.counts) >= maxCounted:
		for other := range t.counts {
			delete(t.counts, other)
			break
		}
	}
	t.counts[key]++
	return false
}

// forget has the count of a client begin again.
func (t *tally) forget(client object.BanTarget) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.counts, maphash.Comparable(seed, client))
}
