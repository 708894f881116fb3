package journal

// Probe returns when the journal's goroutine has looked for requests, also while it waits for space, or has ended. It writes
// nothing. One goroutine at a time may call it, and none for a Manual journal.
func (j *Journal) Probe() {
	answered := make(chan struct{})
	j.mu.Lock()
	j.probe = answered
	j.mu.Unlock()
	j.filled.Signal()
	select {
	case <-answered:
	case <-j.done:
	}
}

func (j *Journal) answerProbeLocked() {
	if j.probe != nil {
		close(j.probe)
		j.probe = nil
	}
}

// Steps returns a number that grows with each commit, and while a segment is prepared for which the next commit may wait. It takes no lock.
func (j *Journal) Steps() uint64 { return j.counters.commits.Load() + j.pool.steps.Load() }
