package record

import (
	"math"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
)

// Session is the record of an MQTT session.
type Session struct {
	VirtualHost string
	State       SessionState
}

// EndSession ends a session; its state has only client ID and queue.
type EndSession Session

// ChangeSession gives a session another expiry and new subscriptions, which its state has, and removes others.
type ChangeSession struct {
	Session
	Removed []string // topic filters
}

// Owner is the owner of a session or a producer.
type Owner struct {
	ID       uint64 // the queue of the session, or the producer
	Identity auth.Identity
}

// Will is a client's will. Times are in milliseconds.
type Will struct {
	Message  *message.Message
	Delay    int64 // after the end of the connection; a client that comes back before discards the will
	Wait     int64 // between then and the time when it is published
	Lifetime int64 // from then on; zero is for ever
}

// KeepWill gives a session a will.
type KeepWill struct {
	Offset      uint32 // of the record in its entry
	VirtualHost string
	Queue       uint64 // of the session
	Will
}

// WillState is the state of a will whose connection has ended. The numbers are written to disk.
type WillState byte

// The states of a will that is not pending any more.
const (
	WillDiscarded WillState = 0 // the client discarded it
	WillScheduled WillState = 1 // it is published when it is due, unless the session discards it
	WillReleased  WillState = 2 // it is published when it is due, whether the session lives or not
)

// ResolveWill sets the state of a session's will.
type ResolveWill struct {
	VirtualHost string
	Queue       uint64 // of the session
	State       WillState
	Due         int64 // milliseconds since 1970
}

func (r *Session) code(c *codec.Codec) {
	if c.Text(&r.VirtualHost); !c.Reads() {
		c.Out = r.State.Append(c.Out)
		return
	}
	state, rest, err := DecodeSession(c.In.Rest())
	r.State = state
	c.In.Resume(rest, err)
}

func (r *EndSession) code(c *codec.Codec) { (*Session)(r).code(c) }

func (r *ChangeSession) code(c *codec.Codec) {
	r.Session.code(c)
	codec.List(c, &r.Removed, codec.Unlimited, c.Text)
}

func (r *Owner) code(c *codec.Codec) {
	codec.Number(c, &r.ID)
	c.Text((*string)(&r.Identity))
}

func (r *KeepWill) code(c *codec.Codec) {
	const limit = math.MaxInt64 / 4 // sums of the durations are times, too
	c.Text(&r.VirtualHost)
	codec.Number(c, &r.Queue)
	codec.Numbers(c, &r.Delay, &r.Wait, &r.Lifetime)
	c.Require(max(uint64(r.Delay), uint64(r.Wait), uint64(r.Lifetime)) <= limit)
	codeMessage(c, &r.Message)
}

func (r *ResolveWill) code(c *codec.Codec) {
	c.Text(&r.VirtualHost)
	codec.Number(c, &r.Queue)
	codec.Byte(c, &r.State)
	codec.Signed(c, &r.Due)
	c.Require(r.State <= WillReleased)
}
