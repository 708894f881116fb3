package alarm

import (
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
)

// Memory bounds the messages in the queues of a node. The Monitor evicts large backlogs, and the publishers of a full Backlog wait. As a last
// resort all publishers of a virtual host wait: while its messages exceed its share of the budget, or while the transient messages of all virtual
// hosts exceed their own limit and that virtual host has many of them. Consumers continue.
type Memory struct {
	budget    *budget.Budget
	limit     func() int64 // of transient messages
	transient atomic.Int64
	spillable atomic.Int64 // the part of transient that evictions can free
	backlogs  backlogs
	waiting   atomic.Int32 // publishers
	heldBack  atomic.Int32 // updates for which a publisher that does not block still counts as waiting
	low       atomic.Bool  // transient messages exceed their limit, or did lately
	alarm     atomic.Bool  // low, or publishers wait
}

// fewFraction is the part of the limit of transient messages up to which a virtual host does not wait for other hosts' messages.
const fewFraction = 16

// NewMemory takes the limit of transient messages in bytes, which may change.
func NewMemory(b *budget.Budget, limit func() int64) *Memory {
	m := &Memory{budget: b, limit: limit}
	m.backlogs.init()
	return m
}

// Used returns the size of all transient messages.
func (m *Memory) Used() int64 { return m.transient.Load() }

// UpdateAlarm decides, once a second, whether the broker is short of memory.
func (m *Memory) UpdateAlarm() {
	used, limit := m.transient.Load(), m.limit()
	switch {
	case used > limit:
		m.low.Store(true)
	case used < limit-limit/10: // not at once, or the waiting publishers would be notified every second
		m.low.Store(false)
	}
	m.budget.Wake()
	heldBack := m.heldBack.Load() > 0
	if heldBack {
		m.heldBack.Add(-1)
	}
	m.alarm.Store(m.low.Load() || m.waiting.Load() > 0 || heldBack)
}

// Low reports whether publishers wait, or did lately.
func (m *Memory) Low() bool { return m.alarm.Load() }

// A Host is the memory of the messages of one virtual host. Its methods are safe for concurrent use. A nil Host counts nothing.
type Host struct {
	memory             *Memory
	name               string
	transient, backlog *budget.Stock
	evictable          atomic.Int64 // the part of both stocks that evictions can free
	full               atomic.Int32 // backlogs

	open           sync.Once
	writes, states *budget.Account // opened at their first use
}

// NewHost returns the memory of a virtual host without messages.
func (m *Memory) NewHost(name string) *Host {
	return &Host{memory: m, name: name, transient: m.budget.NewStock(budget.Transient, name), backlog: m.budget.NewStock(budget.Backlog, name)}
}

// AddTransient counts bytes of messages that only memory holds, which came or, if n is negative, went.
func (h *Host) AddTransient(n int64) {
	if n != 0 && h != nil {
		h.memory.transient.Add(n)
		h.transient.Add(n)
	}
}

// AddBacklog counts bytes that queues need to find their stored messages.
func (h *Host) AddBacklog(n int64) {
	if n != 0 && h != nil {
		h.backlog.Add(n)
	}
}

// AddStates counts bytes of the kind budget.States.
func (h *Host) AddStates(n int64) {
	if n != 0 && h != nil {
		h.opened().states.Add(n)
	}
}

// CheckStates returns an error if there is no room for n more of them. What names them, as in "the state of a group".
func (h *Host) CheckStates(n int64, what string) error {
	if h == nil {
		return nil
	}
	return h.opened().states.Check(n, what)
}

// TakeStates is CheckStates that also counts the bytes.
func (h *Host) TakeStates(n int64, what string) error {
	if h == nil {
		return nil
	}
	return h.opened().states.Take(n, what)
}

func (h *Host) opened() *Host {
	h.open.Do(func() {
		h.writes, h.states = h.memory.budget.Open(budget.Writes, h.name), h.memory.budget.Open(budget.States, h.name)
	})
	return h
}

// Borrow waits for the memory of messages on their way to the log; see budget.Loan.
func (h *Host) Borrow(n int64, stop, ended <-chan struct{}) budget.Loan {
	return h.opened().writes.Borrow(n, stop, ended)
}

// Close follows the deletion of the virtual host. Its queues may release their messages later.
func (h *Host) Close() {
	h.open.Do(func() {})
	h.writes.Close()
	h.states.Close()
}

// Excess returns by how many bytes the messages exceed the share of their virtual host.
func (h *Host) Excess() int64 { return h.transient.Excess() + h.backlog.Excess() }

// Full reports whether the publishers of the virtual host must wait.
func (h *Host) Full() bool {
	return h.Excess() > 0 || h.hasMany() && h.memory.transient.Load() > h.memory.limit()
}

// HoldsBack is Full for a publisher that asks again each second instead of calling Wait. It raises the alarm meanwhile.
func (h *Host) HoldsBack() bool {
	full := h.Full()
	if full {
		h.memory.heldBack.Store(2)
	}
	return full
}

// Low reports whether they must wait, or had to lately.
func (h *Host) Low() bool { return h.Excess() > 0 || h.hasMany() && h.memory.low.Load() }

func (h *Host) hasMany() bool { return h.transient.Used() > h.memory.limit()/fewFraction }

// Wait returns when the virtual host is not Full, when the broker stops, or when the connection ends.
func (h *Host) Wait(stop, ended <-chan struct{}) {
	h.memory.waiting.Add(1)
	defer h.memory.waiting.Add(-1)
	h.memory.budget.Wait(func() bool { return !h.Full() }, stop, ended)
}
