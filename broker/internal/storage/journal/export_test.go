package journal

// Oldest returns the sequence number of the first segment.
func (j *Journal) Oldest() uint64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.oldest
}

// Recovered returns the result of Open's search.
func (j *Journal) Recovered() Recovery { return j.recovered }
