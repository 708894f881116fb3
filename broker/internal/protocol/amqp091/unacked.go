package amqp091

import "github.com/turnstone-mq/turnstone/broker/internal/protocol/unacked"

// deliveryTags are the unacknowledged deliveries of one channel. A delivery tag is an id of the set plus one, since zero
// is no tag.
type deliveryTags struct {
	set unacked.Set[consumer]
	// returned is how many deliveries to consumers (not of basic.get) were settled since the channel last set it to zero.
	returned int
}

type settledRange = unacked.Settled[consumer]

// add gives the next tag to a delivery that needs an acknowledgement.
func (u *deliveryTags) add(c *consumer, hubTag uint64, now uint32) uint64 {
	c.unsettled++
	return u.set.Add(c, hubTag, now) + 1
}

// skip gives the next tag to a delivery that needs no acknowledgement.
func (u *deliveryTags) skip() uint64 { return u.set.Skip() + 1 }

// has reports whether a delivery is unacknowledged.
func (u *deliveryTags) has(tag uint64) bool { return tag != 0 && u.set.Has(tag-1) }

// take settles a tag, or with multiple it and all before it, and returns the settled deliveries in the memory of scratch. Tag
// zero with multiple is everything. It returns false, and settles nothing, if the tag is not that of an unacknowledged
// delivery.
func (u *deliveryTags) take(tag uint64, multiple bool, scratch []settledRange) ([]settledRange, bool) {
	from, to := tag-1, tag-1
	switch {
	case multiple && tag == 0:
		from, to = 0, u.set.Next()
	case multiple && u.has(tag):
		from = 0
	case multiple, tag == 0:
		return nil, false
	}
	settled := u.set.Settle(from, to, scratch[:0])
	for _, s := range settled {
		s.Consumer.unsettled -= s.Count
		if s.Consumer.tag != "" {
			u.returned += s.Count
		}
	}
	return settled, multiple || len(settled) > 0
}
