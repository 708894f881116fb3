package budget

import (
	"context"
	"time"
)

// A Loan is memory that comes back without a client's help, such as the memory of messages on their way to the log. It is never
// refused. So that a borrower makes progress whatever others hold, one loan of the whole budget may exceed its share.
type Loan struct {
	account   *Account
	bytes     int64
	overdrawn bool
	excused   bool // it is small, and exceeds its share
}

// Loans of up to smallLoan bytes do not wait for large ones. Beyond their shares, they may have an excusedFraction of the budget together.
const (
	smallLoan       = 64 << 10
	excusedFraction = 64
)

// endedTimeout is how long a borrower that has ended waits for a loan, while the budget is overdrawn.
const endedTimeout = time.Second

// Borrow returns a loan of n bytes. It waits until they fit or no other loan exceeds its share, or one of the channels is closed. Done
// is closed when the broker stops, and ended when the borrower's connection has ended.
func (a *Account) Borrow(n int64, done, ended <-chan struct{}) Loan {
	a.awaitHalt(n)
	l := Loan{account: a, bytes: n}
	for !a.leavesTransit(n) || !a.TryTake(n) {
		b := a.owner.budget
		l.excused = b.excuse(n)
		if l.excused {
			a.Add(n)
			break
		}
		l.overdrawn = b.lent.CompareAndSwap(0, n)
		if l.overdrawn || !a.awaitLoan(n, done, ended) {
			a.Add(n)
			break
		}
	}
	return l
}

// awaitLoan reports whether a loan may be tried again. The last read of a connection that has ended can bring millions of deliveries, so
// it keeps pace with the disk while the budget is overdrawn. A stalled disk delays each of its loans by endedTimeout only.
func (a *Account) awaitLoan(n int64, done, ended <-chan struct{}) bool {
	b := a.owner.budget
	ready := func() bool { return b.lent.Load() == 0 || a.leavesTransit(n) && a.Fits(n) }
	if b.Wait(ready, done, ended) {
		return true
	}
	if b.Used()+n <= b.limit() {
		return false
	}
	timeout, cancel := context.WithTimeout(context.Background(), endedTimeout)
	defer cancel()
	return b.Wait(ready, done, timeout.Done())
}

// leavesTransit reports whether a loan is small, or fits beside the data in transit.
func (a *Account) leavesTransit(n int64) bool {
	if a == nil || n <= smallLoan || a.owner.budget.InTransit() == 0 {
		return true
	}
	return a.allows(a.Used()+n, a.owner.used.Load()+n, a.owner.budget.spare()-n, usual)
}

// excuse reports whether a loan may exceed its share because it is small, and counts it if so.
func (b *Budget) excuse(n int64) bool {
	if n > smallLoan {
		return false
	}
	if b.excused.Add(n) > b.limit()/excusedFraction {
		b.excused.Add(-n)
		return false
	}
	return true
}

// Repay ends the loan. It must be called once.
func (l Loan) Repay() {
	l.account.Add(-l.bytes)
	if l.excused {
		l.account.owner.budget.excused.Add(-l.bytes)
	}
	if l.overdrawn {
		b := l.account.owner.budget
		b.lent.Store(0)
		b.Wake()
	}
}
