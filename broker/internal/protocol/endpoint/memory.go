package endpoint

import (
	"context"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint/outbox"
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

// OpenAccount returns the account of a connection, in which its buffers are counted from now on. A connection has one of
// budget.Unauthenticated first, and one of its user after the login. Size is ParkedBytes or ReaderBytes, plus what the connection
// keeps of its handshake. After an error the connection still has its former account.
func OpenAccount(b *budget.Budget, owner string, size int, in *Buffer, out *outbox.Outbox) (*budget.Account, error) {
	var a *budget.Account
	if owner == budget.Unauthenticated {
		a = b.OpenArrival(in.conn.RemoteAddr())
	} else {
		a = b.Open(budget.Connections, owner)
	}
	if err := a.Take(int64(size), "a connection"); err != nil {
		a.Close()
		return nil, err
	}
	if a.Add(int64(in.counted)); !in.CanWait() {
		a.Add(WrappedBytes)
	}
	out.SetAccount(a)
	in.account.Close()
	in.account = a
	return a, nil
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
