package batch

import (
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/alarm"
)

// Links and rules that feed each other's queues would wait for each other when all those backlogs are full. They may run on different nodes,
// so no node sees the cycle. Each link or rule therefore compares only its own source with the full queue.
//
// If the source is large and the full queue has stopped shrinking, messages pass until that queue's alarm.Backlog.Growth exceeds the
// source's growth by 1. In a cycle, the messages of the queue with the largest growth thus always pass, also if the nodes differ a little in their
// counts. Without a cycle, the first source grows only as far as its clients can push it, and that bounds the growth of all later queues.

const (
	// cycleInterval is for how long a full queue must not shrink before messages pass.
	cycleInterval = time.Second
	// cycleFill is the alarm.Status.Fill from which a source may be full on another node.
	cycleFill = 0.5
)

// mayCycle reports whether the publisher's source is large enough for its messages to pass a full backlog.
func (b *Batch) mayCycle(full *alarm.Backlog) bool {
	q := b.FindSource()
	if q == nil {
		return false
	}
	source := q.Backlog()
	return source.Status().Fill >= cycleFill && full.Growth() <= source.Growth()+1
}

// keepsCycling reports whether the messages for a full queue have passed before, and still may.
func (b *Batch) keepsCycling(q *client.Queue) bool {
	b.cycling = slices.DeleteFunc(b.cycling, func(c cycling) bool { return syncs.Closed(c.over) || !b.mayCycle(c.backlog) })
	return slices.ContainsFunc(b.cycling, func(c cycling) bool { return c.backlog == q.FullBacklog() })
}

// A cycling is a full backlog that the publisher's messages pass.
type cycling struct {
	backlog *alarm.Backlog
	over    <-chan struct{} // of alarm.Backlog.Full
}

// awaitRoomOrCycle is awaitRoomIn. It returns true as soon as the messages may pass, because the queue may be waiting for their source.
func (b *Batch) awaitRoomOrCycle(q *client.Queue) bool {
	full := q.FullBacklog()
	if b.FindSource == nil || full == nil || q.IsSession() {
		b.awaitRoomIn(q)
		return false
	}
	tick := time.NewTicker(cycleInterval)
	defer tick.Stop()
	for over := full.Full(); over != nil; {
		before := full.Status().Usage
		select {
		case <-tick.C:
		case <-over:
			return false
		case <-b.Ended:
			return false
		case <-b.host.Store().Done():
			return false
		}
		now := full.Status().Usage
		if now.Stored+now.Transient >= before.Stored+before.Transient && b.mayCycle(full) {
			b.cycling = append(b.cycling, cycling{full, over})
			return true
		}
	}
	return false
}
