package endpoint

import (
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/counters"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// Estimates of the memory that a connection takes without its large buffers, in bytes.
const (
	// ParkedBytes is the size of a connection that has no goroutine while it is idle, and ReaderBytes of one that has.
	ParkedBytes = 2560
	ReaderBytes = 12 << 10
	// WrappedBytes is the size of a connection over TLS or WebSocket, with the goroutine and the buffers that it keeps.
	WrappedBytes = 32 << 10
)

// MaxRouted is for how many pairs of a message and a queue a reader collects messages before it submits them. One read can bring
// thousands of messages, each for thousands of queues.
const MaxRouted = 1 << 14

// errStalled ends a connection whose message does not arrive while others wait for its memory.
var errStalled = errcode.Wrapf(errcode.TooMany, budget.ErrExhausted,
	"a large message makes too little progress while other clients wait for its memory: send each message without a pause")

// Account returns the account in which the connection's memory is counted.
func (c *Conn) Account() *budget.Account { return c.In.account }

// openAccount counts the connection and its buffers for an owner from now on: budget.Unauthenticated first, and its user after the
// login. After an error the connection still has its former account.
func (c *Conn) openAccount(owner string, size int) error {
	var a *budget.Account
	if b := c.endpoint.Hub.Budget(); owner == budget.Unauthenticated {
		a = b.OpenArrival(c.In.conn.RemoteAddr())
	} else {
		a = b.Open(budget.Connections, owner)
	}
	if err := a.Take(int64(size), "a connection"); err != nil {
		a.Close()
		return err
	}
	if a.Add(int64(c.In.counted)); !c.In.canWait() {
		a.Add(WrappedBytes)
	}
	c.Out.SetAccount(a)
	c.In.account.Close()
	c.In.account = a
	return nil
}

// Reserve takes memory for a message that is arriving, which budget.Account.ReleasePartial releases. It waits for room until the
// connection ends, and refuses only what is too large for the budget. The caller first submits its work, which may free memory.
func (c *Conn) Reserve(n int64, what string) error {
	if c.Account().TryTakePartial(n) {
		return nil
	}
	defer c.reading.Store(c.reading.Swap(false)) // the wait is not the peer's silence
	c.Blockage.Set(counters.MemoryLimit)
	defer c.Blockage.Set(counters.NoLimit)
	return c.Account().AwaitPartial(n, what, c.End.Done())
}
