package batch

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/transaction"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// ErrEphemeral is the error of MoveDead for dead letters that go to a clean session or an exclusive queue. Those cannot take part in a
// transaction, and must have the messages before the source gives them up.
var ErrEphemeral error = errcode.Errorf(errcode.Precondition, "dead letters go to a queue that no log has")

// MoveDead puts the batch's dead letters into their durable queues as one transaction, which their own shard decides. With lossy a full queue
// does not get them; otherwise it fails the transaction. After an error the batch is void; otherwise Submit handles its rest.
func (b *Batch) MoveDead(from *client.Shard, lossy bool, decide transaction.Decision) error {
	queued := func(l *localEntries) bool {
		return !l.queue.IsSession() || slices.ContainsFunc(l.items, func(it entry) bool { return it.qos > 0 })
	}
	if len(b.homes) > 0 || slices.ContainsFunc(b.local, queued) {
		return ErrEphemeral
	}
	if len(b.shard) == 0 {
		return nil
	}
	var t transaction.Transaction
	for _, s := range b.shard {
		part := t.Part(s.shard)
		part.IsMove = lossy
		part.Add(b.keep(s.items))
		s.items = s.items[:0]
	}
	b.shard = b.shard[:0]
	return t.CommitBy(from, decide)
}
