package publish

import (
	"unsafe"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
)

// Estimates of memory, in bytes.
const (
	routeBytes       = 416
	destinationBytes = int(unsafe.Sizeof(destination{}))

	// countStep is by how much the memory of a publisher may differ from its count.
	countStep = 2 << 10
)

// countMemory counts what an empty publisher keeps to be fast: its routes and the room of its batch. It drops all of that when the
// share of its connection is used up.
func (p *Publisher) countMemory() {
	kept := p.routes.bytes + p.batch.KeptBytes() + cap(p.match)*destinationBytes
	more := kept - p.counted
	if -countStep < more && more < countStep {
		return
	}
	if !p.batch.Account.TryTake(int64(more)) {
		p.forget()
		return
	}
	p.counted = kept
}

func (p *Publisher) forget() {
	p.routes.clear(&p.batch)
	p.batch.Account.Add(int64(-p.counted))
	p.counted, p.match = 0, nil
}

// Close rolls back what Hold keeps, and releases the publisher's memory. Its batch must be empty. Confirmations still come.
// The publisher of an account that is closed needs no Close.
func (p *Publisher) Close() {
	p.batch.Rollback()
	p.forget()
}

// TakeLoad is batch.Batch.TakeLoad. A reader submits its publishers when their loads add up to a limit.
func (p *Publisher) TakeLoad() int { return p.batch.TakeLoad() }

// Load is batch.Batch.Load.
func (p *Publisher) Load() int { return p.batch.Load() }

// MustWait reports whether the next Publish waits for memory. A reader first submits the settlements that it has collected, which may
// be what frees that memory. It is also true if the next route may wait for a login source while new subscribers wait for the batch.
func (p *Publisher) MustWait() bool {
	return p.batch.MustWait() || p.batch.HasStaged() && p.access.IsDelegated()
}

// AwaitRoom blocks while memory or disk is short. It is for a publisher with Options.Drains, whose caller decides when to wait.
func (p *Publisher) AwaitRoom() { p.batch.AwaitRoom() }

// AwaitBacklog blocks until a channel of Options.OnFull is closed, or the connection ends.
func (p *Publisher) AwaitBacklog(over <-chan struct{}) { p.batch.AwaitBacklog(over, nil) }

// Withholds is batch.Batch.Withholds. A front end that grants credit for messages grants none meanwhile.
func (p *Publisher) Withholds() bool { return p.batch.Withholds() }

// SetSource names a queue whose messages the publisher passes on. It does not wait for that queue's backlog, which only it can shrink.
func (p *Publisher) SetSource(queue string) { p.batch.Source = queue }

// SetFindSource sets batch.Batch.FindSource.
func (p *Publisher) SetFindSource(find func() *client.Queue) { p.batch.FindSource = find }
