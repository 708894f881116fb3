package ephemeral

import (
	"encoding/binary"
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/stream"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// A home never makes its stream wait for memory, since the stream serves all virtual hosts. It tells the peer instead, and the peer's
// publishers wait as they do for their own node's memory. The home takes the parcels that are on their way, which the stream's window bounds.

// An Alarm names what a home has no room for: the messages of a virtual host, or of one object in it.
type Alarm struct {
	VirtualHost string
	Object      uint64 // zero for all; otherwise the object's backlog is full
}

// alarms has the alarms that are on: full has the peer's, and given has the ones that this node has reported to the peer.
type alarms struct {
	any atomic.Bool // full has entries

	mu    sync.Mutex
	full  map[Alarm]chan struct{} // guarded by mu; closed when there is room again
	given map[Alarm]bool          // guarded by mu
}

func (a *alarms) set(what Alarm, on bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch over := a.full[what]; {
	case on && over == nil:
		if a.full == nil {
			a.full = make(map[Alarm]chan struct{})
		}
		a.full[what] = make(chan struct{})
	case !on && over != nil:
		close(over)
		delete(a.full, what)
	}
	a.any.Store(len(a.full) > 0)
}

// HasAlarms reports whether any alarm of the peer is on.
func (p *Peer) HasAlarms() bool { return p.alarms.any.Load() }

// Full returns a channel that is closed when an alarm of the peer is over; nil if the alarm is off.
// The caller also watches Closed.
func (p *Peer) Full(what Alarm) <-chan struct{} {
	if !p.alarms.any.Load() {
		return nil
	}
	p.alarms.mu.Lock()
	defer p.alarms.mu.Unlock()
	return p.alarms.full[what]
}

// Block has the peer's publishers that an alarm concerns wait until a function returns, unless they wait already. The function gets a channel
// that ends its wait. Block does not block.
func (p *Peer) Block(what Alarm, wait func(ended <-chan struct{})) {
	if !p.setAlarm(what, true) {
		return
	}
	p.node.running.Go(func() { // ends with the alarm, or with the stream
		wait(p.Closed())
		p.setAlarm(what, false)
	})
}

// setAlarm tells the peer of an alarm or its end, and reports whether that is news.
func (p *Peer) setAlarm(what Alarm, on bool) bool {
	a := &p.alarms
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.given[what] == on || syncs.Closed(p.Closed()) {
		return false
	}
	c := codec.Codec{Out: append(stream.NewRecord(usualRecordBytes), kindAlarm)}
	c.Bool(&on)
	c.Text(&what.VirtualHost)
	if what.Object != 0 {
		c.Out = binary.AppendUvarint(c.Out, what.Object)
	}
	p.parcels.Send(c.Out, nil)
	delete(a.given, what)
	if on {
		if a.given == nil {
			a.given = make(map[Alarm]bool)
		}
		a.given[what] = true
	}
	return true
}
