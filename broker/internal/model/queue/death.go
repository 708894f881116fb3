package queue

// A dead item costs its owner much more memory than one that waits, until the log has its settlement or another queue has
// the dead letter. So the number of dead items that the owner has not finished is limited, however many expire together
// or exceed a lowered limit: the others stay in the queue, where no consumer gets them once they have expired, and die
// when Deaths.Finish makes room. Rejected items and those over the delivery limit die at once, since consumers hold few.

// maxDeaths is how many unfinished dead items the owner may have before others have to wait.
const maxDeaths = 4096

// Deaths counts the dead items that the owner has not finished.
type Deaths struct {
	unfinished int32
	gone       int32 // see TakeCount
	skips      int32 // calls of dropOverLimit that drop nothing: they share the cost of passing the items that must stay
	granted    uint8 // deaths that are allowed beyond the limit
	postponed  bool  // an item would have died if there had been room
}

// allowed reports whether one more item may die; otherwise it records that one has to wait.
func (d *Deaths) allowed() bool {
	switch {
	case d.unfinished < maxDeaths:
		return true
	case d.granted > 0:
		d.granted--
		return true
	}
	d.postponed = true
	return false
}

// grant allows two deaths for an item that comes to a queue without a dead-letter exchange. The log takes settlements
// as fast as messages, so the publishers limit these deaths, and the queue does not outgrow its limits under load.
func (d *Deaths) grant(deadLetterless bool) {
	if deadLetterless {
		d.granted = 2
	}
}

// expired reports whether the item may no longer be delivered.
func (it *Item) expired(now int64) bool { return it.Expiry != 0 && it.Expiry <= now }

// die handles an item that was removed from the queue without being accepted.
func (q *Queue) die(it Item, why DeathReason) {
	if q.options.NoDeadLetter && !q.options.Keeps(why) || why == Expired && q.options.work().DropExpired {
		if it.Durable {
			q.Deaths.unfinished++
			q.Deaths.gone++
		}
		q.leave(&it, why.Fate())
		return
	}
	it.own()
	q.Totals.Settled++
	left := q.Annotations.Of(it.ID)
	q.forget(&it)
	q.uncount(&it)
	q.Deaths.unfinished++
	rare := q.Effects.addRare()
	rare.dead = append(rare.dead, Dead{Item: it, Reason: why, Annotations: left})
}

// TakeCount returns how many of the items that left for good since the last call had died. The owner finishes
// them like dead letters.
func (d *Deaths) TakeCount() int { return int(reset(&d.gone)) }

// Finish is called when the owner is done with n dead items. It reports whether Pump should be called, because
// other items waited for room to die.
func (d *Deaths) Finish(n int) (pump bool) {
	d.unfinished -= int32(n)
	pump = d.postponed && d.unfinished < maxDeaths
	if pump {
		d.postponed = false
	}
	return pump
}

// Shed has a ready item die for lack of room. Its queue was full, but no publisher could be refused.
func (q *Queue) Shed(id uint64) {
	if q.OnHold {
		return
	}
	for i := range q.levels {
		q.levels[i].removeRange(id, id, func(it *Item) {
			q.left(it)
			q.die(*it, MaxLen)
		})
	}
}

// Bypass numbers and counts a transient item that the owner keeps outside the queue.
func (q *Queue) Bypass(it *Item) {
	q.arrive(it)
	q.uncount(it)
	q.Totals.Settled++
}
