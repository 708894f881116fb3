package session

import (
	"slices"
	"time"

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
	borrowers map[*Client]uint64 // with the count of settled messages at which each has settled its copies
	interval  time.Duration
}

// admit returns the members that can borrow from a session, and notes them as borrowers.
func (l *loan) admit(lender *Client) Eligible {
	return func(member *Client, qos uint8) bool {
		if member == lender || qos == 0 || !member.IsConnected() {
			return false
		}
		l.borrowers[member] = 0
		return true
	}
}

// beginLoan follows the making of the copies.
func (c *Client) beginLoan(l *loan) {
	for member := range l.borrowers {
		m := member.Queue().Metrics()
		l.borrowers[member] = m.Settled + uint64(m.Ready+m.Unacked)
	}
	c.awaitLoan(l)
}

func (c *Client) awaitLoan(l *loan) {
	l.interval = min(max(2*l.interval, minLoanInterval), absenceGrace)
	crash.AfterFunc(l.interval, c.sweepStranded)
}

// settleLoan removes the lent messages if every borrower has acknowledged its copies, or has ended and passed them on.
func (c *Client) settleLoan(l *loan) (settled bool, err error) {
	for member, due := range l.borrowers {
		if c.host.session(member.ClientID()) == member && member.Queue().Metrics().Settled < due {
			c.awaitLoan(l)
			return false, nil
		}
	}
	err = c.removeLent(l)
	return err == nil, err
}

// endLoan leaves the lent messages to their borrowers, when the client returns or its session ends. The caller has locked the client id.
func (c *Client) endLoan() {
	if known, ok := c.host.handedOver.LoadAndDelete(c); ok && known.(*progress).loan != nil {
		c.removeLent(known.(*progress).loan) //nolint:errcheck // the messages are then delivered twice
	}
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
