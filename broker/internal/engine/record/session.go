package record

import (
	"encoding/binary"
	"math"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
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

// AppendSession writes a Session.
func AppendSession(dst []byte, vhost string, s SessionState) []byte {
	return s.Append(appendText(append(dst, kindSession), vhost))
}

// AppendEndSession writes an EndSession.
func AppendEndSession(dst []byte, vhost string, s SessionState) []byte {
	return s.Append(appendText(append(dst, kindEndSession), vhost))
}

// AppendChangeSession writes a ChangeSession.
func AppendChangeSession(dst []byte, vhost string, s SessionState, removed []string) []byte {
	dst = s.Append(appendText(append(dst, kindChangeSession), vhost))
	dst = binary.AppendUvarint(dst, uint64(len(removed)))
	for _, f := range removed {
		dst = appendText(dst, f)
	}
	return dst
}

func (d *decoder) session(kind byte) Record {
	s := &Session{VirtualHost: d.text(), State: d.state()}
	switch kind {
	case kindSession:
		return s
	case kindEndSession:
		return (*EndSession)(s)
	}
	c := &ChangeSession{Session: *s}
	for range d.count(1) {
		c.Removed = append(c.Removed, d.text())
	}
	return c
}

// AppendOwner writes an Owner.
func AppendOwner(dst []byte, id uint64, owner auth.Identity) []byte {
	return appendText(binary.AppendUvarint(append(dst, kindOwner), id), string(owner))
}

func (d *decoder) identity() auth.Identity { return auth.Identity(d.text()) }

// AppendWill writes a KeepWill.
func AppendWill(dst []byte, vhost string, queue uint64, w *Will) []byte {
	dst = appendText(append(dst, kindWill), vhost)
	for _, n := range []uint64{queue, uint64(w.Delay), uint64(w.Wait), uint64(w.Lifetime)} {
		dst = binary.AppendUvarint(dst, n)
	}
	return w.Message.Append(dst)
}

func (d *decoder) will(at uint32) *KeepWill {
	const limit = math.MaxInt64 / 4 // sums of them are times, too
	r := &KeepWill{Offset: at, VirtualHost: d.text(), Queue: d.number()}
	r.Delay, r.Wait, r.Lifetime = int64(d.atMost(limit)), int64(d.atMost(limit)), int64(d.atMost(limit))
	r.Message = d.message()
	return r
}

// AppendResolveWill writes a ResolveWill.
func AppendResolveWill(dst []byte, vhost string, queue uint64, state WillState, due int64) []byte {
	dst = appendText(append(dst, kindResolveWill), vhost)
	dst = append(binary.AppendUvarint(dst, queue), byte(state))
	return binary.AppendVarint(dst, due)
}

func (d *decoder) resolveWill() *ResolveWill {
	r := &ResolveWill{VirtualHost: d.text(), Queue: d.number(), State: WillState(d.octet()), Due: d.signed()}
	if r.State > WillReleased {
		d.fail(errShort)
	}
	return r
}
