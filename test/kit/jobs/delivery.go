package jobs

import (
	"context"
	"errors"
	"fmt"
	"time"

	sb "github.com/Azure/azure-sdk-for-go/sdk/messaging/azservicebus"
)

const (
	// receiveTimeout is how long a receiver waits for a message.
	receiveTimeout = 200 * time.Millisecond
	// expiryTime is for how long a client leaves a lock alone, so that it expires.
	expiryTime = lockDuration + 100*time.Millisecond
	// settleTimeout ends a settlement before the SDK repeats it, which it does after 3.2 s or more, whatever its options say.
	// The repetition of a refused settlement sends nothing, and reports a success.
	settleTimeout = 2 * time.Second
)

var errUnconfirmed = errors.New("the SDK reports no outcome in time")

// A delivery is a locked message.
type delivery struct {
	*sb.ReceivedMessage
	from   source
	client string
	at     time.Time // when the client got it
	taken  bool      // by its number
	// wrong says why the queue's leader cannot have made the delivery, so that no settlement of it may succeed; empty if it can.
	wrong string
}

// isOrdinary reports whether the queue has chosen the message among those that are ready.
func (d *delivery) isOrdinary() bool { return !d.taken && !d.from.isSubQueue() }

func (w *worker) deliveries(from source, messages []*sb.ReceivedMessage, taken bool) (all []*delivery) {
	for _, m := range messages {
		d := &delivery{ReceivedMessage: m, from: from, client: w.client, at: time.Now(), taken: taken}
		if w.ledger.delivered(d, w.opened) {
			all = append(all, d)
		}
	}
	return all
}

// receive returns the messages that come within a moment. It must follow another request of the source, since the SDK attaches missing
// links under the deadline of the call.
func (w *worker) receive(from source) ([]*delivery, error) {
	const byNumber = false
	messages, err := ask(w.connection, "receive from "+from.name, func(ctx context.Context) ([]*sb.ReceivedMessage, error) {
		ctx, cancel := context.WithTimeout(ctx, receiveTimeout)
		defer cancel()
		return from.ReceiveMessages(ctx, 1+w.random.IntN(4), nil)
	})
	if errors.Is(err, context.DeadlineExceeded) {
		err = nil
	}
	return w.deliveries(from, messages, byNumber), err
}

// An outcome is a way to settle a delivery.
type outcome string

const (
	completion    outcome = "completion"
	abandonment   outcome = "abandonment"
	deferral      outcome = "deferral"
	deadLettering outcome = "dead-lettering"
)

func (w *worker) settleAll(all []*delivery, o outcome) error {
	for _, d := range all {
		if err := w.settle(d, o, settleTimeout); err != nil {
			return err
		}
	}
	return nil
}

func (w *worker) settle(d *delivery, o outcome, timeout time.Duration) error {
	began := time.Now()
	err := w.call(fmt.Sprint(o, " of ", d.MessageID), func(ctx context.Context) (err error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		switch m := d.ReceivedMessage; o {
		case completion:
			err = d.from.CompleteMessage(ctx, m, nil)
		case abandonment:
			err = d.from.AbandonMessage(ctx, m, nil)
		case deferral:
			err = d.from.DeferMessage(ctx, m, nil)
		case deadLettering:
			err = d.from.DeadLetterMessage(ctx, m, nil)
		}
		if time.Since(began) >= timeout {
			return errUnconfirmed
		}
		return err
	})
	w.ledger.settled(d, o, began, err)
	return err
}
