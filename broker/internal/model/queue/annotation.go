package queue

// A consumer of AMQP 1.0 that returns a message may annotate it for the next consumer. Annotations last until the
// message is settled. A durable item's annotations last until its owner reports that the log has the settlement (Trim), since
// before that the item may come back. Only endpoints interpret them.

// MaxAnnotationBytes is how many bytes of annotations a message keeps; longer annotations are not accepted.
const MaxAnnotationBytes = 16 << 10

// AnnotationOverhead estimates the memory of an item's annotations without their text.
const AnnotationOverhead = 64

// An AnnotateFunc returns an item's new annotations from its old annotations; nil when it has none. It must change neither
// its argument nor, later, its result.
type AnnotateFunc func(old []byte) []byte

// Annotations has the annotations of a queue's items.
type Annotations struct {
	byID  map[uint64]annotation
	bytes int64
}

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

// An annotator annotates the items of one settlement.
type annotator struct {
	of    AnnotateFunc
	first []byte // the new annotations that all items without annotations share
}

// after is annotate for an item that is settled with an outcome, by a consumer that may have left no annotations.
func (r *annotator) after(o Outcome, a *Annotations, it *Item) []byte {
	if r.of == nil || o.Accepts() {
		return nil
	}
	return r.annotate(a, it)
}

// annotate sets and returns the new annotations of an item; nil if they do not change.
func (r *annotator) annotate(a *Annotations, it *Item) []byte {
	old, text := a.Of(it.ID), r.first
	if old != nil || text == nil {
		text = r.of(old)
	}
	if old == nil {
		r.first = text
	}
	if len(text) == 0 || len(text) > MaxAnnotationBytes {
		return nil
	}
	a.set(it.ID, annotation{text: text, durable: it.Durable})
	return text
}

func (a *Annotations) set(id uint64, n annotation) {
	if a.byID == nil {
		a.byID = make(map[uint64]annotation)
	}
	a.bytes += int64(len(n.text) - len(a.byID[id].text))
	a.byID[id] = n
}

// Of returns the annotations of an item; nil when there are none.
func (a *Annotations) Of(id uint64) []byte {
	if len(a.byID) == 0 {
		return nil
	}
	return a.byID[id].text
}

// forget drops the state of an item that leaves: that it is the last value of its key, and its annotations, unless
// the item may come back.
func (q *Queue) forget(it *Item) {
	q.refusals.forget(it.ID)
	if !it.Durable {
		q.Annotations.Trim(it.ID)
	}
	if q.LastValues.newest != nil && q.LastValues.newest[it.Key].id == it.ID {
		q.LastValues.set(it.Key, value{})
	}
}

// Trim drops the annotations of an item that cannot come back: the log has its settlement.
func (a *Annotations) Trim(id uint64) {
	if n := a.Of(id); n != nil {
		a.bytes -= int64(len(n))
		delete(a.byID, id)
	}
}

// Restore sets the annotations of an item that waits, or that the owner has in hand, from the log.
func (a *Annotations) Restore(id uint64, text []byte) {
	a.set(id, annotation{text: text, durable: true})
}

// Bury adds a dead item of another queue, which keeps its ID and its annotations.
func (q *Queue) Bury(d *Dead) {
	if q.Totals.Published++; d.Annotations != nil {
		q.Annotations.set(d.ID, annotation{text: d.Annotations, durable: d.Durable})
	}
	q.Restore(d.Buried(d.Reason))
}

// Each calls fn for the annotations of every durable item that may be delivered again, even if the item has left.
func (a *Annotations) Each(fn func(id uint64, text []byte)) {
	for id, n := range a.byID {
		if n.durable {
			fn(id, n.text)
		}
	}
}

// RecordAnnotations makes TakeReturned return a rejected durable item with its annotations, which the rejection does not.
func (q *Queue) RecordAnnotations(d *Dead) {
	if d.Durable && (d.Reason == Rejected || d.Reason == Failed) && d.Annotations != nil {
		q.Effects.addReturn(&d.Item, d.Annotations)
		d.markReturned(&q.options)
	}
}

// RestoreCount sets how often a ready item came back, from the log.
func (q *Queue) RestoreCount(id uint64, count uint32) {
	due := q.retryOf(id)
	for _, it := range q.extractCounted(id, id) {
		it.Count = count
		if it.markReturned(&q.options); due != 0 {
			q.putAside(it, due)
		} else {
			q.put(it)
		}
	}
}

// IsReady reports whether an item is ready or aside.
func (q *Queue) IsReady(id uint64) bool {
	if q.work != nil {
		if _, aside := q.work.aside.items.Get(id); aside {
			return true
		}
	}
	for i := range q.levels {
		if q.levels[i].has(id) {
			return true
		}
	}
	return false
}
