package batch

import (
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/transaction"
)

// MoveDead puts the batch's dead letters into their durable queues as one transaction, which their own shard decides. With lossy a full queue
// does not get them; otherwise it fails the transaction. After an error the batch is void; otherwise Submit handles its rest.
func (b *Batch) MoveDead(from *client.Shard, lossy bool, decide transaction.Decision) error {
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
