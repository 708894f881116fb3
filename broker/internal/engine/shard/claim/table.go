package claim

import (
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
)

// A Table has the claims in the log of one shard. The shard's goroutine changes it, and any may read it. The zero value is empty.
type Table struct {
	mu      sync.Mutex
	holders map[record.ClaimName]record.Holder // guarded by mu
	watches map[record.ClaimName]chan struct{} // guarded by mu; only of held names; closed when the holder changes, or goes away
}

// Holder returns the holder of a claim.
func (t *Table) Holder(name record.ClaimName) record.Holder {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.holders[name]
}

// watch returns a channel that is closed when a holder no longer has a claim, or goes away.
func (t *Table) watch(name record.ClaimName, h record.Holder) <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.holders[name] != h {
		changed := make(chan struct{})
		close(changed)
		return changed
	}
	if t.watches == nil {
		t.watches = make(map[record.ClaimName]chan struct{})
	}
	if t.watches[name] == nil {
		t.watches[name] = make(chan struct{})
	}
	return t.watches[name]
}

// Claim applies a record whose tenure has not ended, and reports whether it took effect.
func (t *Table) Claim(rec *record.Claim) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, held := t.holders[rec.ClaimName]; held {
		return false
	}
	if t.holders == nil {
		t.holders = make(map[record.ClaimName]record.Holder)
	}
	t.holders[rec.ClaimName] = rec.Holder
	return true
}

// Release applies a record, and reports whether it took effect.
func (t *Table) Release(rec *record.Release) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	h, held := t.holders[rec.ClaimName]
	if held = held && h == rec.Holder; held {
		t.freeLocked(rec.ClaimName)
	}
	return held
}

func (t *Table) freeLocked(name record.ClaimName) {
	delete(t.holders, name)
	t.wakeLocked(name)
}

func (t *Table) wakeLocked(name record.ClaimName) {
	if changed := t.watches[name]; changed != nil {
		delete(t.watches, name)
		close(changed)
	}
}

// Fence frees the claims under a lease, or under an older one of its member, and returns them.
func (t *Table) Fence(f sequence.Fence) []record.Claim {
	return t.free(func(c record.Claim) bool { return c.Member == f.Member && c.Lease <= f.Lease })
}

// Suspend frees the claims of a member that serve no client, and returns them. The callers that wait for its other claims look again.
func (t *Table) Suspend(member uint64) []record.Claim {
	freed := t.free(func(c record.Claim) bool { return c.Member == member && !c.Serves })
	t.mu.Lock()
	defer t.mu.Unlock()
	for name := range t.watches {
		if t.holders[name].Member == member {
			t.wakeLocked(name)
		}
	}
	return freed
}

func (t *Table) free(which func(record.Claim) bool) (freed []record.Claim) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for name, h := range t.holders {
		if c := (record.Claim{ClaimName: name, Holder: h}); which(c) {
			t.freeLocked(name)
			freed = append(freed, c)
		}
	}
	return freed
}

// Restore makes some claims the only ones. Those that the table has already stay all the while.
func (t *Table) Restore(all []record.Claim) {
	stays := make(map[record.Claim]bool, len(all))
	for _, c := range all {
		stays[c] = true
	}
	t.free(func(c record.Claim) bool { return !stays[c] })
	for i := range all {
		t.Claim(&all[i])
	}
}

// All returns the claims in any order.
func (t *Table) All() (all []record.Claim) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for name, h := range t.holders {
		all = append(all, record.Claim{ClaimName: name, Holder: h})
	}
	return all
}
