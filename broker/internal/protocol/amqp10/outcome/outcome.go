// Package outcome has the outcomes of AMQP 1.0 deliveries. A Ledger turns the hub's confirmations of the messages that a session has
// received into as few dispositions as there can be, and Of converts a receiver's outcome for the queue. Package amqp10 calls it.
// 2 §2.6.12
package outcome

import (
	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/terminus"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint/outbox"
)

// Of converts a delivery state to an outcome of the queue. Annotations are those that the receiver adds to the message. 3 §3.4
func Of(state frame.State) (o queue.Outcome, annotations frame.Map, err error) {
	switch state.Code {
	case frame.CodeAccepted:
		return queue.Accept, nil, nil
	case frame.CodeRejected:
		var r frame.Rejected
		return queue.Reject, nil, r.Decode(state)
	case frame.CodeModified:
		var m frame.Modified
		err := m.Decode(state)
		if !m.MessageAnnotations.HasSymbolKeys() {
			return queue.Release, nil, fault.Session(frame.DecodeError, "message-annotations of modified has a key that is no symbol")
		}
		o := queue.Release
		switch {
		case m.UndeliverableHere && m.DeliveryFailed:
			o = queue.FailUndeliverable
		case m.UndeliverableHere:
			o = queue.Undeliverable
		case m.DeliveryFailed:
			o = queue.Fail
		}
		return o, m.MessageAnnotations, err
	}
	return queue.Release, nil, nil
}

// Rejected returns the outcome of a delivery that was refused with an error.
func Rejected(e *fault.Error) frame.State { return (&frame.Rejected{Error: e.Wire()}).State() }

// IDs are the ids of deliveries next to one another.
type IDs struct {
	First, Last uint32
	Second      bool // the receiver settles second: the disposition has the outcome alone. 2 §2.8.3
}

// One returns the IDs of a single delivery.
func One(id uint32, second bool) IDs { return IDs{id, id, second} }

// A Writer writes the dispositions of a session, whose lock the caller holds.
type Writer struct {
	Session  terminus.Session
	Out      *outbox.Outbox // nil when the session has ended
	Channel  uint16
	MaxFrame int
	Whole    bool // a disposition has all its fields, for which it must be batchable
}

// Send sends the outcome of deliveries.
func (w Writer) Send(ids IDs, state frame.State) {
	if w.Out != nil {
		w.Out.Append(func(dst []byte) []byte { return w.append(dst, ids, state) })
	}
}

func (w *Writer) append(dst []byte, ids IDs, state frame.State) []byte {
	p := frame.Disposition{Role: frame.Receiver, First: ids.First, Settled: !ids.Second, State: state, Batchable: w.Whole}
	if ids.Last != ids.First {
		p.Last = frame.Some(ids.Last)
	}
	dst, _ = frame.AppendDisposition(dst, w.Channel, &p, w.MaxFrame) // it fits into the smallest frame
	return dst
}
