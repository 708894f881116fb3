package terminus

import (
	"context"
	"math"
	"net/url"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/config"
)

// Part is the beginning of a delivery whose link ended in the middle of it.
type Part struct {
	Tag  string
	Body []byte
}

// maxParts is how many times the bytes of the largest message the broker keeps as beginnings of deliveries.
const maxParts = 4

// KeepPart replaces the part of a target, unless the parts of all targets would take too much memory.
func (r *Registry[C, L]) KeepPart(t *Terminus[C, L], p Part, limits *config.Limits) {
	if r.parts.Add(int64(len(p.Body))) > maxParts*limits.MessageBytes {
		r.DropPart(&p)
		return
	}
	r.DropPart(&t.Part)
	t.Part = p
}

// DropPart empties a part that was kept, and makes room for others.
func (r *Registry[C, L]) DropPart(p *Part) {
	r.parts.Add(-int64(len(p.Body)))
	*p = Part{}
}

// producerName returns the name under which the hub knows the sender of a link.
func (n Name) producerName() string {
	at := n.Container.Value()
	return "amqp/" + url.PathEscape(at.User) + "/" + url.PathEscape(at.ID) + "/" + url.PathEscape(n.Link)
}

// OpenDedup makes Dedup a set with the durability and expiry of the target, from the log if that has it. The set of a movable target
// is in the log with any durability. It follows SetLifetime.
func (r *Registry[C, L]) OpenDedup(t *Terminus[C, L]) error {
	durable := t.Durable == frame.DurabilityUnsettledState || t.IsMovable()
	if t.Dedup != nil && t.Dedup.Durable() != durable {
		t.CloseDedup()
	}
	if !durable {
		if t.Dedup == nil {
			t.Dedup = NewDeliveries()
		}
		return nil
	}
	expiry := t.Timeout
	if t.Policy == frame.ExpireNever {
		expiry = math.MaxUint32
	}
	if t.Dedup != nil {
		return t.Dedup.producer.SetExpiry(context.Background(), expiry)
	}
	producer, err := t.host.OpenProducer(context.Background(), t.access.Identity(), t.Name.producerName(), expiry, r.yieldOf(t))
	if err == nil {
		t.Dedup = LoadDeliveries(producer)
	}
	return err
}

// leaveDedup gives up the deduplication set of a target, if it has one. The log keeps its part.
func (t *Terminus[C, L]) leaveDedup() {
	if s := t.Dedup; s != nil {
		t.Dedup = nil
		s.Leave()
	}
}

// CloseDedup deletes the deduplication set of a target, if it has one.
func (t *Terminus[C, L]) CloseDedup() {
	if s := t.Dedup; s != nil {
		t.Dedup = nil
		s.Close()
	}
}
