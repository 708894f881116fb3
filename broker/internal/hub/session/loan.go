package session

import (
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A clean member of a standalone node has its messages only in memory, where a crash would lose what was on disk. So it gets copies of one
// page of an absent member's messages, and the absent member keeps the page until the copies are acknowledged. A restart can repeat that
// page, so messages of QoS 2 are not lent.

// A loan is examined at intervals that double from minLoanInterval to absenceGrace.
const minLoanInterval = 10 * time.Millisecond

// A loan is a page of messages of which clean members have copies.
type loan struct {
	first     uint64 // where the page begins
	ids       []uint64
	borrowers map[*Client]uint64 // with the next ID of each one's queue: before the copies are made, and then after that
	interval  time.Duration
	timer     *time.Timer // of the next examination
}

// A loanState tells the lender what to do with the originals.
type loanState uint8

const (
	loanOpen   loanState = iota // it waits
	loanRepaid                  // it removes them: the copies are acknowledged, or on disk
	loanVoid                    // it lends them again: a borrower has ended, and its copies may be only in memory or nowhere
)

// A debt is the state of a member as a borrower. It only rises.
type debt uint8

const (
	noDebt     debt = iota
	debtOpen        // it may have copies
	debtRepaid      // it has ended, and has left no copy outside the disk
)

func (c *Client) owes() debt {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.debt
}

func (c *Client) raiseDebt(to debt) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.debt = max(c.debt, to)
}

// admit is Eligible for the members that can borrow, and notes them.
func (l *loan) admit(member *Client, qos uint8) bool {
	if qos == 0 || member.IsPersistent() || !member.IsConnected() {
		return false
	}
	if _, noted := l.borrowers[member]; !noted {
		member.raiseDebt(debtOpen)
		_, l.borrowers[member], _ = member.Span()
	}
	return true
}

// beginLoan follows the making of the copies. Members that have got no message meanwhile are no borrowers.
func (c *Client) beginLoan(l *loan) {
	for member, before := range l.borrowers {
		_, next, exists := member.Span()
		l.borrowers[member] = next
		if exists && next == before {
			delete(l.borrowers, member)
		}
	}
	l.interval = minLoanInterval
	l.timer = crash.AfterFunc(l.interval, c.sweepStranded)
}

func (l *loan) state() loanState {
	state := loanRepaid
	for member, next := range l.borrowers {
		oldest, _, exists := member.Span()
		if exists && oldest < next {
			return loanOpen
		}
		if !exists && member.owes() != debtRepaid {
			state = loanVoid
		}
	}
	return state
}

// settleLoan ends a loan unless it is open, and reports whether it has.
func (c *Client) settleLoan(p *progress) (settled bool, err error) {
	switch l := p.loan; l.state() {
	case loanOpen:
		l.interval = min(2*l.interval, absenceGrace)
		l.timer.Reset(l.interval)
		return false, nil
	case loanRepaid:
		err = c.removeLent(l)
	case loanVoid:
		p.next = l.first
	}
	return err == nil, err
}

// endLoan ends the hand-over when the client returns or its session ends. The session keeps the messages of a loan that is not repaid, so
// they may be delivered twice. The caller has locked the client id.
func (c *Client) endLoan() {
	known, ok := c.host.handedOver.LoadAndDelete(c)
	if !ok {
		return
	}
	if l := known.(*progress).loan; l != nil && l.state() == loanRepaid {
		c.removeLent(l) //nolint:errcheck // the messages are then delivered twice
	}
}

// repay gives the shared messages of an ending borrower to members that have them on disk, and returns the other messages.
func (c *Client) repay(shares []string, left []queue.Delivery) []queue.Delivery {
	return c.host.o.Forward(left, c.inherits, func(m *message.Message) *client.Queue { return c.host.groupFor(shares, m) })
}

func (c *Client) removeLent(l *loan) error {
	page, _, _ := c.ListShared(l.first) // some may have expired
	var ids []uint64
	for _, d := range page {
		if slices.Contains(l.ids, d.ID) {
			ids = append(ids, d.ID)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	return c.host.o.SettleHandedOver(c.Queue(), ids)
}
