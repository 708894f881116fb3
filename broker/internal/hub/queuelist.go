package hub

import "github.com/turnstone-mq/turnstone/broker/internal/platform/capacity"

// A queueList has queues mostly in the order in which they were made, which is the order of their memory. Reading 100,000 of
// them in the random order of a map takes several times as long.
type queueList struct {
	all    []*Queue
	places map[*Queue]int // in all
}

// keptQueues is for how many queues there stays room, however few there are.
const keptQueues = 64

func (l *queueList) add(q *Queue) {
	if l.places == nil {
		l.places = make(map[*Queue]int)
	}
	l.places[q] = len(l.all)
	l.all = append(l.all, q)
}

// remove removes a queue, if the list has it. The last queue takes its place.
func (l *queueList) remove(q *Queue) {
	i, ok := l.places[q]
	if !ok {
		return
	}
	last := len(l.all) - 1
	l.all[i], l.places[l.all[last]] = l.all[last], i
	l.all[last] = nil
	l.all = capacity.Trim(l.all[:last], keptQueues)
	delete(l.places, q)
}
