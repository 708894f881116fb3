package checkpoint

import (
	"cmp"
	"maps"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
)

// Dropped counts the messages that were removed from a state.
type Dropped struct {
	Queued    map[uint64]int // by queue id, with pending dead letters and the messages of open transactions
	Retained  []Retained
	Delayed   map[string]int // by virtual host
	Wills     int
	Documents map[string]int // by virtual host
}

// DropUnreadable removes the messages of a captured state whose bodies cannot be read.
func (s *State) DropUnreadable(readable func(queue.Ref) bool) Dropped {
	d := Dropped{Queued: make(map[uint64]int), Delayed: make(map[string]int), Documents: make(map[string]int)}
	type itemKey struct{ queue, item uint64 }
	lost := make(map[itemKey]bool)
	isLost := func(id uint64, it *queue.Item) bool {
		if readable(it.Ref) {
			return false
		}
		lost[itemKey{id, it.ID}] = true
		d.Queued[id]++
		return true
	}
	for _, queues := range [...][]Queue{s.Queues, s.DeadLetters} {
		for i, q := range queues {
			before := len(lost)
			if q.Items.Each(func(it *queue.Item) { isLost(q.ID, it) }); len(lost) > before {
				queues[i].Items = q.Items.Select(func(first, last uint64) bool { return first != last || !lost[itemKey{q.ID, first}] })
			}
		}
	}
	for _, p := range s.Parts {
		for i, q := range p.Queues {
			drops := func(it queue.Item) bool { return isLost(q.Queue, &it) }
			p.Queues[i].Enqueued, p.Queues[i].Settled = slices.DeleteFunc(q.Enqueued, drops), slices.DeleteFunc(q.Settled, drops)
		}
	}
	s.Annotations = slices.DeleteFunc(s.Annotations, func(a Annotations) bool { return lost[itemKey{a.Queue, a.Item}] })
	s.Seen = slices.DeleteFunc(s.Seen, func(r record.Seen) bool { // the publisher may send the message again
		return lost[itemKey{r.Queue, r.Item}] || lost[itemKey{record.SubQueueID(r.Queue), r.Item}]
	})
	for i, r := range s.Retries {
		s.Retries[i].Items = slices.DeleteFunc(r.Items, func(it queue.Aside) bool { return lost[itemKey{r.Queue, it.ID}] })
	}
	s.Retained = slices.DeleteFunc(s.Retained, func(r Retained) bool {
		if readable(r.Ref) {
			return false
		}
		d.Retained = append(d.Retained, r)
		return true
	})
	for _, v := range s.Documents {
		for key, e := range v.Index.Clone().From("") {
			if !readable(e.Ref) {
				v.Index.Delete(string(key))
				d.Documents[v.VirtualHost]++
			}
		}
	}
	d.Wills = len(s.Wills)
	s.Wills = slices.DeleteFunc(s.Wills, func(w Will) bool { return !readable(w.Ref) })
	d.Wills -= len(s.Wills)
	dropDelayed := func(all *[]Delayed) {
		*all = slices.DeleteFunc(*all, func(m Delayed) bool {
			if readable(m.Ref) {
				return false
			}
			d.Delayed[m.VirtualHost]++
			return true
		})
	}
	dropDelayed(&s.Delayed)
	for _, parts := range [...][]PartMessages{s.DueInParts, s.DelayedInParts} {
		for i := range parts {
			dropDelayed(&parts[i].Messages)
		}
	}
	return d
}

// Renumber gives queues other ids; the id zero removes a queue. It returns how many pending dead letters and messages of open
// transactions these queues had, by their former ids: only waiting messages are kept.
func (s *State) Renumber(ids map[uint64]uint64) (dropped map[uint64]int) {
	dropped, ids = make(map[uint64]int), maps.Clone(ids)
	for _, q := range s.Queues { // a sub-queue follows its parent
		if to, changes := ids[record.ParentID(q.ID)]; changes && record.IsSubQueueID(q.ID) && to != 0 {
			ids[q.ID] = record.SubQueueID(to)
		} else if changes {
			ids[q.ID] = to
		}
	}
	changes := func(id uint64) bool { _, is := ids[id]; return is }
	s.Queues = slices.DeleteFunc(s.Queues, func(q Queue) bool { return changes(q.ID) && ids[q.ID] == 0 })
	for i, q := range s.Queues {
		s.Queues[i].ID = cmp.Or(ids[q.ID], q.ID)
	}
	s.DeadLetters = slices.DeleteFunc(s.DeadLetters, func(q Queue) bool {
		if changes(q.ID) {
			q.Items.Each(func(*queue.Item) { dropped[q.ID]++ })
		}
		return changes(q.ID)
	})
	for i := range s.Parts {
		s.Parts[i].Queues = slices.DeleteFunc(s.Parts[i].Queues, func(q PartItems) bool {
			if changes(q.Queue) {
				dropped[q.Queue] += len(q.Enqueued) + len(q.Settled)
			}
			return changes(q.Queue)
		})
	}
	s.Annotations = slices.DeleteFunc(s.Annotations, func(a Annotations) bool { return changes(a.Queue) && dropped[a.Queue] > 0 })
	s.Annotations = renumber(s.Annotations, ids, func(a *Annotations) *uint64 { return &a.Queue })
	s.InUse = slices.DeleteFunc(s.InUse, changes)
	s.Retries = renumber(s.Retries, ids, func(r *record.SetAside) *uint64 { return &r.Queue })
	s.GroupStates = renumber(s.GroupStates, ids, func(r *record.GroupState) *uint64 { return &r.Queue })
	s.Seen = renumber(s.Seen, ids, func(r *record.Seen) *uint64 { return &r.Queue })
	return dropped
}

// renumber is Renumber for a list whose elements have the id of a queue.
func renumber[T any](all []T, ids map[uint64]uint64, idOf func(*T) *uint64) []T {
	for i := range all {
		if to, changes := ids[*idOf(&all[i])]; changes {
			*idOf(&all[i]) = to
		}
	}
	return slices.DeleteFunc(all, func(e T) bool { return *idOf(&e) == 0 })
}
