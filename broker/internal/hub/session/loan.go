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
	published map[*Client]uint64 // how many messages each admitted member has had before the loan
	borrowers map[*Client]uint64 // with the count of settled messages at which each has settled its copies
	interval  time.Duration
	timer     *time.Timer // of the next examination
}

// admit returns the members that can borrow from a session, and notes them.
func (l *loan) admit(lender *Client) Eligible {
	l.published = make(map[*Client]uint64)
	return func(member *Client, qos uint8) bool {
		if member == lender || qos == 0 || !member.IsConnected() {
			return false
		}
		if _, noted := l.published[member]; !noted {
			l.published[member] = member.Queue().Metrics().Published
			member.borrows.Store(true)
		}
		return true
	}
}

// beginLoan follows the making of the copies. The borrowers are the members that have got messages meanwhile.
func (c *Client) beginLoan(l *loan) {
	l.borrowers = make(map[*Client]uint64)
	for member, before := range l.published {
		if m := member.Queue().Metrics(); m.Published != before {
			l.borrowers[member] = m.Settled + uint64(m.Ready+m.Unacked)
		}
	}
	l.interval = minLoanInterval
	l.timer = crash.AfterFunc(l.interval, c.sweepStranded)
}

// isRepaid reports whether every borrower has acknowledged its copies, or has ended and passed them on; see heirs.
func (l *loan) isRepaid() bool {
	for member, due := range l.borrowers {
		m := member.Queue().Metrics()
		if member.host.session(member.ClientID()) == member && m.Settled < due && m.Ready+m.Unacked > 0 {
			return false
		}
	}
	return true
}

// heirs returns the members that get the messages of an ending session in preference to others; nil for no preference. The copies of a borrower
// must return to the disk, since its lender removes the originals.
func (c *Client) heirs() Eligible {
	if c.borrows.Load() {
		return c.inherits
	}
	return nil
}

// settleLoan removes the lent messages if the loan is repaid.
func (c *Client) settleLoan(l *loan) (settled bool, err error) {
	if !l.isRepaid() {
		l.interval = min(2*l.interval, absenceGrace)
		l.timer.Reset(l.interval)
		return false, nil
	}
	err = c.removeLent(l)
	return err == nil, err
}

// endLoan ends the hand-over when the client returns or its session ends. The session keeps the messages of a loan that is not repaid, so
// they may be delivered twice. The caller has locked the client id.
func (c *Client) endLoan() {
	known, ok := c.host.handedOver.LoadAndDelete(c)
	if !ok {
		return
	}
	if l := known.(*progress).loan; l != nil && l.isRepaid() {
		c.removeLent(l) //nolint:errcheck // the messages are then delivered twice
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
