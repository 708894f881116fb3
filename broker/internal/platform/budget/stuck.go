package budget

// stuckFraction is the part of the budget from which the unsent data of clients that do not read counts as a cause of waits.
const stuckFraction = 8

// HasWaiters reports whether any message or delivery waits for memory.
func (b *Budget) HasWaiters() bool { return b.waiters.count.Load() > 0 }

// AddStuck declares that n more bytes in the accounts of connections are data that their clients do not read.
func (b *Budget) AddStuck(n int64) { b.stuck.Add(n) }

// HasMuchStuck reports whether such data is a cause of waits.
func (b *Budget) HasMuchStuck() bool { return b.stuck.Load() >= b.limit()/stuckFraction }
