package budget

import "sync"

// Some things are limited by their number, such as the links of a broker. Any virtual host may use the places up to the limit. A quarter
// as many further places are a reserve for virtual hosts that have few. So no virtual host can take all places, and a broker with one
// virtual host has the whole limit.

// reserveFraction is the size of the reserve, as a part of the limit.
const reserveFraction = 4

// HasPlace reports whether a virtual host that holds some of all taken places may take another.
func HasPlace(limit, taken, held int) bool {
	free := limit + limit/reserveFraction - taken
	return taken < limit || held*modestFraction < free
}

// Places count what virtual hosts hold of something with a limit. The methods are safe for concurrent use, and the zero value is empty.
type Places struct {
	mu    sync.Mutex // guards the rest
	taken int
	held  map[string]int
}

// Take gives a place to a virtual host if HasPlace allows it, and reports whether it has.
func (p *Places) Take(vhost string, limit int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !HasPlace(limit, p.taken, p.held[vhost]) {
		return false
	}
	if p.held == nil {
		p.held = make(map[string]int)
	}
	p.held[vhost]++
	p.taken++
	return true
}

// Release frees a place that a virtual host has taken.
func (p *Places) Release(vhost string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.taken--
	p.held[vhost]--
	if p.held[vhost] == 0 {
		delete(p.held, vhost)
	}
}

// Taken returns how many places all virtual hosts hold.
func (p *Places) Taken() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.taken
}
