package stomp

import (
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/protocol/jms"
	"github.com/turnstone-mq/turnstone/broker/stomp/frame"
)

// A transaction is one of the client's.
type transaction struct {
	*jms.Transaction
	widened map[*subscription]int // by how many deliveries that it acknowledges
}

func (t *transaction) transaction() *jms.Transaction {
	if t == nil {
		return nil
	}
	return t.Transaction
}

// widen lets as many further deliveries follow as the transaction acknowledges: ActiveMQ does not wait for the commit.
func (t *transaction) widen(s *subscription, first, last uint64) {
	n := s.CountUnseen(first, last)
	if t.widened == nil {
		t.widened = make(map[*subscription]int)
	}
	t.widened[s] += n
	s.wider += n
	s.Widen(s.wider)
}

// transactionOf returns the transaction that a frame names; nil if it names none.
func (c *connection) transactionOf(f *frame.Frame) (*transaction, error) {
	id, named := f.Lookup("transaction")
	t := c.transactions[string(id)]
	if named && t == nil {
		return nil, harmless{fmt.Errorf("there is no transaction %.80q", id)}
	}
	return t, nil
}

func (c *connection) begin(f *frame.Frame) error {
	id, err := required(f, "transaction")
	switch {
	case err != nil:
		return err
	case len(id) > maxID:
		return fmt.Errorf("the id of a transaction may have %d bytes", maxID)
	case c.transactions[string(id)] != nil:
		return fmt.Errorf("transaction %.80q has begun already", id)
	}
	t, err := c.NewTransaction()
	if err != nil {
		return err
	}
	if c.transactions == nil {
		c.transactions = make(map[string]*transaction)
	}
	c.transactions[string(id)] = &transaction{Transaction: t}
	c.Account().Add(int64(len(id)))
	return nil
}

func (c *connection) endTransaction(f *frame.Frame) error {
	id, err := required(f, "transaction")
	if err != nil {
		return err
	}
	t, err := c.transactionOf(f)
	if err != nil {
		return err
	}
	delete(c.transactions, string(id))
	c.Account().Add(-int64(len(id)))
	for s, n := range t.widened {
		s.wider -= n
		s.Widen(s.wider)
	}
	if string(f.Command) == "ABORT" {
		t.Rollback()
		return nil
	}
	return t.Commit()
}
