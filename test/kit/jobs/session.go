package jobs

import (
	"cmp"
	"context"
	"strconv"
	"time"

	sb "github.com/Azure/azure-sdk-for-go/sdk/messaging/azservicebus"
)

const maxSessionPause = 300 * time.Millisecond

// lateTimeout is settleTimeout after the end of a session's lock. The SDK does not report that refusal, but waits to try again.
const lateTimeout = 200 * time.Millisecond

// inSession locks a session, and calls a function with it.
func (c *connection) inSession(name string, use func(*sb.SessionReceiver) error) error {
	r, err := ask(c, "accept the session "+name, func(ctx context.Context) (*sb.SessionReceiver, error) {
		return c.AcceptSessionForQueue(ctx, sessionQueue, name, nil)
	})
	if err != nil {
		return err
	}
	defer c.call("leave the session "+name, r.Close) //nolint:errcheck // the broker may have detached the link
	return use(r)
}

// counter returns the number in a session's state.
func (c *connection) counter(r *sb.SessionReceiver) (int, error) {
	return ask(c, "get the state of "+r.SessionID(), func(ctx context.Context) (int, error) {
		state, err := r.GetSessionState(ctx, nil)
		if err != nil {
			return 0, err
		}
		return strconv.Atoi(cmp.Or(string(state), "0"))
	})
}

func (w *worker) competeForSessions() error { return w.loop(maxSessionPause, w.workInSession) }

// workInSession receives messages of a session, adds one to its counter, and completes the messages. Two owners would store the same
// number. The order matters: when the SDK receives or settles after the loss of a lock, it may silently lock the session anew.
func (w *worker) workInSession() error {
	return w.inSession(pick(w, sessions...), func(r *sb.SessionReceiver) error {
		w.ledger.count("session locks")
		all, err := w.receive(source{r, sessionQueue})
		if err != nil {
			return err
		}
		n, err := w.counter(r)
		if err != nil {
			return err
		}
		switch w.random.IntN(12) {
		case 0:
			if w.pause(expiryTime) {
				return w.overstay(r, n, all)
			}
		case 1, 2:
			if err := w.call("renew the session "+r.SessionID(), func(ctx context.Context) error { return r.RenewSessionLock(ctx, nil) }); err != nil {
				return err
			}
			w.ledger.count("renewals")
		}
		if err := w.store(r, n+1); err != nil {
			return err
		}
		for _, d := range all {
			if err := w.completeInSession(d, n+1, settleTimeout); err != nil {
				return err
			}
		}
		return nil
	})
}

// overstay acts as the owner of a session whose counter was n, and whose lock should have expired.
// The ledger objects if that works beside another owner.
func (w *worker) overstay(r *sb.SessionReceiver, n int, all []*delivery) error {
	err := w.store(r, n+1)
	if w.tolerate(err) != nil {
		return err
	}
	if err == nil { // the broker is slow, or its clock was shifted
		n++
	}
	if w.ledger.count("expired session locks"); len(all) == 0 {
		return nil
	}
	return w.completeInSession(all[0], n, lateTimeout)
}

func (w *worker) store(r *sb.SessionReceiver, n int) error {
	before := w.ledger.counter(r.SessionID())
	err := w.call("set the state of "+r.SessionID(), func(ctx context.Context) error {
		return r.SetSessionState(ctx, []byte(strconv.Itoa(n)), nil)
	})
	if err == nil {
		w.ledger.stored(w.client, r.SessionID(), n, before)
	}
	return err
}

// completeInSession completes a message for an owner that knows the counter to be n.
func (w *worker) completeInSession(d *delivery, n int, timeout time.Duration) error {
	if w.ledger.counter(*d.SessionID) > n {
		d.wrong = "a later owner has stored the session's state"
	}
	return w.settle(d, completion, timeout)
}
