package idle

// maxWaits is how many waits in a second let a connection be parked: one that waits more often keeps its goroutine and
// avoids the detour through another poller.
const maxWaits = 16

// Waits counts how often a reader waits for its peer. The zero value is that of a quiet peer.
type Waits struct {
	second uint32 // in which the last one ended
	count  int32  // in it
	busy   bool
}

// Add counts a wait that has ended in the second now.
func (w *Waits) Add(now uint32) {
	if now != w.second {
		w.busy = w.count > maxWaits && now <= w.second+1
		w.second, w.count = now, 0
	}
	if w.count++; w.count > maxWaits {
		w.busy = true
	}
}

// Quiet reports whether the peer sends so rarely that the connection is parked while it waits.
func (w *Waits) Quiet() bool { return !w.busy }
