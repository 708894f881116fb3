package batch

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A reader that waits for a full backlog leaves the acknowledgements of its connection unread. The queues that the connection consumes would
// then stall too, and so would their publishers. So the messages of a connection with consumers enter the full backlog, and their confirmations
// wait instead. A client stops by itself when it has many unconfirmed messages, and its acknowledgements keep arriving.
//
// A client that goes on may add as many bytes as alarm.Backlog.Leeway leaves, and then its reader waits after all. To read further and keep the
// messages in memory would let acknowledgements overtake them, and a client that passes messages on could lose some.

// Estimates and bounds of the memory of withheld confirmations, in bytes.
const (
	gateBytes        = 4 << 10 // with its goroutine
	submissionBytes  = 128
	tokenBytes       = 32 // in the front end
	maxWithheldBytes = 4 << 20
)

// A gate withholds the confirmations of a publisher until a backlog has room.
type gate struct {
	over   <-chan struct{} // of alarm.Backlog.Full
	passed int64           // bytes of the messages that have entered the full backlog
}

// withheld is the state of a publisher with gates.
type withheld struct {
	gates  []gate
	memory int64 // in the account
}

// Withholds reports whether confirmations wait for a full backlog.
func (b *Batch) Withholds() bool {
	b.dropOpenGates()
	return len(b.withheld.gates) > 0
}

func (b *Batch) dropOpenGates() {
	w := &b.withheld
	w.gates = slices.DeleteFunc(w.gates, func(g gate) bool { return syncs.Closed(g.over) })
	if len(w.gates) == 0 {
		b.ForgetWithheld()
	}
}

// ForgetWithheld releases the memory that is counted for withheld confirmations.
func (b *Batch) ForgetWithheld() {
	b.Account.Add(-b.withheld.memory)
	b.withheld = withheld{}
}

// passWithheld reports whether the batch may enter the full backlog of a queue without a wait. If so, it withholds all further confirmations.
func (b *Batch) passWithheld(q *client.Queue, over <-chan struct{}) bool {
	if b.HasConsumers == nil || q.IsProxy() {
		return false
	}
	w := &b.withheld
	var bytes int64
	for i := range b.messages {
		bytes += int64(b.messages[i].Size())
	}
	leeway := q.FullBacklog().Leeway()
	if at := slices.IndexFunc(w.gates, func(g gate) bool { return g.over == over }); at >= 0 {
		w.gates[at].passed += bytes
		return w.gates[at].passed <= leeway
	}
	if bytes > leeway || !b.HasConsumers() || !b.countWithheld(gateBytes) {
		return false
	}
	w.gates = append(w.gates, gate{over: over, passed: bytes})
	b.closeGate(over)
	return true
}

// closeGate puts a submission into the order that is done when a backlog has room.
func (b *Batch) closeGate(over <-chan struct{}) {
	first := b.order.begin(0, 1, nil)
	blockage, ended, stop := b.Blockage, b.Ended, b.host.Store().Done()
	blockage.AddWithheld(1)
	crash.Go(func() { // ends at the latest with the connection
		select {
		case <-over:
		case <-ended:
		case <-stop:
		}
		blockage.AddWithheld(-1)
		first.Done()
	})
}

func (b *Batch) countWithheld(n int64) bool {
	if b.withheld.memory+n > maxWithheldBytes || !b.Account.TryTake(n) {
		return false
	}
	b.withheld.memory += n
	return true
}

// awaitGates counts the batch if its confirmation will be withheld. Without memory for that, it waits until the gates are open.
func (b *Batch) awaitGates() {
	if len(b.withheld.gates) == 0 || b.Empty() && !b.HasToken() {
		return
	}
	if !b.Withholds() || b.countWithheld(submissionBytes+tokenBytes*int64(b.tokens)) {
		return
	}
	b.beginWait()
	for _, g := range b.withheld.gates {
		b.AwaitBacklog(g.over, nil)
	}
}
