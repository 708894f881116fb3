package link

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
)

// A source can take its messages back while they wait for the target. To open it again at once would repeat that round until a delivery
// limit ends it. So the pump probes the target with copies of the first messages, and opens the source when the target has taken them.
// Their originals are then settled without being sent. If an equal message comes in place of an original, the target still has one copy for
// each message that the link has settled.

// probe closes the source, and keeps the messages in flight and the first one that waits.
func (p *pump) probe() {
	if p.remaining >= 0 {
		p.remaining += int64(p.unsettled())
	}
	isFirst := true
	for i := range p.entries {
		switch e := &p.entries[i]; {
		case e.state == accepted:
		case e.state == sent, isFirst && (e.state == unsent || e.state == unreadable):
			isFirst = false
		default:
			e.state = skipped
		}
	}
	for n := len(p.entries) - 1; n >= 0 && p.entries[n].state == skipped; n-- {
		p.inbox.Release(1, p.entries[n].size)
		p.entries[n], p.entries = entry{}, p.entries[:n]
	}
	p.next = min(p.next, len(p.entries))
	if p.spill != nil {
		p.spill.truncate(len(p.entries))
	}
	p.blocked = slices.ContainsFunc(p.entries, func(e entry) bool { return e.state == unreadable })
	source := p.source
	p.source, p.stopped, p.probing = gone{}, true, true
	source.Close()
}

// copies are the messages that the target has taken while they were back at their source.
type copies struct {
	counts map[fingerprint]int
	window int // how many more deliveries can be their originals
}

// A fingerprint is the same for all deliveries of a message.
type fingerprint [sha256.Size]byte

func fingerprintOf(m message.Message) fingerprint {
	mapping.Edit(&m, func(b *frame.Basic) {
		b.Expiration = nil
		for _, name := range mapping.DeliveryHeaders {
			b.Headers = b.Headers.Without(name)
		}
	})
	h := sha256.New()
	fmt.Fprintf(h, "%q %q %q %q ", m.Exchange, m.Key, m.Publisher, m.Properties)
	h.Write(m.Payload)
	return fingerprint(h.Sum(nil))
}

// add records a copy whose original is expected among a number of deliveries.
func (c *copies) add(m *message.Message, window int) {
	if c.counts == nil {
		c.counts = make(map[fingerprint]int)
	}
	c.counts[fingerprintOf(*m)]++
	c.window = window
}

// take reports whether a delivery is the original of a copy, which it then forgets.
func (c *copies) take(m *message.Message) bool {
	if len(c.counts) == 0 {
		return false
	}
	f := fingerprintOf(*m)
	n := c.counts[f]
	c.window--
	switch {
	case c.window == 0:
		c.counts = nil
	case n > 1:
		c.counts[f]--
	default:
		delete(c.counts, f)
	}
	return n > 0
}
