package openwire

import (
	"errors"
	"hash/maphash"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/openwire/command"
)

var seed = maphash.MakeSeed()

func (k *consumer) nameOf(id *command.MessageID) uint64 {
	return maphash.Comparable(seed, [...]int64{
		int64(maphash.Bytes(seed, id.Producer.Connection)), id.Producer.Session, id.Producer.Value, id.Sequence, k.id.Session, k.id.Value,
	})
}

// numberOf returns the number of the unsettled delivery that an id names.
func (k *consumer) numberOf(id *command.MessageID) (number uint64, ok bool) {
	if number = uint64(id.BrokerSequence); k.Holds(number) {
		return number, true
	}
	s, number := k.conn.Find(k.nameOf(id))
	return number, s == k.Subscription
}

var (
	errNotHeld = errors.New("it acknowledges messages that this connection does not hold any more")
	// The application has only had the ends of an unmatched span for certain.
	errUnmatched = errors.New("messages were acknowledged in another order than they were delivered, so some stay unacknowledged: " +
		"turn jms.messagePrioritySupported off, and give the queue x-max-priority")
)

// A span is the deliveries that an acknowledgement names.
type span struct {
	first, last uint64
	held        bool // the consumer holds the last one
	whole       bool // it also holds the first one
	unmatched   bool // the client has had them in another order, or has not had all
}

// spanOf returns the span of an acknowledgement; an error if more than a prefetch is unmatched, since each attempt would count them again.
func (k *consumer) spanOf(a *command.MessageAck) (s span, err error) {
	if s.last, s.held = k.numberOf(&a.Last); !s.held {
		return span{}, nil
	}
	switch s.whole = true; {
	case a.Type == command.Individual, a.Type == command.Delivered, a.Type == command.Redelivered, a.Count == 1:
		s.first = s.last
		return s, nil
	case a.First.Producer.Type != 0:
		if s.first, s.whole = k.numberOf(&a.First); !s.whole {
			s.first = 0
		}
	}
	if s.unmatched = s.first > s.last; !s.unmatched && s.last-s.first >= uint64(max(a.Count, 1)) {
		n := k.Count(s.first, s.last)
		if s.unmatched = n > int(a.Count); s.unmatched && n > maxPrefetch {
			return s, fatal{errUnmatched}
		}
	}
	return s, nil
}

func (c *connection) acknowledge(cmd command.Command) (err error) {
	var a command.MessageAck
	if err := a.Decode(cmd.Fields, c.version); err != nil {
		return err
	}
	var s span
	k := c.consumer(a.Consumer)
	if k != nil {
		if s, err = k.spanOf(&a); err != nil {
			return err
		}
	}
	switch {
	case a.Transaction.Type != 0 && (a.Type == command.Consumed || a.Type == command.Individual):
		return c.acknowledgeIn(a.Transaction, k, s)
	case !s.held: // a client also acknowledges what it got before a failover
	case a.Type == command.Delivered, a.Type == command.Redelivered:
		k.See(s.last)
	case s.unmatched:
		if k.settle(&a, s.last, s.last); s.whole {
			k.settle(&a, s.first, s.first)
			return errUnmatched
		}
	default:
		k.settle(&a, s.first, s.last)
	}
	return nil
}

func (k *consumer) settle(a *command.MessageAck, first, last uint64) {
	switch a.Type {
	case command.Poison:
		cause := causeOf(a.Cause)
		if k.Reject(first, last, cause, false); strings.Contains(strings.ToLower(cause), "duplicate d") { // "delivery", or "dispatch"
			k.Pull(k.timeout) // the client has dropped what it pulled, and waits on without another pull
		}
	case command.Expired:
		k.Reject(first, last, "java.lang.Throwable: Message Expired", true)
	default:
		k.Settle(first, last, queue.Accept)
	}
}

// acknowledgeIn accepts deliveries with a transaction. If the consumer, which may be nil, does not hold them, another one may have them.
func (c *connection) acknowledgeIn(id command.TransactionID, k *consumer, s span) error {
	in, err := c.transactionOf(id)
	switch {
	case err != nil:
		return err
	case s.whole && s.unmatched:
		in.Fail(errUnmatched)
	case s.whole:
		in.Fail(in.Settle(k.Subscription, s.first, s.last, queue.Accept))
	case k == nil || !k.Browse:
		in.Fail(errNotHeld)
	}
	return nil
}

func causeOf(e command.Exception) string {
	if e.Class == nil {
		return ""
	}
	return text(e.Class) + ": " + text(e.Text)
}
