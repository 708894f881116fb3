package shard

// A queue counts its memory in that of its virtual host after each step.

// backlogUnit is the unit of Queue.backlog, in bytes.
const backlogUnit = 64

// countMemory brings the counts of the queue up to date; its owner calls it.
func (q *Queue) countMemory() {
	if q.closed { // drop has released its counts
		return
	}
	transient, backlog := q.state.MemoryBytes(), q.state.IndexBytes()
	if pending := q.dead.Pending(); pending != nil {
		transient += pending.MemoryBytes()
		backlog += pending.IndexBytes()
	}
	if q.shard == nil { // the size of a transient message includes its place
		backlog = 0
	}
	q.setMemory(transient, uint32(backlog/backlogUnit))
}

func (q *Queue) setMemory(transient int64, backlog uint32) {
	q.host.memory.AddTransient(transient - q.held)
	q.host.memory.AddBacklog((int64(backlog) - int64(q.backlog)) * backlogUnit)
	q.held, q.backlog = transient, backlog
}

// manyUnsettled is how many deliveries the consumers of a queue may hold however short memory is. It is more than clients
// acknowledge at a time.
const manyUnsettled = 4096

// holdsTooMany reports whether consumers must settle deliveries before they get more. A stored message takes far more memory with a
// consumer than in the backlog.
func (q *Queue) holdsTooMany() bool {
	return q.shard != nil && q.state.Unacked() >= manyUnsettled && q.host.memory.Excess() > 0
}
