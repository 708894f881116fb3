package ephemeral

import (
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/stream"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// A home never makes its stream wait for memory, since the stream serves all virtual hosts. It tells the peer instead, and the peer's
// publishers wait as they do for their own node's memory. The home takes the parcels that are on their way, which the stream's window bounds.

// alarms has the virtual hosts that are out of memory: full has the peer's, and given has the ones that this node has reported to the peer.
type alarms struct {
	any atomic.Bool // full has entries

	mu    sync.Mutex
	full  map[string]chan struct{} // guarded by mu; closed when there is room again
	given map[string]bool          // guarded by mu
}

func (a *alarms) set(vhost string, on bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch over := a.full[vhost]; {
	case on && over == nil:
		if a.full == nil {
			a.full = make(map[string]chan struct{})
		}
		a.full[vhost] = make(chan struct{})
	case !on && over != nil:
		close(over)
		delete(a.full, vhost)
	}
	a.any.Store(len(a.full) > 0)
}

// Full returns a channel that is closed when the peer has memory for the messages of a virtual host again; nil if it has now.
// The caller also watches Closed.
func (p *Peer) Full(vhost string) <-chan struct{} {
	if !p.alarms.any.Load() {
		return nil
	}
	p.alarms.mu.Lock()
	defer p.alarms.mu.Unlock()
	return p.alarms.full[vhost]
}

// Block has the peer's publishers in a virtual host wait until a function returns, unless they wait already. The function gets a channel
// that ends its wait. Block does not block.
func (p *Peer) Block(vhost string, wait func(ended <-chan struct{})) {
	if !p.setAlarm(vhost, true) {
		return
	}
	p.node.running.Go(func() { // ends with the alarm, or with the stream
		wait(p.Closed())
		p.setAlarm(vhost, false)
	})
}

// setAlarm tells the peer of an alarm or its end, and reports whether that is news.
func (p *Peer) setAlarm(vhost string, on bool) bool {
	a := &p.alarms
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.given[vhost] == on || syncs.Closed(p.Closed()) {
		return false
	}
	c := codec.Codec{Out: append(stream.NewRecord(usualRecordBytes), kindAlarm)}
	c.Bool(&on)
	c.Text(&vhost)
	p.parcels.Send(c.Out, nil)
	if delete(a.given, vhost); on {
		if a.given == nil {
			a.given = make(map[string]bool)
		}
		a.given[vhost] = true
	}
	return true
}
