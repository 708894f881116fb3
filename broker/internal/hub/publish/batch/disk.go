package batch

import (
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/counters"
)

// waitsForDisk reports whether the publisher belongs to a connection. The broker's own publishers are refused at a full disk, and try again.
func (b *Batch) waitsForDisk() bool { return b.Blockage != nil && b.Ended != nil }

// AwaitDisk waits before Submit until the log has room for the messages that go to shards; see alarm.Monitor.TryAdmit.
func (b *Batch) AwaitDisk() {
	if !b.waitsForDisk() {
		return
	}
	var n int64
	for _, s := range b.shard {
		n += b.cost(s.items) / copies
	}
	for _, r := range b.retain {
		if m := &b.messages[r.message]; len(m.Payload) > 0 { // to clear a topic takes no room
			n += int64(m.Size())
		}
	}
	b.admitted += b.admitToLog(n)
	if n > 0 && b.retries != nil {
		b.retries.AwaitEnd(b.host.Store())
	}
}

// enqueue hands items to a shard of a cluster. A connection's messages wait if the disks have become full since they were admitted.
func (b *Batch) enqueue(s *client.Shard, items []shard.Enqueue, reply shard.Reply) {
	if !b.waitsForDisk() {
		s.Enqueue(b.Claim, items, reply)
		return
	}
	if b.retries == nil {
		b.retries = &client.Retries{Ended: b.Ended}
	}
	b.retries.Enqueue(s, b.Claim, items, reply)
}

// AwaitDiskForRetained waits before Stage while the disk is full, because new subscribers wait for staged messages.
func (b *Batch) AwaitDiskForRetained() {
	if b.waitsForDisk() && !b.Drains && b.host.Store().Pressure().DiskIsFull() {
		if b.OnBlock != nil {
			b.OnBlock()
		}
		b.awaitDisk()
	}
}

// admitToLog waits until n bytes are admitted, and returns n. It returns zero if the connection ends or the broker stops first.
// The caller of a publisher with Drains holds messages back by itself.
func (b *Batch) admitToLog(n int64) int64 {
	store := b.host.Store()
	for pressure := store.Pressure(); n > 0; {
		switch {
		case pressure.DiskIsFull() && !b.Drains:
			if b.OnBlock != nil {
				b.OnBlock()
			}
			if !b.awaitDisk() {
				return 0
			}
		case pressure.TryAdmit(n):
			return n
		case !pressure.AwaitHeadroom(n, store.Done(), b.Ended):
			return 0
		}
	}
	return 0
}

// awaitDisk waits while the disk is full. It returns false if the connection ends or the broker stops first.
func (b *Batch) awaitDisk() bool {
	store := b.host.Store()
	b.Blockage.Set(counters.DiskLimit)
	defer b.Blockage.Set(counters.NoLimit)
	return store.Pressure().Disk.Wait(store.Done(), b.Ended)
}

// NeedsFullDisk reports whether the batch has messages for shards while the disk is full.
func (b *Batch) NeedsFullDisk() bool {
	return len(b.shard) > 0 && b.host.Store().Pressure().DiskIsFull()
}
