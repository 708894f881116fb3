package queue

// A consumer of AMQP 1.0 that returns a message may annotate it for the next consumer. Annotations last until the
// message is settled: those of a durable item until its owner reports that the log has the settlement (Trim), since
// before that the item may come back. Only endpoints interpret them.

// maxNote is how many bytes of annotations a message keeps; longer ones are not accepted.
const maxNote = 16 << 10

// An AnnotateFunc returns an item's new annotations from the old ones; nil when it has none. It must change neither
// the old ones nor, later, its result.
type AnnotateFunc func(old []byte) []byte

// annotation has the annotations of one item.
type annotation struct {
	text    []byte // never changed
	durable bool   // the item is
}

// Return is a durable item that came back for the first time, or that the log must count or annotate.
type Return struct {
	ID          uint64
	Count       uint32
	Annotations []byte // nil when they have not changed
}

// annotator returns a function that annotates returned items. Items without annotations share the new ones.
func (q *Queue) annotator(of AnnotateFunc) func(*Item) (text []byte) {
	var first []byte
	return func(it *Item) []byte {
		old := q.noted(it.ID)
		text := first
		if old != nil || first == nil {
			text = of(old)
		}
		if old == nil {
			first = text
		}
		if len(text) == 0 || len(text) > maxNote {
			return nil
		}
		q.setAnnotation(it.ID, annotation{text: text, durable: it.Durable})
		return text
	}
}

func (q *Queue) setAnnotation(id uint64, n annotation) {
	if q.annotated == nil {
		q.annotated = make(map[uint64]annotation)
	}
	q.held += int64(len(n.text) - len(q.annotated[id].text))
	q.annotated[id] = n
}

// noted returns the annotations of an item; nil when there are none.
func (q *Queue) noted(id uint64) []byte {
	if len(q.annotated) == 0 {
		return nil
	}
	return q.annotated[id].text
}

// Annotations returns the annotations of an item; nil when there are none.
func (q *Queue) Annotations(id uint64) []byte { return q.noted(id) }

// forget drops the state of an item that leaves: that it is the last value of its key, and its annotations, unless
// the item may come back.
func (q *Queue) forget(it *Item) {
	q.refusals.forget(it.ID)
	if !it.Durable {
		q.Trim(it.ID)
	}
	if q.last != nil && q.last[it.Key].id == it.ID {
		q.setLast(it.Key, value{})
	}
}

// Trim drops the annotations of an item that cannot come back: the log has its settlement.
func (q *Queue) Trim(id uint64) {
	if n := q.noted(id); n != nil {
		q.held -= int64(len(n))
		delete(q.annotated, id)
	}
}

// RestoreAnnotations sets the annotations of an item that waits, or that the owner has in hand, from the log.
func (q *Queue) RestoreAnnotations(id uint64, text []byte) {
	q.setAnnotation(id, annotation{text: text, durable: true})
}

// EachAnnotation calls fn for the annotations of every durable item that may be delivered again, also of those that have left.
func (q *Queue) EachAnnotation(fn func(id uint64, text []byte)) {
	for id, n := range q.annotated {
		if n.durable {
			fn(id, n.text)
		}
	}
}

// returnBytes is about how many bytes the log needs for a return without annotations.
const returnBytes = 4

// TakeReturned returns durable items that came back since the last call, in a queue that counts that or with new
// annotations: about as many as fit into room bytes of the log. It is valid until the next call of a method.
func (q *Queue) TakeReturned(room int) []Return {
	n, left, annotated := 0, room, false
	for ; n < len(q.returned) && left > 0; n++ {
		left -= returnBytes + len(q.returned[n].Annotations)
		annotated = annotated || q.returned[n].Annotations != nil
	}
	r := q.returned[:n]
	switch {
	case n < len(q.returned):
		q.returned = q.returned[n:]
	case annotated:
		q.returned = nil // a reused slice would keep the annotations in memory
	default:
		q.returned = r[:0]
	}
	return r
}

// RecordAnnotations makes TakeReturned return a rejected durable item with its annotations, which the rejection does not.
func (q *Queue) RecordAnnotations(d *Dead) {
	if d.Durable && d.Reason == Rejected && d.Annotations != nil {
		q.returned = append(q.returned, Return{ID: d.ID, Count: d.Count, Annotations: d.Annotations})
		q.markReturned(&d.Item)
	}
}

// RestoreCount sets how often a ready item came back, from the log.
func (q *Queue) RestoreCount(id uint64, count uint32) {
	var found []Item
	q.Remove(id, id, func(it *Item) { found = append(found, *it) })
	for _, it := range found {
		it.Count = count
		q.markReturned(&it)
		q.put(it)
	}
}

// IsReady reports whether an item is ready.
func (q *Queue) IsReady(id uint64) bool {
	for i := range q.levels {
		if q.levels[i].has(id) {
			return true
		}
	}
	return false
}

// HasReturned reports whether TakeReturned has more.
func (q *Queue) HasReturned() bool { return len(q.returned) > 0 }
