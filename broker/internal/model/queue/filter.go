package queue

// A Filter reports whether a consumer wants an item, and how many steps that took; a step is a few nanoseconds. It may read the body
// from the log, and must not retain the item.
//
// A cost above MaxCost means that the filter has given up. The item then stays for other consumers. Only a consumer that would discard it
// gets it, so that nothing is lost unseen.
type Filter func(*Item) (matches bool, cost int)

const (
	// MaxCost is how many steps a filter may take for one item.
	MaxCost = 1 << 22
	// maxEffort is after how many steps filters wait for the next Renew.
	maxEffort = 1 << 20
	// callCost is added to the cost of each call of a filter.
	callCost = 32
)

// An Effort is the work that the filters of some queues with one owner have done since the owner last turned to other work. When it is
// spent no filter runs, whether for a waiting item or a new one. An item that needs one then waits, and its queue is Examining.
//
// A nil Effort is never spent.
type Effort struct{ steps int }

// Add counts steps.
func (e *Effort) Add(steps int) {
	if e != nil {
		e.steps += steps
	}
}

// Spent reports whether filters must wait.
func (e *Effort) Spent() bool { return e != nil && e.steps >= maxEffort }

// Renew lets filters run again.
func (e *Effort) Renew() {
	if e != nil {
		e.steps = 0
	}
}

// evaluate returns take if the filter of a cursor selects an item, leave if it does not, and stop if it must wait.
func (s *selection) evaluate(q *Queue, l *cursor, it *Item) verdict {
	if l.filter == nil {
		return take
	}
	if q.Effort.Spent() {
		s.examining = true
		return stop
	}
	matches, cost := l.filter(it)
	if q.Effort.Add(cost + callCost); cost > MaxCost {
		matches = l.discard
	}
	if matches {
		return take
	}
	return leave
}
