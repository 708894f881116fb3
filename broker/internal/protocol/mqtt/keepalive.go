package mqtt

import (
	"container/heap"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/capacity"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
)

// keepAlives watches the keep alive of all connections with one timer. A connection waits in a heap for the second in which
// it would be overdue had it been silent from then on; when that second comes, it is overdue, or waits for a later one.
// A packet costs the heap nothing.
type keepAlives struct {
	now atomic.Int64 // seconds since the beginning, from 1

	mu        sync.Mutex
	deadlines deadlines // guarded by mu
}

func newKeepAlives() *keepAlives {
	k := new(keepAlives)
	k.now.Store(1)
	return k
}

// silenceOf returns how many seconds a client with this keep alive may be silent: one and a half times, and not less than one
// more. [MQTT-3.1.2-24]
func silenceOf(keepAlive uint16) int32 {
	if keepAlive == 0 {
		return 0
	}
	return int32(keepAlive) + max((int32(keepAlive)+1)/2, 1)
}

func (k *keepAlives) add(c *connection) {
	if c.maxSilence == 0 {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	heap.Push(&k.deadlines, deadline{second: k.now.Load() + int64(c.maxSilence), connection: c})
}

func (k *keepAlives) remove(c *connection) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if i := int(c.deadlineAt); i < len(k.deadlines) && k.deadlines[i].connection == c {
		heap.Remove(&k.deadlines, i)
	}
}

// advance counts a second and returns the connections that were silent for too long.
func (k *keepAlives) advance() (overdue []*connection) {
	k.mu.Lock()
	defer k.mu.Unlock()
	now := k.now.Add(1)
	for len(k.deadlines) > 0 && k.deadlines[0].second <= now {
		first := &k.deadlines[0]
		c := first.connection
		switch heard, silence := c.heard.Load(), int64(c.maxSilence); {
		case heard == 0: // the reader is busy with received packets, or waits for a limit
			first.second = now + 1
		case now-heard > silence:
			heap.Pop(&k.deadlines)
			overdue = append(overdue, c)
			continue
		default:
			first.second = heard + silence + 1
		}
		heap.Fix(&k.deadlines, 0)
	}
	return overdue
}

// beginSilence records that the reader waits for the peer. The time since its last wait does not count.
func (c *connection) beginSilence() {
	if c.maxSilence > 0 {
		c.heard.Store(c.endpoint.keepAlives.now.Load() - c.silent)
	}
}

// pauseSilence records that the reader no longer waits for the peer.
func (c *connection) pauseSilence() {
	if c.maxSilence > 0 {
		c.silent = c.endpoint.keepAlives.now.Load() - c.heard.Swap(0)
	}
}

// A deadline is the second in which a connection is checked next.
type deadline struct {
	second     int64
	connection *connection
}

// deadlines is a heap.Interface, earliest first. It keeps connection.deadlineAt right.
type deadlines []deadline

// keptDeadlines is for how many connections there stays room, however few there are.
const keptDeadlines = 64

func (h *deadlines) Len() int           { return len(*h) }
func (h *deadlines) Less(i, j int) bool { return (*h)[i].second < (*h)[j].second }

func (h *deadlines) Swap(i, j int) {
	all := *h
	all[i], all[j] = all[j], all[i]
	all[i].connection.deadlineAt, all[j].connection.deadlineAt = int32(i), int32(j)
}

func (h *deadlines) Push(e any) {
	d := e.(deadline)
	d.connection.deadlineAt = int32(len(*h))
	*h = append(*h, d)
}

// Pop returns nil: the callers know the connection.
func (h *deadlines) Pop() any {
	*h = capacity.Trim(slices.Delete(*h, len(*h)-1, len(*h)), keptDeadlines)
	return nil
}

// tick counts the seconds of the keep alive, and ends the connections of users who may no longer connect, or of all when the broker has moved.
func (e *Endpoint) tick() {
	defer e.parker.Close()
	e.connections.EverySecond(e.hub.Authority().Generation, func(_ uint32, changed bool) {
		for _, c := range e.keepAlives.advance() {
			c.Stop(errKeepAlive)
		}
		e.endMoved()
		if changed {
			e.endRevoked()
		}
	})
}

func (e *Endpoint) endRevoked() {
	e.connections.Each(func(c *connection) {
		if c.Live() && c.lostAccess() {
			c.Stop(endpoint.ErrRevoked)
		}
	})
}

// lostAccess reports whether the user may no longer connect, or read a queue from which the connection consumes.
func (c *connection) lostAccess() bool { return c.access.Revoked() || c.lostQueue() }
