package budget

// A Loan is memory that comes back without a client's help, such as the memory of messages on their way to the log. It is never
// refused. So that a borrower makes progress whatever others hold, one loan of the whole budget may exceed its share.
type Loan struct {
	account   *Account
	bytes     int64
	overdrawn bool
}

// Borrow returns a loan of n bytes. It waits until they fit or no other loan exceeds its share, or one of the channels is closed.
func (a *Account) Borrow(n int64, done, stop <-chan struct{}) Loan {
	l := Loan{account: a, bytes: n}
	for !a.TryTake(n) {
		b := a.owner.budget
		l.overdrawn = b.lent.CompareAndSwap(false, true)
		if l.overdrawn || !b.Wait(func() bool { return !b.lent.Load() || a.Fits(n) }, done, stop) {
			a.Add(n)
			break
		}
	}
	return l
}

// Repay ends the loan. It must be called once.
func (l Loan) Repay() {
	l.account.Add(-l.bytes)
	if l.overdrawn {
		b := l.account.owner.budget
		b.lent.Store(false)
		b.Wake()
	}
}
