package replication

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// A process under a CPU quota answers late, and so looks like one that has failed. The remedies for a failure then make it worse: elections,
// transfers, new leases and repeated requests all need the processor, and heartbeats alone can use up a small quota. So a node measures how
// long it waits for a processor, and the cluster slows its ticks down to match its slowest node. All timeouts that count ticks grow with them.
//
// The rejected alternative is that a slow node hands its leaderships over. Nodes mostly have equal quotas, so the next leader is as slow.
// Only a node that leads far more than its share gives up the surplus.

// MaxSlowdown is how many times longer than usual a tick lasts at most.
const MaxSlowdown = 8

const (
	// minDelay is the longest wait for a processor that does not count. Each delayPerStep of a longer one slows the ticks down by one step.
	minDelay     = 75 * time.Millisecond
	delayPerStep = 35 * time.Millisecond
	// stepTicks is after how many usual ticks the slowdown falls by one step.
	stepTicks = 100
)

// pace is the state of the slowdown.
type pace struct {
	own, peers atomic.Int32 // steps above the usual

	// Guarded by Node.mu.
	delays [8]time.Duration // the last ones, newest first
	calm   int              // usual ticks since own was last needed
}

// NoteDelay records for how long the last tick has waited for a processor.
func (n *Node) NoteDelay(d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	p := &n.pace
	copy(p.delays[1:], p.delays[:])
	p.delays[0] = d
	sorted := p.delays
	slices.Sort(sorted[:])
	own, needed := p.own.Load(), int32(0)
	if d := sorted[len(sorted)-3]; d > minDelay { // a pause, and the work that has waited for it, are no lack of processor time
		needed = int32(min(d/delayPerStep, MaxSlowdown-1))
	}
	switch p.calm += n.Slowdown(); {
	case needed >= own:
		p.calm = 0
		if p.own.Store(needed); own == 0 && needed > 0 {
			n.o.Logger.Warn("this node lacks processor time, and the cluster slows down its timers: raise its CPU limit, or lower the load", "delay", d)
		}
	case p.calm >= stepTicks:
		p.calm = 0
		if p.own.Store(own - 1); own == 1 {
			n.o.Logger.Info("this node has enough processor time again")
		}
	}
}

// OwnSlowdown returns the Slowdown that this node needs.
func (n *Node) OwnSlowdown() int { return 1 + int(n.pace.own.Load()) }

// FollowSlowdown sets the highest OwnSlowdown of the other members.
func (n *Node) FollowSlowdown(times int) {
	n.pace.peers.Store(int32(min(max(times, 1), MaxSlowdown) - 1))
}

// Slowdown returns how many times longer than usual ticks and timeouts last, from one to MaxSlowdown. It takes no lock.
func (n *Node) Slowdown() int { return 1 + int(max(n.pace.own.Load(), n.pace.peers.Load())) }

// TickInterval returns the time until the next Tick.
func (n *Node) TickInterval() time.Duration { return n.Stretch(raftgroup.TickInterval) }

// Stretch returns the present length of a timeout.
func (n *Node) Stretch(usual time.Duration) time.Duration { return usual * time.Duration(n.Slowdown()) }

// A Ticker ticks every TickInterval, for one goroutine.
type Ticker struct {
	*time.Ticker
	node     *Node
	interval time.Duration
}

// NewTicker returns a ticker. Its goroutine calls Follow after each tick.
func (n *Node) NewTicker() *Ticker {
	interval := n.TickInterval()
	return &Ticker{time.NewTicker(interval), n, interval}
}

// Follow adjusts the ticker if the slowdown has changed.
func (t *Ticker) Follow() {
	if now := t.node.TickInterval(); now != t.interval {
		t.interval = now
		t.Reset(now)
	}
}
