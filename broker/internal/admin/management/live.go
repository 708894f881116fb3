package management

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/service/inproc"
)

const (
	maxLiveViews = 64
	// A live view drops new messages while it has this many bytes that were not read, or while there is no memory.
	maxLiveBytes = 64 << 20
	// liveHeartbeatInterval is the longest time without an event.
	liveHeartbeatInterval = 10 * time.Second
)

// A LiveView turns the messages of an inproc.Subscription into events. One goroutine calls Next.
type LiveView struct {
	caller       *Caller
	render       rendering
	subscription *inproc.Subscription
	leave        func() // frees the view's slot; idempotent

	// Owned by the caller of Next.
	lastEvent time.Time
	reported  uint64 // dropped messages in the last event
	reserved  int64  // bytes for the message of the last event
}

// Subscribe begins a live view, which the caller must close. It needs the permission to subscribe to the filter over MQTT.
// Truncate bounds the bytes of each payload; zero does not.
func (s *Service) Subscribe(ctx context.Context, c *Caller, vhost, filter string, truncate int) (*LiveView, error) {
	user, err := s.client(c, vhost)
	if err != nil {
		return nil, err
	}
	render, badTruncate := renderingOf(truncate, client.Plain)
	topics, denied := user.Filter(filter)
	if err := cmp.Or(badTruncate, denied); err != nil {
		return nil, err
	}
	if !s.views.Take(vhost, maxLiveViews) {
		return nil, errcode.Errorf(errcode.Unavailable, "%d live views are open, which is the maximum", maxLiveViews)
	}
	l := &LiveView{caller: c, render: render, leave: sync.OnceFunc(func() { s.views.Release(vhost) })}
	o := inproc.SubscribeOptions{Name: "live view", Logger: s.options.Logger, MaxBytes: maxLiveBytes, Memory: c}
	if l.subscription, err = topics.Subscribe(ctx, o); err != nil {
		l.leave()
		return nil, err
	}
	return l, nil
}

// Close ends the subscription. It is idempotent.
func (l *LiveView) Close() {
	l.subscription.Close()
	l.leave()
}

// Next returns the next event. Events without a message come first, when messages were dropped, and as a sign of life. It
// fails when ctx ends, and when the user has lost the permission or the login.
func (l *LiveView) Next(ctx context.Context) (client.LiveEvent, error) {
	l.caller.Release(l.reserved)
	l.reserved = 0
	for !l.lastEvent.IsZero() && time.Since(l.lastEvent) < liveHeartbeatInterval {
		m, err := l.subscription.Next(ctx)
		if err = cmp.Or(l.caller.Check(), err); err != nil {
			return client.LiveEvent{}, err
		}
		if m != nil {
			shown, reserved := l.render.describeNext(l.caller, m)
			l.reserved = reserved
			return l.event(&shown), nil
		}
		if l.subscription.Dropped() != l.reported {
			break
		}
	}
	return l.event(nil), cmp.Or(l.caller.Check(), l.subscription.Err())
}

func (l *LiveView) event(m *client.Message) client.LiveEvent {
	l.lastEvent, l.reported = time.Now(), l.subscription.Dropped()
	return client.LiveEvent{Time: l.lastEvent.UTC(), Message: m, Dropped: l.reported}
}
