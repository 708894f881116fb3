package sim

// Add adds the counts of another run.
func (r Report) Add(o Report) {
	for name, n := range o {
		r[name] += n
	}
}
