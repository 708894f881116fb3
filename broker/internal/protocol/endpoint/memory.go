package endpoint

import (
	"context"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
)

// Estimates of the memory that a connection takes without its large buffers, in bytes.
const (
	// ParkedBytes is the size of a connection that has no goroutine while it is idle, and ReaderBytes of one that has.
	ParkedBytes = 2 << 10
	ReaderBytes = 12 << 10
	// WrappedBytes is the size of a connection over TLS or WebSocket, with the goroutine and the buffers that it keeps.
	WrappedBytes = 32 << 10
)

// MaxRouted is for how many pairs of a message and a queue a reader collects messages before it submits them. One read can bring
// thousands of messages, each for thousands of queues.
const MaxRouted = 1 << 14

// reserveTimeout is how long a reader waits for the memory of a large message.
const reserveTimeout = 30 * time.Second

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

// Reserve takes the memory for a message of which the size is announced. A connection that holds little waits for it, as its publishers
// wait for consumers. One that holds more is refused at once, since other connections may wait for that memory.
func Reserve(a *budget.Account, n int64, what string, end *Ending) error {
	if a.TryTake(n) {
		return nil
	}
	if a.Used() > n+4*bufferSize {
		return a.Take(n, what)
	}
	ctx, cancel := context.WithTimeout(context.Background(), reserveTimeout)
	defer cancel()
	return a.AwaitEither(n, what, ctx.Done(), end.Done())
}
