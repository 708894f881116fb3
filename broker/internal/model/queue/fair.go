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

// mergeLevels moves items of high priority to the others, for a queue with FairPriority that has become keyed.
func (q *Queue) mergeLevels() {
	normal, high := &q.levels[0], &q.levels[1]
	if high.len() == 0 {
		return
	}
	from := high.front().ID
	for high.len() > 0 {
		normal.insert(high.popFront())
	}
	q.Effects.freed += normal.freed
	normal.freed = 0
	q.selection.lookAgain(q, from)
}

// nextLevel returns the level whose first item is delivered next. At least one item must wait.
func (q *Queue) nextLevel() *level {
	if !q.options.FairPriority || q.favoured < maxFavoured {
		return q.levels.highest()
	}
	normal, high := &q.levels[0], &q.levels[1]
	if normal.len() == 0 || high.len() > 0 && high.front().ID < normal.front().ID {
		return high
	}
	return normal
}

// favour counts a delivery.
func (q *Queue) favour(priority uint8) {
	if q.options.level(priority) == 0 {
		q.favoured = 0
		return
	}
	q.favoured = min(q.favoured+1, maxFavoured)
}
