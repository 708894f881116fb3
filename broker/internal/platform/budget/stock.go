package budget

import (
	"sync"
	"sync/atomic"
)

// slack is by how many bytes a stock may differ from its account. It keeps a queue that is drained as fast as it is filled
// away from the shared counters, and lets every virtual host pass some messages.
const slack = 16 << 10

// A Stock counts messages that are in their queues before they can be counted, and charges an account for as many of them as fit.
// The rest is its excess, for which its publishers wait.
//
// The excess is not charged because it may be far more than the memory in use: a message that goes to a thousand queues counts
// in each of them. It would then use up the shares of all other owners.
//
// A Stock is safe for concurrent use, and needs no closing: it has an account only while it counts something.
type Stock struct {
	budget *Budget
	kind   Kind
	owner  string
	used   atomic.Int64

	mu      sync.Mutex              // held while the account is changed
	account atomic.Pointer[Account] // nil while the stock is small
}

// NewStock returns an empty stock of a virtual host.
func (b *Budget) NewStock(kind Kind, host string) *Stock {
	return &Stock{budget: b, kind: kind, owner: host}
}

// Add counts bytes that came or, if n is negative, went.
func (s *Stock) Add(n int64) {
	used, a := s.used.Add(n), s.account.Load()
	if gap := used - a.Used(); gap > slack || gap < -slack || used == 0 && a != nil {
		s.charge()
	}
	if n < 0 {
		s.budget.released(-n)
	}
}

// charge brings the account up to date, if the shares allow it.
func (s *Stock) charge() {
	s.mu.Lock()
	defer s.mu.Unlock()
	used, a := s.used.Load(), s.account.Load()
	if used <= slack {
		s.account.Store(nil)
		a.Close()
		return
	}
	if a == nil {
		a = s.budget.Open(s.kind, s.owner)
		s.account.Store(a)
	}
	gap := used - a.Used()
	if a.TryTake(gap) || !a.Fits(slack) {
		return
	}
	for part := gap / 2; part >= slack; part /= 2 { // a start loads a whole queue at once
		a.TryTake(part)
	}
}

// Used returns how many bytes the stock counts.
func (s *Stock) Used() int64 { return s.used.Load() }

// Excess returns how many of them do not fit into the share of its owner.
func (s *Stock) Excess() int64 {
	a := s.account.Load()
	if gap := s.used.Load() - a.Used(); gap > slack && !a.Fits(gap) {
		return gap
	}
	return 0
}
