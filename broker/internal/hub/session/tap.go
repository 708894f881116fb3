package session

import (
	"context"
	"crypto/rand"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
)

// A tap is a clean session with one subscription of QoS 0: so every node routes to it, and it ends with its node. Lists
// and counts leave it out.

// tapID begins the client ids of taps. No client id has a zero.
const tapID = "\x00tap\x00"

func isTap(clientID string) bool { return strings.HasPrefix(clientID, tapID) }

func (c *Client) isTap() bool { return isTap(c.ClientID()) }

// IsTap reports whether a queue belongs to a tap.
func IsTap(q *client.Queue) bool { return q.IsSession() && isTap(q.Session().ClientID()) }

// Tap gives a sink the messages that match a plain filter and are published through any node, until stop is called. The sink
// is cancelled, without a consumer, when the node has lost the tap with its lease.
func (r *Registry) Tap(ctx context.Context, access *auth.Access, filter string, sink client.Sink) (stop func(), err error) {
	t := tapSink{sink}
	s, _, err := r.Open(ctx, OpenOptions{ClientID: tapID + rand.Text(), Access: access, Sink: t, Yield: func(bool) { t.Displaced() }})
	if err != nil {
		return nil, err
	}
	stop = func() {
		defer s.Release()
		s.Close(context.Background()) //nolint:errcheck // the leader ends a clean session without a holder
	}
	if _, err := s.Subscribe(ctx, []state.Subscription{{Filter: filter}}); err != nil {
		stop()
		return nil, err
	}
	return stop, nil
}

// A tapSink is the Sink of a tap's session. The owner of the tap follows changes of its permission.
type tapSink struct{ client.Sink }

func (t tapSink) Displaced() { t.Cancelled(nil) }
func (tapSink) Denied(error) {}
func (tapSink) Withheld(int) {}

func (tapSink) Disconnect(error) {}
