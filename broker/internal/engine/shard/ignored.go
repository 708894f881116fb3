package shard

import "github.com/turnstone-mq/turnstone/broker/internal/model/ignored"

// NoteIgnored records that a client of this node has used the queue with names that have no effect, and logs the new ones.
func (q *Queue) NoteIgnored(names ignored.Set) {
	if fresh := q.MarkIgnored(names); fresh != 0 {
		q.host.store.Logger().Warn("a queue is used with a feature that the broker does not have", "vhost", q.host.name, "queue", q.name, "warning", fresh.String())
	}
}

// MarkIgnored is NoteIgnored without the log. It returns the new names.
func (q *Queue) MarkIgnored(names ignored.Set) (fresh ignored.Set) {
	if names&^q.Ignored() == 0 {
		return 0
	}
	return names &^ ignored.Set(q.live.ignored.Or(uint32(names)))
}

// Ignored returns the names of NoteIgnored.
func (q *Queue) Ignored() ignored.Set { return ignored.Set(q.live.ignored.Load()) }
