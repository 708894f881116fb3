package amqp10

import (
	"strings"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/collector"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
)

// Sessions, handles and deliveries are counted in the account of their connection. A terminus may outlive that, so it has its own.

// Estimates of memory, in bytes.
const (
	sessionBytes     = 4 << 10 // with its publisher and a route
	transactionBytes = 2 << 10 // with its publisher
	handleBytes      = 512     // a link, attached or refused
	terminusBytes    = 1536    // with its consumer
	unsettledBytes   = 200     // a delivery that is remembered until its sender settles it
	partBytes        = 128     // of a composite destination
	// attachFactor is how many times its attach a terminus keeps, and filterFactor how many times its filters once they are compiled.
	attachFactor = 3
	filterFactor = 32
	// keptScratch is the largest buffer that a session keeps for its next delivery.
	keptScratch = 1 << 10
	// minCredit is the credit of a sender whose unsettled deliveries have used up its share.
	minCredit = 16
)

// exhausted returns the error that ends a connection at a limit, such as its memory.
func exhausted(err error) *fault.Error {
	return fault.Connection(frame.ResourceLimitExceeded, "%v", err)
}

// admitTerminus counts a terminus with what it keeps of an attach of a size.
func (c *connection) admitTerminus(t *linkEnd, a *frame.Attach, size int) error {
	n := int64(terminusBytes + attachFactor*size)
	if a.Source != nil && a.Role == frame.Receiver {
		n += int64(filterFactor * len(a.Source.Filter))
	}
	if a.Target != nil && a.Role == frame.Sender && c.Host.Conventions().ActiveMQ {
		n += int64(partBytes * strings.Count(a.Target.Address, ","))
	}
	if t.Account == nil {
		t.Account = c.endpoint.Hub.Budget().Open(budget.Sessions, c.Access.Account())
	}
	if n <= t.Counted {
		return nil
	}
	// It leaves room for the handle of the next link, which can then be refused without closing the connection.
	err := t.Account.Take(n-t.Counted+handleBytes, "a link")
	if err == nil {
		t.Account.Add(-handleBytes)
		t.Counted = n
	}
	return err
}

// unsettledRoom counts the deliveries that a link remembers, and returns for how many more of those wanted there is memory.
func (l *incoming) unsettledRoom(wanted int) int {
	t := l.terminus
	if t == nil {
		return wanted
	}
	t.Account.Add(t.Counted + int64(l.dedup.Len())*unsettledBytes - t.Account.Used())
	if t.Account.Fits(int64(wanted) * unsettledBytes) {
		return wanted
	}
	return min(wanted, max(minCredit-l.dedup.Len(), 0))
}

// appendBody adds the payload of a transfer to the delivery at hand, whose size is not announced.
func (l *incoming) appendBody(payload []byte, last bool) error {
	c, d := l.session.conn, &l.delivery
	size := len(d.body) + len(payload)
	if size > cap(d.body) && !last {
		size = int(min(int64(2*size), c.Config.Limits.MessageBytes))
	}
	if size = max(size, cap(d.body)); size > int(l.bodyBytes) {
		if err := l.reserveBody(int64(size) - int64(l.bodyBytes)); err != nil {
			return err
		}
		l.bodyBytes = uint32(size)
	}
	if size > cap(d.body) {
		d.body = append(collector.Bytes(size), d.body...)
	}
	d.body = append(d.body, payload...)
	return nil
}

// reserveBody waits for n more bytes for the delivery at hand.
func (l *incoming) reserveBody(n int64) error {
	c := l.session.conn
	if c.Account().TryTakePartial(n) {
		return nil
	}
	c.submit() // dispositions and messages before it do not wait, and may free memory
	l.session.touch()
	return c.Reserve(n, "a message")
}

// releaseBody follows when the link no longer has a part of a delivery. The memory is released when the batch that may have it is submitted.
func (l *incoming) releaseBody() {
	l.session.conn.completed += int64(l.bodyBytes)
	l.bodyBytes = 0
}

// size returns the memory that a delivery holds while it waits for the peer's window.
func (w *undelivered) size() int64 { return int64(w.delivery.Message.Size()) + message.Overhead }

// Account returns the account in which deliveries are counted.
func (l *outgoing) Account() *budget.Account { return l.session.conn.Account() }

// keptRanges is for how many ranges of settlements a link keeps room. The charge for the link covers them.
const keptRanges = 8
