package batch

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
)

// retaining is a message of a batch that becomes the retained one of its topic.
type retaining struct {
	message int32 // index in the batch
	token   uint64
	staging client.Staging
}

// Stage has message i of the batch become the retained one of its topic; see client.Host.Stage.
func (b *Batch) Stage(i int32, token uint64) {
	m := &b.messages[i]
	b.retain = append(b.retain, retaining{message: i, token: token, staging: b.host.Stage(m, b.ReportsUnretained)})
	b.retainsOnce = b.retainsOnce || b.once.tag != nil
}

// HasStaged reports whether Stage was called for a message of the batch.
func (b *Batch) HasStaged() bool { return len(b.retain) > 0 }

// unstage is the reverse of Stage for the newest message of the batch.
func (b *Batch) unstage(i int32) {
	if n := len(b.retain); n > 0 && b.retain[n-1].message == i {
		b.host.Unstage(&b.messages[i], b.retain[n-1].staging)
		b.retain = b.retain[:n-1]
	}
}

// unstageIf is the reverse of Stage for some messages of the batch.
func (b *Batch) unstageIf(which func(message int32) bool) {
	b.retain = slices.DeleteFunc(b.retain, func(r retaining) bool {
		drops := which(r.message)
		if drops {
			b.host.Unstage(&b.messages[r.message], r.staging)
		}
		return drops
	})
}

// retainFirst makes messages of the batch the retained ones of their topics, and waits until they are: the deduplication
// entries that follow mark them as published, and a repetition does not retain them. To retain one twice does no harm.
func (b *Batch) retainFirst() {
	if len(b.retain) == 0 {
		return
	}
	done := make(chan struct{})
	order := &confirmOrder{confirmed: func(c Confirmation) {
		b.refused = append(b.refused, c.Refused...)
		close(done)
	}}
	f := order.begin(1, 1+len(b.retain), nil)
	b.submitRetained(f)
	f.Done()
	<-done // is signalled also when the store stops
	b.retain = b.retain[:0]
}

// RetainAll makes messages of the batch the retained ones of their topics, before Submit. It fails if the log
// refused one: for a message that only its topic keeps, there is no other sign of the loss.
func (b *Batch) RetainAll() error {
	for i := range b.retain {
		b.retain[i].token = 1
	}
	before := len(b.refused)
	b.retainFirst()
	refused := b.refused[before:]
	b.refused = b.refused[:before]
	if len(refused) > 0 {
		return refused[0].Err
	}
	return nil
}

// maxUncounted is the size up to which a retained message on its way to the log is bounded by the inbox of its shard alone.
const maxUncounted = 4 << 10

// submitRetained posts the retained messages of the batch to the shards of their topics. The confirmation of f waits for them.
func (b *Batch) submitRetained(f *submission) {
	for _, r := range b.retain {
		var reply shard.Reply = f
		if b.messages[r.message].Size() > maxUncounted {
			reply = b.newPart(f, []entry{{message: r.message}})
		}
		b.host.Retain(b.Claim, b.clone(r.message), r.staging, r.token, reply)
	}
}
