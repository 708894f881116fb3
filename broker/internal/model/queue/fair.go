package queue

// Quorum queues of RabbitMQ 4 have two priorities by default, and neither waits for the other to end: of a backlog, two messages
// of high priority are delivered for each one of normal priority. One of high priority that came first also goes first.

const (
	// highPriority is the lowest priority of a message that counts as high in a queue with FairPriority.
	highPriority = 5
	// maxFavoured is how many deliveries of high priority there may be for one of normal priority that waits.
	maxFavoured = 2
)

// level returns the index of the level in which items of a priority wait.
func (o *Options) level(priority uint8) int {
	if !o.FairPriority {
		return int(min(priority, o.MaxPriority))
	}
	if priority >= highPriority && !o.keyed() {
		return 1
	}
	return 0
}

// keyed reports whether items belong together by their keys. A queue with FairPriority then keeps the order of publishes.
func (o *Options) keyed() bool { return o.LastValue || o.GroupBuckets > 0 }

// mergeHigh moves the items of high priority to the others, for a queue with FairPriority that has become keyed. It returns the ID of
// the first item that it has moved, or zero.
func (ls levels) mergeHigh() (first uint64) {
	normal, high := &ls[0], &ls[1]
	if high.len() > 0 {
		first = high.front().ID
	}
	for high.len() > 0 {
		normal.insert(high.popFront())
	}
	return first
}

// favoured counts the deliveries of high priority since the last delivery of normal priority.
type favoured uint8

// next returns the level whose first item is delivered next. At least one item must wait.
func (f favoured) next(ls levels, o *Options) *level {
	if !o.FairPriority || f < maxFavoured {
		return ls.highest()
	}
	normal, high := &ls[0], &ls[1]
	if normal.len() == 0 || high.len() > 0 && high.front().ID < normal.front().ID {
		return high
	}
	return normal
}

// count counts a delivery from a level.
func (f *favoured) count(level int) {
	if level == 0 {
		*f = 0
		return
	}
	*f = min(*f+1, maxFavoured)
}
