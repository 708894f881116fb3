package hub

import "github.com/turnstone-mq/turnstone/broker/internal/platform/capacity"

// A queueList has queues mostly in the order in which they were made, which is that of their memory. Reading 100,000 of
// them in the random order of a map takes several times as long.
type queueList struct {
	all    []*Queue
	places map[*Queue]int // in all
}

// keptQueues is for how many queues there stays room, however few there are.
const keptQueues = 64

// addLocked gives a queue its name in the virtual host; mu is held.
func (v *VirtualHost) addLocked(q *Queue) {
	v.queues[q.Name()] = q
	if isReplyQueue(q.Name()) {
		v.replies++
	}
	if origin := q.ExclusiveTo(); origin != 0 {
		if v.exclusive[origin] == nil {
			v.exclusive[origin] = make(map[*Queue]struct{})
		}
		v.exclusive[origin][q] = struct{}{}
	}
	v.listed.add(q)
	v.objects.Add(queueSize(q))
}

// removeLocked is the reverse of addLocked. It does nothing for a queue that does not have its name.
func (v *VirtualHost) removeLocked(q *Queue) {
	if v.queues[q.Name()] != q {
		return
	}
	delete(v.queues, q.Name())
	if isReplyQueue(q.Name()) {
		v.replies--
	}
	if delete(v.exclusive[q.ExclusiveTo()], q); len(v.exclusive[q.ExclusiveTo()]) == 0 {
		delete(v.exclusive, q.ExclusiveTo())
	}
	v.listed.remove(q)
	v.objects.Add(-queueSize(q))
	v.hub.Stats().Churn.QueuesDeleted.Add(1)
}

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
