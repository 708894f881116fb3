package batch

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/alarm"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A reader that waits for a full backlog leaves the acknowledgements of its connection unread. The queues that the connection consumes would
// then stall too, and so would their publishers. So the messages of a connection with consumers enter the full backlog, and their confirmations
// wait instead. A client stops by itself when it has many unconfirmed messages, and its acknowledgements keep arriving.
//
// Many clients publish a greeting before they subscribe, so a connection without consumers may pass with a few bytes too.
//
// A client that goes on may add as many bytes as alarm.Backlog.Leeway leaves, and then its reader waits after all. To read further and keep the
// messages in memory would let acknowledgements overtake them, and a client that passes messages on could lose some.

// Estimates and bounds of the memory of withheld confirmations.
const (
	gateBytes        = 8 << 10 // with its goroutine, and with its publisher if that is closed
	submissionBytes  = 128
	tokenBytes       = 32 // in the front end
	maxWithheldBytes = 4 << 20
	maxGates         = 64 // of a connection
)

// A connection without consumers may add greetingBytes to a backlog whose alarm.Backlog.Growth is below greetingGrowth.
const (
	greetingBytes  = 16 << 10
	greetingGrowth = 0.25
)

// A gate withholds the confirmations of a publisher until a backlog has room.
type gate struct {
	over   <-chan struct{} // of alarm.Backlog.Full
	passed int64           // bytes of the messages that have entered the full backlog
	memory *budget.Account // the gate's goroutine closes it
}

// Withholds reports whether confirmations wait for a full backlog.
func (b *Batch) Withholds() bool {
	b.gates = slices.DeleteFunc(b.gates, func(g gate) bool { return syncs.Closed(g.over) })
	return len(b.gates) > 0
}

// passWithheld reports whether the batch may enter the full backlog of a queue without a wait. If so, it withholds all further confirmations.
func (b *Batch) passWithheld(q *client.Queue, over <-chan struct{}) bool {
	if b.HasConsumers == nil || q.IsProxy() {
		return false
	}
	var bytes int64
	for i := range b.messages {
		bytes += int64(b.messages[i].Size())
	}
	if at := slices.IndexFunc(b.gates, func(g gate) bool { return g.over == over }); at >= 0 {
		b.gates[at].passed += bytes
		return b.mayAdd(q.FullBacklog(), b.gates[at].passed)
	}
	if b.Blockage.Withheld() >= maxGates || !b.mayAdd(q.FullBacklog(), bytes) {
		return false
	}
	g := gate{over: over, passed: bytes, memory: b.host.Store().Budget().Open(budget.Connections, b.Account.Owner())}
	if !g.memory.TryTake(gateBytes) {
		g.memory.Close()
		return false
	}
	b.closeGate(g)
	return true
}

// mayAdd reports whether the publisher may add so many bytes in all to a full backlog.
func (b *Batch) mayAdd(full *alarm.Backlog, bytes int64) bool {
	isGreeting := bytes <= greetingBytes && full.Growth() < greetingGrowth
	return bytes <= full.Leeway() && (isGreeting || b.HasConsumers())
}

// closeGate puts a submission into the order that is done when the gate's backlog has room.
func (b *Batch) closeGate(g gate) {
	b.gates = append(b.gates, g)
	first := b.order.begin(0, 1, nil)
	blockage, ended, stop := b.Blockage, b.Ended, b.host.Store().Done()
	blockage.AddWithheld(1)
	crash.Go(func() { // ends at the latest with the connection
		select {
		case <-g.over:
		case <-ended:
		case <-stop:
		}
		blockage.AddWithheld(-1)
		first.Done()
		g.memory.Close()
	})
}

// awaitGates counts the batch if its confirmation will be withheld. Without memory for that, it waits until the gates are open.
func (b *Batch) awaitGates() {
	if len(b.gates) == 0 || b.Empty() && !b.HasToken() || !b.Withholds() {
		return
	}
	oldest, n := b.gates[0].memory, submissionBytes+tokenBytes*int64(b.tokens)
	if oldest.Used()+n <= maxWithheldBytes && oldest.TryTake(n) {
		return
	}
	b.beginWait()
	for _, g := range b.gates {
		b.AwaitBacklog(g.over, nil)
	}
}
