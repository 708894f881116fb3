package jms

import (
	"cmp"
	"errors"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/unacked"
)

// A Transaction collects messages and acknowledgements that take effect together.
type Transaction struct {
	client    *Client
	publisher *hub.Publisher // nil before the first message
	holding   bool           // in sender.holding
	settled   []settlement
	counted   int64 // bytes in the account
	failed    error // the commit returns it
}

// A settlement waits for the commit.
type settlement struct {
	of       *Subscription
	from, to uint64
	outcome  queue.Outcome
}

// transactionBytes is the memory of an empty transaction, with its entry in the front end's map.
const transactionBytes = 512

// NewTransaction begins a transaction. The caller must end it, or call Reset.
func (c *Client) NewTransaction() (*Transaction, error) {
	if limit := c.Config.Limits.Channels; len(c.transactions) >= limit {
		return nil, errcode.Errorf(errcode.TooMany, "a connection may have %d open transactions: commit some, or raise limits.channels", limit)
	}
	if err := c.Account().Take(transactionBytes, "a transaction"); err != nil {
		return nil, err
	}
	if c.transactions == nil {
		c.transactions = make(map[*Transaction]struct{})
	}
	t := &Transaction{client: c, counted: transactionBytes}
	c.transactions[t] = struct{}{}
	return t, nil
}

// Fail makes the commit fail with an error, unless it fails already.
func (t *Transaction) Fail(err error) { t.failed = cmp.Or(t.failed, err) }

// publishing returns the publisher for one more message.
func (t *Transaction) publishing() (_ *hub.Publisher, err error) {
	if err := cmp.Or(t.failed, t.client.beginSending()); err != nil {
		return nil, err
	}
	s := t.client.sender
	if t.publisher == nil {
		if t.publisher, s.spare = s.spare, nil; t.publisher == nil {
			if t.publisher, err = s.newPublisher(t.client, nil); err != nil {
				return nil, err
			}
		}
	}
	if !t.holding {
		t.holding, s.holding = true, append(s.holding, t)
	}
	return t.publisher, nil
}

func (t *Transaction) hold() {
	t.holding = false
	t.Fail(t.publisher.Hold())
}

// Settle settles the deliveries of a subscription with the numbers of a range, at the commit.
func (t *Transaction) Settle(s *Subscription, from, to uint64, o queue.Outcome) error {
	s.See(to)
	if s.Browse {
		s.Settle(from, to, o)
		return nil
	}
	if n := len(t.settled); n > 0 {
		if last := &t.settled[n-1]; last.of == s && last.outcome == o && last.from <= from && from <= last.to+1 {
			last.to = max(last.to, to)
			return nil
		}
	}
	if len(t.settled) == cap(t.settled) {
		more := max(len(t.settled), 4)
		if err := t.client.Account().Take(int64(more)*settlementBytes, "a transaction"); err != nil {
			return err
		}
		t.counted += int64(more) * settlementBytes
		t.settled = append(make([]settlement, 0, len(t.settled)+more), t.settled...)
	}
	t.settled = append(t.settled, settlement{s, from, to, o})
	s.pins++
	return nil
}

// ErrDeliveriesLost is in the error of a commit after which the broker cannot tell which deliveries the client still holds. The connection
// must end then.
var ErrDeliveriesLost = errors.New("the deliveries of the transaction may have returned to their queues")

// Commit ends the transaction, and returns when it is durable. After an error nothing of it has happened, unless hub.IsInDoubt.
func (t *Transaction) Commit() error {
	c := t.client
	c.Flush()
	if err := t.failed; err != nil {
		t.Rollback()
		return err
	}
	defer t.end()
	if t.publisher == nil && len(t.settled) == 0 {
		return nil
	}
	publisher, err := t.publishing()
	if err != nil {
		return err
	}
	settlements := t.takeSettlements()
	err = publisher.Commit(settlements)
	if err != nil && len(settlements) > 0 {
		return errors.Join(err, ErrDeliveriesLost)
	}
	return err
}

// takeSettlements takes the deliveries that the transaction settles out of their subscriptions.
func (t *Transaction) takeSettlements() (all []hub.Settlement) {
	type key struct {
		*source
		queue.Outcome
	}
	places := make(map[key]int)
	for _, s := range t.settled {
		for _, taken := range s.of.take(s.from, s.to) {
			k := key{taken.Consumer, s.outcome}
			i, known := places[k]
			if !known {
				i, places[k], all = len(all), len(all), append(all, hub.Settlement{Consumer: k.consumer, Outcome: s.outcome})
			}
			all[i].Ranges = unacked.AppendRange(all[i].Ranges, taken.Range)
		}
	}
	return all
}

// Rollback ends the transaction without an effect. The client still holds the deliveries that it would have settled.
func (t *Transaction) Rollback() {
	if t.client.submit(); t.publisher != nil {
		t.publisher.Rollback()
	}
	t.end()
}

func (t *Transaction) end() {
	c := t.client
	if t.publisher != nil {
		c.submit()
		if c.sender.waits = c.sender.waits[:0]; c.sender.spare == nil {
			c.sender.spare = t.publisher
		} else {
			t.publisher.Close()
			t.counted += publisherBytes
		}
	}
	for _, s := range t.settled {
		s.of.pins--
		s.of.closeIfDone()
	}
	c.Account().Add(-t.counted)
	delete(c.transactions, t)
	*t = Transaction{client: c}
}
