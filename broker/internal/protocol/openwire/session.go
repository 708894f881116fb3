package openwire

import (
	"errors"
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/jms"
	"github.com/turnstone-mq/turnstone/broker/openwire/command"
)

// A session has the consumers of one of the client's sessions, and those producers that have a window. It exists while it has any.
type session struct {
	consumers map[int64]*consumer
	windows   map[int64]struct{}
}

// Estimates of memory, in bytes.
const (
	sessionBytes = 512
	windowBytes  = 32
)

// session returns a session, and makes it if there is none. The caller adds to it, or calls dropIfEmpty.
func (c *connection) session(number int64) (*session, error) {
	if s := c.sessions[number]; s != nil {
		return s, nil
	}
	if limit := c.Config.Limits.Channels; len(c.sessions) >= limit {
		return nil, errcode.Errorf(errcode.TooMany, "a connection may have %d sessions with consumers: close some, or raise limits.channels", limit)
	}
	if err := c.Account().Take(sessionBytes, "a session"); err != nil {
		return nil, err
	}
	if c.sessions == nil {
		c.sessions = make(map[int64]*session)
	}
	s := &session{consumers: make(map[int64]*consumer), windows: make(map[int64]struct{})}
	c.sessions[number] = s
	return s, nil
}

func (c *connection) dropIfEmpty(number int64) {
	if s := c.sessions[number]; s != nil && len(s.consumers)+len(s.windows) == 0 {
		delete(c.sessions, number)
		c.Account().Add(-sessionBytes)
	}
}

func (c *connection) removeSession(number, lastDelivered int64) {
	s := c.sessions[number]
	if s == nil {
		return
	}
	for _, k := range s.consumers {
		k.leave(lastDelivered)
	}
	c.Account().Add(-int64(len(s.windows)) * windowBytes)
	clear(s.windows)
	c.dropIfEmpty(number)
}

// A transaction is one of the client's.
type transaction struct {
	*jms.Transaction
	postponed int // its commands in the backlog
}

// transactionOf returns the transaction with an id, which begins if it has not; nil for the null id.
func (c *connection) transactionOf(id command.TransactionID) (*transaction, error) {
	switch id.Type {
	case 0:
		return nil, nil
	case command.TypeXATransactionID:
		return nil, errXA
	}
	if t := c.transactions[id.Value]; t != nil {
		return t, nil
	}
	t, err := c.beginTransaction(id)
	if err == nil { // its earlier commands went to a connection that is lost
		t.Fail(errors.New("it has not begun on this connection"))
	}
	return t, err
}

func (c *connection) beginTransaction(id command.TransactionID) (*transaction, error) {
	t, err := c.NewTransaction()
	if err != nil {
		return nil, err
	}
	if c.transactions == nil {
		c.transactions = make(map[int64]*transaction)
	}
	c.transactions[id.Value] = &transaction{Transaction: t}
	return c.transactions[id.Value], nil
}

func (c *connection) transact(i *command.TransactionInfo) (err error) {
	if i.Transaction.Type != command.TypeLocalTransactionID {
		return errXA
	}
	t := c.transactions[i.Transaction.Value]
	switch i.Step {
	case command.Begin:
		if t == nil {
			_, err = c.beginTransaction(i.Transaction)
		}
		return err
	case command.Rollback:
		if delete(c.transactions, i.Transaction.Value); t != nil {
			t.Rollback()
		}
		return nil
	case command.Commit:
		if delete(c.transactions, i.Transaction.Value); t == nil {
			return exception{rolledBack, errors.New("the transaction was rolled back: it has not begun on this connection")}
		}
		return c.commit(t)
	}
	return errXA
}

func (c *connection) commit(t *transaction) error {
	err := t.Commit()
	switch {
	case err == nil:
		return nil
	case hub.IsInDoubt(err):
		return fatal{fmt.Errorf("the transaction may or may not be committed: %w", err)}
	}
	failure := exception{rolledBack, fmt.Errorf("the transaction was rolled back: %w", err)}
	if errors.Is(err, jms.ErrDeliveriesLost) { // the client would redeliver them from its buffer
		return fatal{failure}
	}
	return failure
}
