package queue

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/fate"
)

// An item leaves its queue in one of three ways. Most pass leave, which takes their fate. A dead item has its fate only when its owner knows
// whether an exchange or the sub-queue takes it, and a withdrawn item when its transaction is committed.

// leave records that an item, which the caller has removed, is gone for good.
func (q *Queue) leave(it *Item, f fate.Fate) {
	q.Totals.Settled++
	q.forget(it)
	q.uncount(it)
	if it.Durable {
		q.Effects.addGone(it, f)
		return
	}
	q.Effects.release(it)
	q.Effects.CountUnlogged(f)
}

func (e *Effects) addGone(it *Item, f fate.Fate) {
	if f != fate.Acknowledged {
		rare := e.addRare()
		rare.fates = append(rare.fates, make([]fate.Fate, len(e.gone.all())-len(rare.fates))...)
		rare.fates = append(rare.fates, f)
	}
	*e.gone.add(&itemLender) = *it
}

// removeGone is the reverse of addGone for the item at an index.
func (e *Effects) removeGone(i int) {
	*e.gone.list = slices.Delete(e.gone.all(), i, i+1)
	if e.rare != nil && i < len(e.rare.fates) {
		e.rare.fates = slices.Delete(e.rare.fates, i, i+1)
	}
}

// TakenFates returns the fates of the first items that the last Take has returned as gone. The other items are acknowledged.
func (e *Effects) TakenFates() []fate.Fate {
	if e.rare == nil {
		return nil
	}
	return e.rare.takenFates
}

// CountUnlogged records the fate of an item that no log has.
func (e *Effects) CountUnlogged(f fate.Fate) {
	if f == fate.Acknowledged {
		e.acknowledged++
		return
	}
	e.addRare().unlogged[f]++
}

// TakeUnlogged calls count for each fate of the items that no log has, and that have left since the last call.
func (e *Effects) TakeUnlogged(count func(f fate.Fate, n int)) {
	if e.acknowledged > 0 {
		count(fate.Acknowledged, int(reset(&e.acknowledged)))
	}
	if e.rare == nil {
		return
	}
	for f := range e.rare.unlogged {
		if e.rare.unlogged[f] > 0 {
			count(fate.Fate(f), int(reset(&e.rare.unlogged[f])))
		}
	}
}

// Fate returns the fate of a dead item that is deleted.
func (d DeathReason) Fate() fate.Fate {
	switch d {
	case Expired:
		return fate.Expired
	case MaxLen:
		return fate.Overflowed
	case Forwarded: // no binding wants it
		return fate.Filtered
	}
	return fate.Rejected
}

// Accepts reports whether the consumer is done with an item that has the outcome, and wants no dead letter.
func (o Outcome) Accepts() bool { return o == Accept || o == AcceptPassedOn || o == AcceptFiltered }

// Fate returns the fate of an item with an outcome that Accepts it.
func (o Outcome) Fate() fate.Fate {
	switch o {
	case AcceptPassedOn:
		return fate.PassedOn
	case AcceptFiltered:
		return fate.Filtered
	}
	return fate.Acknowledged
}
