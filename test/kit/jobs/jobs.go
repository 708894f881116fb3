// Package jobs has clients that use work queues through Microsoft's SDK for Service Bus, and a ledger of what the broker has confirmed
// to them. They lock, defer, schedule, retry and repeat messages, and compete for sessions. The soak test and the cluster test run the
// clients. They decide which errors are faults, and how long a request may wait.
package jobs

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"strings"
	"sync/atomic"
	"time"

	sb "github.com/Azure/azure-sdk-for-go/sdk/messaging/azservicebus"

	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/test/kit/churn/request"
)

// The queues. Each has a sub-queue.
const (
	lockQueue    = "jobs-locks"
	sessionQueue = "jobs-sessions"
)

var (
	queues   = []string{lockQueue, sessionQueue}
	sessions = []string{"first", "second"}
)

const (
	lockDuration                 = time.Second
	minRetryDelay, maxRetryDelay = 300 * time.Millisecond, 500 * time.Millisecond
	deliveryLimit                = 2
	// duplicateWindow is far longer than a client remembers a message, also by a clock that is ten minutes off.
	duplicateWindow = time.Hour
)

// Declare declares the queues.
func Declare(ctx context.Context, c *admin.Client) error {
	for name, arguments := range map[string]object.Arguments{lockQueue: {object.Scheduling: true}, sessionQueue: {object.ExclusiveGroups: true}} {
		maps.Copy(arguments, object.Arguments{
			object.LockDuration:     lockDuration.Milliseconds(),
			object.DelayedRetryType: object.RetryFailed,
			object.DelayedRetryMin:  minRetryDelay.Milliseconds(),
			object.DelayedRetryMax:  maxRetryDelay.Milliseconds(),
			object.DuplicateWindow:  duplicateWindow.Milliseconds(),
			object.DeadLetterQueue:  true,
			"x-delivery-limit":      int64(deliveryLimit),
		})
		if _, err := c.DeclareQueue(ctx, "/", name, object.QueueSpec{Durable: true, Arguments: arguments}); err != nil {
			return fmt.Errorf("declare %s: %w", name, err)
		}
	}
	return nil
}

// A Broker is the way to one broker process.
type Broker struct {
	Dial  func() (net.Conn, error) // connects to an sb listener that accepts the emulator's key
	Track request.Tracker
}

// connectionString is the emulator's. Its host is only a name in tokens: the socket comes from Broker.Dial.
const connectionString = "Endpoint=sb://localhost;SharedAccessKeyName=RootManageSharedAccessKey;SharedAccessKey=SAS_KEY_VALUE;UseDevelopmentEmulator=true;"

// A connection is a client of the SDK that has one socket, and ends with it.
type connection struct {
	*sb.Client
	ctx    context.Context // ends with the socket, and so ends all calls
	socket net.Conn
	track  request.Tracker
	opened time.Time
}

func connect(ctx context.Context, b Broker) (*connection, error) {
	opened := time.Now()
	raw, err := b.Dial()
	if err != nil {
		return nil, err
	}
	ctx, end := context.WithCancelCause(ctx)
	c := &connection{ctx: ctx, socket: socket{raw, end}, track: b.Track, opened: opened}
	var used atomic.Bool
	c.Client, err = sb.NewClientFromConnectionString(connectionString, &sb.ClientOptions{
		RetryOptions: sb.RetryOptions{MaxRetries: -1},
		NewWebSocketConn: func(context.Context, sb.NewWebSocketConnArgs) (net.Conn, error) {
			if used.Swap(true) {
				return nil, errors.New("the SDK has given up its connection")
			}
			return c.socket, nil
		},
	})
	if err != nil {
		return nil, errors.Join(err, c.socket.Close())
	}
	return c, nil
}

// close closes the connection: in order, or at once if its work has failed.
func (c *connection) close(failure error) {
	defer c.track("close of Service Bus")()
	defer c.socket.Close() //nolint:errcheck // the SDK may have closed it
	if failure != nil {
		c.socket.Close() //nolint:errcheck // the broker may have closed it
	}
	c.Close(c.ctx) //nolint:errcheck // the broker may be gone
}

// call makes a request.
func (c *connection) call(name string, do func(context.Context) error) error {
	defer c.track(name)()
	err := do(c.ctx)
	if err != nil && c.ctx.Err() != nil {
		err = context.Cause(c.ctx)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

// ask is call for a request with a result.
func ask[T any](c *connection, name string, do func(context.Context) (T, error)) (result T, err error) {
	err = c.call(name, func(ctx context.Context) (err error) {
		result, err = do(ctx)
		return err
	})
	return result, err
}

// A socket reports its end, which the SDK would hide behind empty results and pauses.
type socket struct {
	net.Conn
	onEnd func(error)
}

func (s socket) Read(p []byte) (int, error) {
	n, err := s.Conn.Read(p)
	if err != nil {
		s.onEnd(err)
	}
	return n, err
}

func (s socket) Close() error {
	defer s.onEnd(net.ErrClosed)
	return s.Conn.Close()
}

// refusals are the errors that competing clients, changes of leaders and full disks cause on a healthy node, by parts of their texts: the
// SDK's errors do not unwrap. A refused request may have taken effect.
var refusals = []struct{ text, count string }{
	{"(" + string(sb.CodeLockLost) + ")", "lost locks"},
	{"com.microsoft:session-lock-lost", "lost locks"},
	{"com.microsoft:session-cannot-be-locked", "sessions that were taken"},
	{"Failed to lock one or more", "deferred messages that were taken"},
	{"com.microsoft:server-busy", "busy answers"},
	{"status code 503", "busy answers"},
	{errUnconfirmed.Error(), "unconfirmed settlements"},
}

// refusal returns the name under which an error is counted, or "" if it is no refusal.
func refusal(err error) string {
	for _, r := range refusals {
		if err != nil && strings.Contains(err.Error(), r.text) {
			return r.count
		}
	}
	return ""
}

// A receiver is a receiver of the SDK, with or without a session.
type receiver interface {
	PeekMessages(context.Context, int, *sb.PeekMessagesOptions) ([]*sb.ReceivedMessage, error)
	ReceiveMessages(context.Context, int, *sb.ReceiveMessagesOptions) ([]*sb.ReceivedMessage, error)
	CompleteMessage(context.Context, *sb.ReceivedMessage, *sb.CompleteMessageOptions) error
	AbandonMessage(context.Context, *sb.ReceivedMessage, *sb.AbandonMessageOptions) error
	DeferMessage(context.Context, *sb.ReceivedMessage, *sb.DeferMessageOptions) error
	DeadLetterMessage(context.Context, *sb.ReceivedMessage, *sb.DeadLetterOptions) error
}

// A source is a receiver with the name of its queue or sub-queue.
type source struct {
	receiver
	name string
}

func (s source) isSubQueue() bool { return strings.HasSuffix(s.name, object.DeadLetterSuffix) }

// subQueues returns the sources of dead letters. The first request of a source attaches its links.
func (c *connection) subQueues() (all []source, err error) {
	for _, queue := range queues {
		r, err := c.NewReceiverForQueue(queue, &sb.ReceiverOptions{SubQueue: sb.SubQueueDeadLetter})
		if err != nil {
			return nil, err
		}
		all = append(all, source{r, queue + object.DeadLetterSuffix})
	}
	return all, nil
}

func (c *connection) peek(s source, from int64, count int) ([]*sb.ReceivedMessage, error) {
	return ask(c, "peek into "+s.name, func(ctx context.Context) ([]*sb.ReceivedMessage, error) {
		return s.PeekMessages(ctx, count, &sb.PeekMessagesOptions{FromSequenceNumber: &from})
	})
}
