package openwire

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/jms"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/broker/openwire/command"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// state is where a connection is between its first byte and its last.
type state uint8

const (
	awaitFormat state = iota
	awaitLogin        // also after the client has removed its connection: it may log in again
	open
	refused // the login has failed, and the client should close the socket
	closed
)

// A connection is one client's connection, and its endpoint.Handler.
type connection struct {
	jms.Client
	endpoint *Endpoint

	// Set by the handshake; immutable once live.
	version       command.Version
	inactivity    int64 // milliseconds; zero is for ever
	properties    object.Arguments
	greeted       time.Time
	faultTolerant bool

	// Owned by the reader.
	state        state
	id           string // of the connection, as its client calls it
	sessions     map[int64]*session
	transactions map[int64]*transaction
	lastTarget   target
	backlog      backlog

	advisories advisories
	dispatcher dispatcher
}

// A workspace has what the reader needs for the commands of one read.
type workspace struct {
	inflater   inflater
	answer     []byte // scratch
	wire       command.Message
	message    message.Message
	scan       frame.Message
	attributes mapping.AttributesAMQP10
}

var workspaces = sync.Pool{New: func() any { return new(workspace) }}

func (w *workspace) release() {
	*w = workspace{answer: w.answer[:0], inflater: w.inflater}
	workspaces.Put(w)
}

// maxHeadBytes bounds what a command has beside the content of a message.
const maxHeadBytes = 1 << 20

func (c *connection) maxCommand() int {
	if c.Access == nil {
		return c.Config.Limits.PreAuthPacketBytes
	}
	return int(c.maxFrame())
}

// maxFrame is the size of the largest command after the login, in both directions. Modified UTF-8 can double a text.
func (c *connection) maxFrame() int64 { return 2*c.Config.Limits.MessageBytes + maxHeadBytes }

// HandleInput implements endpoint.Handler.
func (c *connection) HandleInput() error {
	c.Heard()
	w := workspaces.Get().(*workspace)
	defer w.release()
	c.resume(w)
	for c.state < refused && !c.End.Begun() {
		cmd, n, err := command.Read(c.In.Unread(), c.maxCommand())
		if err != nil {
			c.fail(c.explain(err))
		}
		if n == 0 || err != nil {
			break
		}
		c.In.Take(n)
		if !c.postpone(w, cmd) {
			c.execute(w, cmd)
		}
	}
	switch c.state {
	case closed:
		return io.EOF
	case refused:
		c.In.Take(len(c.In.Unread()))
	}
	c.Flush()
	return nil
}

// explain adds what the client may have done wrong to the error of a command that cannot be read.
func (c *connection) explain(err error) error {
	switch other := endpoint.Foreign(c.In.Unread()); {
	case c.state != awaitFormat && errors.Is(err, command.ErrTooLarge):
		return fmt.Errorf("%w: see limits.messageBytes", err)
	case c.state != awaitFormat:
		return err
	case other != "":
		return fmt.Errorf("client speaks %s, and this listener OpenWire", other)
	case len(c.In.Unread()) >= len(artemis) && string(c.In.Unread()[:len(artemis)]) == artemis:
		return errors.New("client speaks the Core protocol of Artemis, which is not served: use Qpid JMS or ActiveMQ's OpenWire client")
	}
	return fmt.Errorf("client does not begin with OpenWire's WireFormatInfo: %w", err)
}

// artemis begins a connection of Artemis' own protocol.
const artemis = "ARTEMIS"

// execute handles a command, and answers it.
func (c *connection) execute(w *workspace, cmd command.Command) {
	var err error
	switch {
	case c.state != open:
		err = c.handleHandshake(cmd)
	case cmd.Type.IsMessage():
		if err = c.send(w, cmd); err == nil {
			return // the response waits for the queues
		}
	case cmd.Type == command.TypeMessageAck:
		err = c.acknowledge(cmd)
	default:
		c.Flush()
		err = c.handleRequest(cmd)
		defer c.In.Yield()
	}
	if err != nil {
		c.handleError(cmd, err)
	} else if cmd.ResponseRequired && cmd.Type != command.TypeKeepAliveInfo {
		w.answer = (&command.Response{Command: cmd.ID}).Append(w.answer[:0], c.version)
		c.Answer(w.answer)
	}
}

// handleRequest handles the commands that are not batched.
func (c *connection) handleRequest(cmd command.Command) error {
	switch cmd.Type {
	case command.TypeSessionInfo, command.TypeFlushCommand, command.TypeControlCommand, command.TypeConnectionControl:
		return nil // a session is only a part of its consumers' and producers' ids
	case command.TypeKeepAliveInfo, command.TypeShutdownInfo:
		return c.handleHandshake(cmd)
	case command.TypeProducerInfo:
		return handle(c, cmd, c.addProducer)
	case command.TypeConsumerInfo:
		return handle(c, cmd, c.addConsumer)
	case command.TypeConsumerControl:
		return handle(c, cmd, c.controlConsumer)
	case command.TypeMessagePull:
		return handle(c, cmd, c.pull)
	case command.TypeTransactionInfo:
		return handle(c, cmd, c.transact)
	case command.TypeDestinationInfo:
		return handle(c, cmd, c.changeDestination)
	case command.TypeRemoveSubscriptionInfo:
		return handle(c, cmd, func(i *command.RemoveSubscriptionInfo) error { return c.Unsubscribe(text(i.Subscription)) })
	case command.TypeRemoveInfo:
		return handle(c, cmd, c.remove)
	case command.TypeConnectionInfo:
		return exception{illegalState, errors.New("a socket carries one connection")}
	case command.TypeBrokerInfo:
		return fatal{errors.New("networks of brokers are not supported: use a link, or a cluster")}
	}
	return fatal{fmt.Errorf("a client cannot send a command of type %d", cmd.Type)}
}

// handle decodes a command, and passes it to a function.
func handle[T any, P interface {
	*T
	Decode([]byte, command.Version) error
}](c *connection, cmd command.Command, fn func(P) error) error {
	fields := P(new(T))
	if err := fields.Decode(cmd.Fields, c.version); err != nil {
		return err
	}
	return fn(fields)
}

func text(b []byte) string { return string(command.UTF8(b)) }

// handleError answers a command with an exception, or ends the connection.
func (c *connection) handleError(cmd command.Command, err error) {
	c.CountError(err)
	switch {
	case c.mustReconnect(err):
		syncs.Sleep(time.Until(c.greeted.Add(shortestLife)), c.End.Done())
		c.Stop(err)
	case errors.As(err, new(fatal)) || errors.Is(err, command.ErrMalformed):
		if cmd.ResponseRequired {
			c.Answer(c.appendException(nil, cmd.ID, true, err))
		}
		c.fail(err)
	default:
		c.Answer(c.appendException(nil, cmd.ID, cmd.ResponseRequired, err))
		if c.Reconnected && cmd.Type == command.TypeConsumerInfo { // no call of the application may be waiting for the response
			c.Answer(c.appendException(nil, 0, false, fmt.Errorf("cannot create or restore a consumer: %w", err)))
		}
		if c.state == refused { // the client would lose the exception with the socket
			c.Flush()
			c.AwaitClose()
		}
	}
}

// shortestLife is for how long a connection stays open before its client is sent to another node. The Java client misses a close that comes
// while it restores its state, and then waits for ever.
const shortestLife = time.Second

// mustReconnect reports whether a client can repeat a failed request on another node.
func (c *connection) mustReconnect(err error) bool { return c.faultTolerant && c.IsOutage(err) }

// fail ends the connection for a cause, which the client gets unless it is about to connect to another node.
func (c *connection) fail(cause error) {
	if c.state >= refused {
		return
	}
	if !endpoint.Dismissed(cause) && !c.End.Begun() {
		c.Log(slog.LevelWarn, "connection closed", "error", cause)
	}
	greeted := c.state > awaitFormat
	c.state = closed
	c.NoteFailure(cause)
	c.AwaitReceipts()
	if c.Reset(); greeted && !c.mustReconnect(cause) {
		c.Out.AppendLast(func(dst []byte) []byte { return c.appendException(dst, 0, false, cause) })
	}
}

// HandleStop implements endpoint.Handler.
func (c *connection) HandleStop(cause error) { c.fail(cause) }

// HandleNotify implements endpoint.Handler.
func (c *connection) HandleNotify() {
	if c.state != open {
		return
	}
	c.Client.HandleNotify()
	c.reviewTemporaries()
	if c.backlog.waits.Load() {
		w := workspaces.Get().(*workspace)
		defer w.release()
		c.resume(w)
	}
}

// Tick implements endpoint.Handler.
func (c *connection) Tick(revised bool) {
	c.Client.Tick(revised)
	if c.backlog.waits.Load() && !c.IsBlocked() || c.advisories.areStale(c.Host) {
		c.Notify()
	}
}

// Close implements endpoint.Handler.
func (c *connection) Close(cause error) {
	if _, panicked := cause.(*crash.Panic); c.state == open && (panicked || errors.Is(cause, budget.ErrExhausted)) {
		c.Out.AppendLast(func(dst []byte) []byte { return c.appendException(dst, 0, false, cause) })
	}
	c.Client.Close(cause)
}
