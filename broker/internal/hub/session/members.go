package session

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
)

type member struct {
	session *Client
	options router.Options
}

func (m member) compare(o member) int { return cmp.Compare(m.session.ClientID(), o.session.ClientID()) }

// members holds a Group's members. Publishers read a sorted list without a lock. The first one after any number of changes makes it
// anew, so that a join or a departure costs no copy of the list. It is safe for concurrent use.
type members struct {
	current atomic.Pointer[[]member] // sorted, or nil after a change

	mu      sync.Mutex
	options map[*Client]router.Options // guarded by mu; of all members
	sorted  []member                   // guarded by mu; the last list
	changed map[*Client]bool           // guarded by mu; the members that it lacks, or has with older options
}

// put adds a member, or changes its options.
func (ms *members) put(m member) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if ms.options == nil {
		ms.options = make(map[*Client]router.Options)
	}
	if ms.changed == nil {
		ms.changed = make(map[*Client]bool)
	}
	ms.options[m.session], ms.changed[m.session] = m.options, true
	ms.current.Store(nil)
}

// remove removes a member, and returns how many are left.
func (ms *members) remove(c *Client) (left int) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	delete(ms.options, c)
	delete(ms.changed, c)
	ms.current.Store(nil)
	if len(ms.sorted) > 2*len(ms.options) { // the list must not keep many ended sessions alive
		ms.sortLocked()
	}
	return len(ms.options)
}

// list returns the members in the order of their client ids. The caller must not change them.
func (ms *members) list() []member {
	if list := ms.current.Load(); list != nil {
		return *list
	}
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if ms.current.Load() == nil {
		ms.sortLocked()
	}
	return ms.sorted
}

// sortLocked merges the changes into the list.
func (ms *members) sortLocked() {
	added := make([]member, 0, len(ms.changed))
	for c := range ms.changed {
		added = append(added, member{c, ms.options[c]})
	}
	slices.SortFunc(added, member.compare)
	next := make([]member, 0, len(ms.options))
	for _, m := range ms.sorted {
		if _, stays := ms.options[m.session]; !stays || ms.changed[m.session] {
			continue
		}
		for len(added) > 0 && added[0].compare(m) < 0 {
			next, added = append(next, added[0]), added[1:]
		}
		next = append(next, m)
	}
	next = append(next, added...)
	ms.sorted, ms.changed = next, nil
	ms.current.Store(&next)
}
