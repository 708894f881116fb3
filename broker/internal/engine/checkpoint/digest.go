package checkpoint

import (
	"encoding/binary"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A digest is a hash of the durable state of a shard. Two states of one shard after the same entry of its log have the same
// digest, whether the broker applied the entries when they were written or replayed them at a start. Shards log theirs at
// debug level: at the end of recovery, with each checkpoint, and when they stop. Tests compare them (internal/testkit/digests).

// The kinds of parts that a digest is the sum of.
const (
	digestSession byte = 1 + iota
	digestItem
	digestRetained
	digestPart
	digestEnqueued
	digestSettled
	digestDecided
	digestDedup
	digestDelayed
	digestDueInPart
	digestDelayedInPart
	digestWill
	digestProducer
	digestAnnotations
	digestOwner
	digestDead
	digestLevel
	digestAborted
	digestWatermarks
	digestInUse
	digestClaim
	digestRejection
	digestRetry
	digestGroupState
	digestSeen
	digestDocument
	digestCount
	digestCountInPart
)

// A digester encodes parts. A part is a chain of calls from begin to end, item or delayed.
type digester struct {
	emit func(part []byte)
	part []byte // scratch
}

// begin begins a part; numbers are added to it.
func (d *digester) begin(kind byte, numbers ...uint64) *digester {
	d.part = codec.AppendNumbers(append(d.part[:0], kind), numbers...)
	return d
}

func (d *digester) text(s string) *digester {
	d.part = codec.AppendText(d.part, s)
	return d
}

func (d *digester) end() { d.emit(d.part) }

func (d *digester) ref(r queue.Ref) *digester {
	d.part = codec.AppendNumbers(d.part, r.Index, uint64(r.At), uint64(r.Share))
	return d
}

func (d *digester) item(it *queue.Item) {
	flags := uint64(0)
	for i, is := range [...]bool{it.Has(queue.Retained), it.Has(queue.Shared), it.Returned, it.Received, it.Has(queue.Closes), it.Has(queue.Scheduled), it.Has(queue.Deferred)} {
		if is {
			flags |= 1 << i
		}
	}
	d.ref(it.Ref)
	d.part = codec.AppendNumbers(d.part, it.ID, uint64(it.Expiry), uint64(it.Size), it.Key, uint64(it.Priority), uint64(it.QoS), uint64(it.Count), flags)
	d.end()
}

func (d *digester) delayed(e *Delayed) {
	d.text(e.VirtualHost)
	d.part = binary.AppendVarint(d.part, e.Due)
	d.ref(e.Ref).end()
}

func (d *digester) ofParts(kind byte, parts []PartMessages) {
	for _, p := range parts {
		for i := range p.Messages {
			d.begin(kind).text(string(p.ID[:])).delayed(&p.Messages[i])
		}
	}
}

// Digest returns the digest of a captured state. The next numbers of items, queues and producers are not part of it: they
// may be ahead of the log.
func (s *State) Digest() (total object.Sum) {
	s.eachPart(func(part []byte) { total = total.Add(object.SumOf(part)) })
	return total
}

// eachPart calls fn with the encoding of each part of the digest, which is valid during the call.
func (s *State) eachPart(fn func(part []byte)) {
	d := digester{emit: fn}
	for _, v := range s.Sessions {
		d.begin(digestSession).text(v.VirtualHost).text(string(v.State)).end()
	}
	for i := range s.Queues {
		s.Queues[i].Items.Each(func(it *queue.Item) {
			d.begin(digestItem, s.Queues[i].ID).item(it)
		})
	}
	for _, v := range s.Retained {
		d.begin(digestRetained).text(v.VirtualHost).text(v.Topic).ref(v.Ref).end()
	}
	for i := range s.Parts {
		d.transaction(&s.Parts[i])
	}
	for _, id := range s.Decided {
		d.begin(digestDecided).text(string(id[:])).end()
	}
	for _, id := range s.Aborted {
		d.begin(digestAborted).text(string(id[:])).end()
	}
	for _, r := range s.Packets {
		d.begin(digestDedup, r.Producer, uint64(r.Packet)).end()
	}
	for _, t := range s.Tags {
		d.begin(digestDedup, t.Producer, uint64(t.Shards)).text(t.Tag).end()
	}
	for _, r := range s.Shares {
		d.begin(digestDedup, r.Producer, uint64(r.Packet), uint64(r.Share)).text(r.Tag).end()
	}
	for i := range s.Delayed {
		d.begin(digestDelayed).delayed(&s.Delayed[i])
	}
	for _, r := range s.Rejections {
		d.begin(digestRejection, r.Queue, r.Item).end()
	}
	d.ofParts(digestDueInPart, s.DueInParts)
	d.ofParts(digestDelayedInPart, s.DelayedInParts)
	for i := range s.Wills {
		w := &s.Wills[i]
		d.begin(digestWill, w.Queue, uint64(w.Delay), uint64(w.Wait), uint64(w.Lifetime), uint64(w.Due)).ref(w.Ref).end()
	}
	for _, v := range s.Producers {
		d.begin(digestProducer, v.ID, uint64(v.Expiry)).text(v.VirtualHost).text(v.Name).end()
	}
	for _, v := range s.Annotations {
		d.begin(digestAnnotations, v.Queue, v.Item).text(string(v.Text)).end()
	}
	for i := range s.DeadLetters {
		s.DeadLetters[i].Items.Each(func(it *queue.Item) {
			d.begin(digestDead, s.DeadLetters[i].ID).item(it)
		})
	}
	for _, o := range s.Owners {
		d.begin(digestOwner, o.ID).text(string(o.Identity)).end()
	}
	if s.Level > feature.Base {
		d.begin(digestLevel, uint64(s.Level)).end()
	}
	if s.Watermarks.Len() > 0 {
		d.begin(digestWatermarks)
		d.part = s.Watermarks.Append(d.part)
		d.end()
	}
	for _, id := range s.InUse {
		d.begin(digestInUse, id).end()
	}
	for i := range s.Claims {
		d.record(digestClaim, &s.Claims[i])
	}
	for i := range s.Counts {
		d.record(digestCount, &s.Counts[i])
	}
	for _, c := range s.CountsInParts {
		d.begin(digestCountInPart, c.Queue, uint64(c.Fate), c.Messages).text(string(c.ID[:])).end()
	}
	d.work(s)
	for _, v := range s.Documents {
		for key, e := range v.Index.From("") {
			d.begin(digestDocument, uint64(e.Expires)).text(v.VirtualHost).text(string(key)).ref(e.Ref).end()
		}
	}
}

func (d *digester) record(kind byte, rec record.Record) {
	d.part = record.Append(d.begin(kind).part, rec)
	d.end()
}

func (d *digester) work(s *State) {
	for _, r := range s.Retries {
		for _, it := range r.Items {
			d.begin(digestRetry, r.Queue, it.ID, uint64(it.Due)).end()
		}
	}
	for i := range s.GroupStates {
		d.record(digestGroupState, &s.GroupStates[i])
	}
	for i := range s.Seen {
		d.record(digestSeen, &s.Seen[i])
	}
}

func (d *digester) transaction(p *Part) {
	d.begin(digestPart, uint64(p.Coordinator)).text(string(p.ID[:])).end()
	for _, q := range p.Queues {
		for which, items := range [...][]queue.Item{q.Enqueued, q.Settled} {
			for i := range items {
				d.begin([...]byte{digestEnqueued, digestSettled}[which], q.Queue).text(string(p.ID[:])).item(&items[i])
			}
		}
	}
}
