package stomp

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/smallmap"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/jms"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/stomp/frame"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A connection is one client's connection, and its endpoint.Handler.
type connection struct {
	jms.Client
	endpoint *Endpoint

	// Set by CONNECT; immutable once live.
	version   frame.Version
	activeMQ  bool  // the virtual host has ActiveMQ's conventions
	heartbeat int32 // seconds between the client's heart-beats; zero is none

	// Owned by the reader.
	decoder       frame.Decoder
	connected     bool
	finished      bool // the last frame is sent
	lastTarget    target
	sent          uint64                              // messages that have got an id
	subscriptions smallmap.Map[string, *subscription] // by id; the client has not ended them
	transactions  map[string]*transaction

	temporaries temporaries
}

// A workspace has what the reader needs for the frames of one read.
type workspace struct {
	frame      frame.Frame
	receipt    []byte // that the frame asks for
	converter  mapping.FromSTOMP
	message    message.Message
	attributes mapping.AttributesAMQP091
}

var workspaces = sync.Pool{New: func() any { return new(workspace) }}

func (w *workspace) release() {
	headers := w.frame.Headers[:cap(w.frame.Headers)]
	clear(headers)
	*w = workspace{frame: frame.Frame{Headers: headers[:0]}, receipt: w.receipt[:0]}
	workspaces.Put(w)
}

// The bounds of a frame's head. The headers must fit into a frame of AMQP 0-9-1.
const (
	maxHeadBytes = 64 << 10
	maxHeaders   = 1000
	// maxID is the length of the longest id of a subscription or a transaction.
	maxID = 1 << 10
)

func (c *connection) limits() frame.Limits {
	l := &c.Config.Limits
	if !c.connected {
		return frame.Limits{HeadBytes: l.PreAuthPacketBytes, Headers: maxHeaders, BodyBytes: l.PreAuthPacketBytes}
	}
	return frame.Limits{HeadBytes: maxHeadBytes, Headers: min(maxHeaders, l.TableEntries), BodyBytes: int(l.MessageBytes)}
}

// HandleInput implements endpoint.Handler.
func (c *connection) HandleInput() error {
	c.Heard()
	w := workspaces.Get().(*workspace)
	defer w.release()
	for !c.finished && !c.End.Begun() {
		c.In.Take(frame.SkipHeartbeats(c.In.Unread()))
		w.receipt = w.receipt[:0]
		n, err := c.decoder.Read(c.In.Unread(), c.limits(), &w.frame)
		if unread := c.In.Unread(); n == 0 && !c.connected && len(unread) >= endpoint.DetectBytes && detect(unread) == endpoint.No {
			err = notSTOMP(bytes.SplitN(unread, []byte{'\n'}, 2)[0]) // another protocol may never send the end of a frame
		}
		if err == nil && n == 0 {
			break
		}
		if err == nil {
			c.In.Take(n)
			err = c.handle(w)
		}
		if err != nil {
			c.handleError(w.receipt, err)
		}
	}
	if c.finished {
		return io.EOF
	}
	c.Flush()
	return nil
}

func (c *connection) handle(w *workspace) (err error) {
	f := &w.frame
	if id, ok := f.Lookup("receipt"); ok {
		w.receipt = frame.AppendBody(frame.AppendHeader(frame.AppendCommand(w.receipt, "RECEIPT"), c.version, "receipt-id", id), "")
	}
	switch command := f.Command; {
	case string(command) == "CONNECT" || string(command) == "STOMP":
		return c.connect(f)
	case !c.connected:
		return notSTOMP(command)
	case string(command) == "SEND":
		return c.send(w)
	case string(command) == "ACK", string(command) == "NACK":
		err = c.acknowledge(f)
	default:
		return c.handleRequest(w)
	}
	if err == nil {
		c.Answer(w.receipt)
	}
	return err
}

func notSTOMP(command []byte) error {
	if other := endpoint.Foreign(command); other != "" {
		return fmt.Errorf("client speaks %s, and this listener STOMP", other)
	}
	return fmt.Errorf("the first frame must be CONNECT or STOMP, not %.20q", command)
}

// handleRequest handles the frames that are not batched. What was collected before them takes effect first.
func (c *connection) handleRequest(w *workspace) (err error) {
	c.Flush()
	defer c.In.Yield()
	var made *subscription
	switch f := &w.frame; string(f.Command) {
	case "SUBSCRIBE":
		made, err = c.subscribe(f)
	case "UNSUBSCRIBE":
		err = c.unsubscribe(f)
	case "BEGIN":
		err = c.begin(f)
	case "COMMIT", "ABORT":
		err = c.endTransaction(f)
	case "DISCONNECT":
		c.NoteGoodbye()
		c.finish(w.receipt)
		return nil
	default:
		err = fmt.Errorf("there is no command %.20q", f.Command)
	}
	if err != nil {
		return err
	}
	if c.Answer(w.receipt); made != nil {
		c.Flush()
		made.Start()
	}
	return nil
}

// finish sends the last frame, which may be empty. By then the client's messages are stored, and it may connect again.
func (c *connection) finish(last []byte) {
	c.finished = true
	c.AwaitReceipts()
	c.Reset()
	c.Leave()
	c.Out.AppendLast(func(dst []byte) []byte { return append(dst, last...) })
}

// A harmless error concerns a frame that has changed nothing, and whose loss loses no message. The connection stays after it, as in
// RabbitMQ and ActiveMQ. Any other error ends the connection, as the specification demands.
type harmless struct{ error }

func (h harmless) Unwrap() error { return h.error }

func (c *connection) handleError(receipt []byte, err error) {
	c.CountError(err)
	if errors.As(err, new(harmless)) {
		c.Answer(c.appendError(nil, receipt, err))
		return
	}
	if c.connected {
		c.Log(slog.LevelWarn, "connection closed", "error", err)
	}
	c.NoteFailure(err)
	c.finish(c.appendError(nil, receipt, err))
}

// appendError writes an ERROR frame. It has the header of the receipt that it replaces, which may be empty.
func (c *connection) appendError(dst, receipt []byte, err error) []byte {
	dst = frame.AppendCommand(dst, "ERROR")
	if len(receipt) > 0 {
		dst = append(dst, receipt[len("RECEIPT\n"):len(receipt)-len("\n\x00")]...)
	}
	if errors.Is(err, errVersion) {
		dst = frame.AppendHeader(dst, frame.V10, "version", allVersions)
	}
	text := mapping.Text(err.Error())
	dst = frame.AppendHeader(frame.AppendHeader(dst, c.version, "message", text), c.version, "content-type", "text/plain")
	return frame.AppendBody(frame.AppendNumber(dst, frame.ContentLength, int64(len(text))), text)
}

// A refusal is the cause with which a connection is stopped whose client has got its ERROR frame.
type refusal struct{ error }

// AppendRefusal implements jms.Protocol.
func (c *connection) AppendRefusal(dst, receipt []byte, err error) []byte {
	c.CountError(err)
	c.Stop(refusal{err})
	return c.appendError(dst, receipt, err)
}

// HandleStop tells the client why the broker ends the connection.
func (c *connection) HandleStop(cause error) {
	if c.finished || !c.connected {
		return
	}
	if c.NoteFailure(cause); errors.As(cause, new(refusal)) {
		c.finish(nil)
	} else {
		c.finish(c.appendError(nil, nil, cause))
	}
}

// Close implements endpoint.Handler.
func (c *connection) Close(cause error) {
	if _, panicked := cause.(*crash.Panic); !c.finished && (panicked || errors.Is(cause, budget.ErrExhausted)) {
		c.Out.AppendLast(func(dst []byte) []byte { return c.appendError(dst, nil, cause) })
	}
	c.Client.Close(cause)
}

// Identity implements endpoint.Handler.
func (c *connection) Identity() (protocol, clientID string) {
	return [...]string{frame.V10: "STOMP 1.0", frame.V11: "STOMP 1.1", frame.V12: "STOMP 1.2"}[c.version], c.ClientID()
}

// Describe implements endpoint.Inspectable.
func (c *connection) Describe() client.Connection {
	d := c.Conn.Describe()
	d.Name, d.HeartbeatSeconds = d.ClientID, int(c.heartbeat)
	return d
}

// required returns a header that a frame must have.
func required(f *frame.Frame, name string) ([]byte, error) {
	value := f.Get(name)
	if len(value) == 0 {
		return nil, fmt.Errorf("%s needs the header %s", f.Command, name)
	}
	return value, nil
}
