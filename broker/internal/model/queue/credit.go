package queue

import "slices"

// credit is how many deliveries a consumer may still get, if it grants them itself, as receivers of AMQP 1.0 do:
// beside its limit, which concerns unsettled ones. Both peers count deliveries from zero, and a grant names the
// count up to which the consumer accepts them, so that a grant and deliveries may cross on their way.
type credit struct {
	given   uint32 // deliveries so far, including those given up by draining
	left    uint32
	counted bool // the consumer gets only deliveries that it granted
	drain   bool // credit that cannot be used at once is given up
	asked   bool // ReportCredit must report the state, after the possible deliveries
}

// Credit is the state of a consumer's credit after all possible deliveries.
type Credit struct {
	Given     uint32 // deliveries, as the grant counts them
	Left      uint32
	Drained   uint32 // granted deliveries that draining gave up
	Available int    // messages that wait in the queue
	Drain     bool
}

// Grant allows deliveries to a consumer that counts its credit, up to a count, by serial arithmetic. With drain, credit that
// cannot be used at once is given up; then, or with ask, ReportCredit reports the state. It takes effect with the next Pump.
func (c *Consumer) Grant(upTo uint32, drain, ask bool) {
	c.credit.left = uint32(max(int32(upTo-c.credit.given), 0))
	c.credit.drain = drain
	c.review()
	if (ask || drain) && !c.credit.asked && !c.gone {
		c.credit.asked = true
		rare := c.queue.Effects.addRare()
		rare.asking = append(rare.asking, c)
	}
}

// ReportCredit calls fn for each consumer that asked for the state of its credit, after all possible deliveries. A
// consumer that drains gets the report later while its connection has no room, or while it has not examined all items.
func (q *Queue) ReportCredit(fn func(*Consumer, Credit)) {
	rare := q.Effects.rare
	if rare == nil || q.OnHold {
		return
	}
	rare.asking = slices.DeleteFunc(rare.asking, func(c *Consumer) bool {
		if c.gone {
			return true
		}
		k := &c.credit
		if k.drain && k.left > 0 && (c.paused && (q.Ready() > 0 || len(c.again) > 0) || c.looks()) {
			return false
		}
		a := Credit{Available: q.Ready(), Drain: k.drain}
		if k.drain {
			a.Drained = k.left
			k.given, k.left = k.given+k.left, 0
		}
		a.Given, a.Left = k.given, k.left
		k.asked = false
		fn(c, a)
		return true
	})
}

// used counts a delivery.
func (c *credit) used() {
	if c.counted {
		c.given++
		c.left--
	}
}
