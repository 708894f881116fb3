package journal

import (
	"math"
	"slices"
)

// StopReuse keeps the present content of the journal from outliving its segments. It replaces the spare files, and has the segments up
// to a sequence number removed instead of used again when they are released. Zero stands for the newest one, whose number it returns.
func (j *Journal) StopReuse(through uint64) (uint64, error) {
	if err := j.CheckSpace(); err != nil { // the spare files are needed
		return through, err
	}
	p := &j.pool
	p.mu.Lock()
	p.unwanted = math.MaxUint64
	spares := slices.Clone(p.files)
	p.files = nil
	p.mu.Unlock()
	for _, s := range spares {
		p.remove(s)
	}
	if through == 0 {
		through = j.Newest()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.unwanted = through
	return through, nil
}
