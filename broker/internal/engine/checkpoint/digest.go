package checkpoint

import (
	"encoding/binary"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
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
)

// digester encodes parts.
type digester struct {
	emit func(part []byte)
	part []byte // scratch
}

// begin begins a part; numbers are added to it.
func (d *digester) begin(kind byte, numbers ...uint64) {
	d.part = append(d.part[:0], kind)
	for _, n := range numbers {
		d.part = binary.AppendUvarint(d.part, n)
	}
}

func (d *digester) text(s string) {
	d.part = append(binary.AppendUvarint(d.part, uint64(len(s))), s...)
}
func (d *digester) end() { d.emit(d.part) }

func (d *digester) ref(r queue.Ref) {
	d.part = binary.AppendUvarint(d.part, r.Index)
	d.part = binary.AppendUvarint(d.part, uint64(r.At))
	d.part = binary.AppendUvarint(d.part, uint64(r.Share))
}

func (d *digester) item(it *queue.Item) {
	flags := uint64(0)
	for i, is := range [...]bool{it.Has(queue.Retained), it.Has(queue.Shared), it.Returned, it.Received, it.Has(queue.Closes)} {
		if is {
			flags |= 1 << i
		}
	}
	d.ref(it.Ref)
	for _, n := range [...]uint64{it.ID, uint64(it.Expiry), uint64(it.Size), it.Key, uint64(it.Priority), uint64(it.QoS), uint64(it.Count), flags} {
		d.part = binary.AppendUvarint(d.part, n)
	}
	d.end()
}

func (d *digester) delayed(e *Delayed) {
	d.text(e.VirtualHost)
	d.part = binary.AppendVarint(d.part, e.Due)
	d.ref(e.Ref)
	d.end()
}

func (d *digester) ofParts(kind byte, parts []PartMessages) {
	for _, p := range parts {
		for i := range p.Messages {
			d.begin(kind)
			d.text(string(p.ID[:]))
			d.delayed(&p.Messages[i])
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
	for i := range s.Sessions {
		d.begin(digestSession)
		d.text(s.Sessions[i].VirtualHost)
		d.text(string(s.Sessions[i].State))
		d.end()
	}
	for i := range s.Queues {
		s.Queues[i].Items.Each(func(it *queue.Item) {
			d.begin(digestItem, s.Queues[i].ID)
			d.item(it)
		})
	}
	for i := range s.Retained {
		d.begin(digestRetained)
		d.text(s.Retained[i].VirtualHost)
		d.text(s.Retained[i].Topic)
		d.ref(s.Retained[i].Ref)
		d.end()
	}
	for i := range s.Parts {
		d.transaction(&s.Parts[i])
	}
	for _, id := range s.Decided {
		d.begin(digestDecided)
		d.text(string(id[:]))
		d.end()
	}
	for _, id := range s.Aborted {
		d.begin(digestAborted)
		d.text(string(id[:]))
		d.end()
	}
	for _, r := range s.Packets {
		d.begin(digestDedup, r.Producer, uint64(r.Packet))
		d.end()
	}
	for _, t := range s.Tags {
		d.begin(digestDedup, t.Producer, uint64(t.Shards))
		d.text(t.Tag)
		d.end()
	}
	for _, r := range s.Shares {
		d.begin(digestDedup, r.Producer, uint64(r.Packet), uint64(r.Share))
		d.text(r.Tag)
		d.end()
	}
	for i := range s.Delayed {
		d.begin(digestDelayed)
		d.delayed(&s.Delayed[i])
	}
	for _, r := range s.Rejections {
		d.begin(digestRejection, r.Queue, r.Item)
		d.end()
	}
	d.ofParts(digestDueInPart, s.DueInParts)
	d.ofParts(digestDelayedInPart, s.DelayedInParts)
	for i := range s.Wills {
		w := &s.Wills[i]
		d.begin(digestWill, w.Queue, uint64(w.Delay), uint64(w.Wait), uint64(w.Lifetime), uint64(w.Due))
		d.ref(w.Ref)
		d.end()
	}
	for i := range s.Producers {
		d.begin(digestProducer, s.Producers[i].ID, uint64(s.Producers[i].Expiry))
		d.text(s.Producers[i].VirtualHost)
		d.text(s.Producers[i].Name)
		d.end()
	}
	for i := range s.Annotations {
		d.begin(digestAnnotations, s.Annotations[i].Queue, s.Annotations[i].Item)
		d.text(string(s.Annotations[i].Text))
		d.end()
	}
	for i := range s.DeadLetters {
		s.DeadLetters[i].Items.Each(func(it *queue.Item) {
			d.begin(digestDead, s.DeadLetters[i].ID)
			d.item(it)
		})
	}
	for _, o := range s.Owners {
		d.begin(digestOwner, o.ID)
		d.text(string(o.Identity))
		d.end()
	}
	if s.Level > feature.Base {
		d.begin(digestLevel, uint64(s.Level))
		d.end()
	}
	if s.Watermarks.Len() > 0 {
		d.begin(digestWatermarks)
		d.part = s.Watermarks.Append(d.part)
		d.end()
	}
	for _, id := range s.InUse {
		d.begin(digestInUse, id)
		d.end()
	}
	for i := range s.Claims {
		d.begin(digestClaim)
		d.part = record.Append(d.part, &s.Claims[i])
		d.end()
	}
}

func (d *digester) transaction(p *Part) {
	d.begin(digestPart, uint64(p.Coordinator))
	d.text(string(p.ID[:]))
	d.end()
	for _, q := range p.Queues {
		for which, items := range [...][]queue.Item{q.Enqueued, q.Settled} {
			for i := range items {
				d.begin([...]byte{digestEnqueued, digestSettled}[which], q.Queue)
				d.text(string(p.ID[:]))
				d.item(&items[i])
			}
		}
	}
}
