package management

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

const (
	maxLiveViews = 64
	// A live view drops new messages while it has this many, or this many bytes, that were not read, or while there is no memory.
	maxLiveMessages = 1024
	maxLiveBytes    = 4 << 20
	// liveCheckInterval is how soon a view without messages notices a lost permission, or reports dropped messages.
	liveCheckInterval = time.Second
	// liveHeartbeatInterval is the longest time without an event.
	liveHeartbeatInterval = 10 * time.Second
)

// A LiveView is a temporary subscription to a topic filter, with QoS 0 and without retained messages. It never slows a
// publisher down. One goroutine calls Next.
type LiveView struct {
	service *Service
	caller  *Caller
	host    *hub.VirtualHost
	access  *auth.Access
	filter  string
	render  rendering
	buffer  liveBuffer
	stop    func()

	// Owned by the caller of Next.
	check     *time.Ticker
	lastEvent time.Time
	reported  uint64 // dropped messages in the last event
	reserved  int64  // bytes for the message of the last event
}

// liveBuffer is the sink of a live view.
type liveBuffer struct {
	messages  chan *message.Message // drops new ones when it is full
	bytes     atomic.Int64          // of messages
	caller    *Caller               // counts them
	dropped   atomic.Uint64
	logger    *slog.Logger
	failed    atomic.Bool
	cancelled atomic.Bool
}

// Stop ends the view after a panic in Deliver. It implements crash.Owner.
func (b *liveBuffer) Stop(cause error) {
	p := cause.(*crash.Panic)
	b.logger.Error("live view ends because of an internal error; please report it", "panic", p.Value, "stack", string(p.Stack))
	b.failed.Store(true)
}

// Deliver implements hub.Sink. Only the queue's owner adds messages, so room that it sees stays.
func (b *liveBuffer) Deliver(_ *hub.Consumer, ds []queue.Delivery) (hasRoom bool) {
	hasRoom = true // also after a panic: a paused queue would grow
	defer crash.ContainCallback(b)
	dropped := uint64(0)
	for i := range ds {
		if len(b.messages) == cap(b.messages) || b.bytes.Load() >= maxLiveBytes || b.caller.Reserve(int64(ds[i].Message.Size()), "a live view") != nil {
			dropped++
			continue
		}
		m := ds[i].Message.Clone()
		b.bytes.Add(int64(m.Size()))
		b.messages <- m
	}
	b.dropped.Add(dropped)
	return hasRoom
}

// Cancelled implements hub.Sink.
func (b *liveBuffer) Cancelled(*hub.Consumer) {
	defer crash.ContainCallback(b)
	b.cancelled.Store(true)
}

// Subscribe begins a live view, which the caller must close. It needs the permission to subscribe to the filter over MQTT.
// Truncate bounds the bytes of each payload; zero does not.
func (s *Service) Subscribe(ctx context.Context, c *Caller, vhost, filter string, truncate int) (*LiveView, error) {
	v, access, err := s.connect(c, vhost)
	if err != nil {
		return nil, err
	}
	l := &LiveView{service: s, caller: c, host: v, access: access}
	l.buffer.messages, l.buffer.logger, l.buffer.caller = make(chan *message.Message, maxLiveMessages), s.options.Logger, c
	if l.render, err = renderingOf(truncate, client.Plain); err != nil {
		return nil, err
	}
	if l.filter, err = s.subscribable(v, access, filter); err != nil {
		return nil, err
	}
	select {
	case s.views <- struct{}{}:
	default:
		return nil, errcode.Errorf(errcode.Unavailable, "%d live views are open, which is the maximum", maxLiveViews)
	}
	untap, err := v.Tap(ctx, access, l.filter, &l.buffer)
	if err != nil {
		<-s.views
		return nil, err
	}
	l.check = time.NewTicker(liveCheckInterval)
	l.stop = sync.OnceFunc(func() {
		untap()
		l.check.Stop()
		<-s.views
	})
	return l, nil
}

// Close ends the subscription. It is idempotent.
func (l *LiveView) Close() { l.stop() }

// Next returns the next event. Events without a message come first, when messages were dropped, and as a sign of life. It
// fails when ctx ends, and when the user has lost the permission or the login.
func (l *LiveView) Next(ctx context.Context) (client.LiveEvent, error) {
	l.caller.Release(l.reserved)
	l.reserved = 0
	for !l.lastEvent.IsZero() && time.Since(l.lastEvent) < liveHeartbeatInterval {
		var m *message.Message
		select {
		case <-ctx.Done():
			return client.LiveEvent{}, ctx.Err()
		case m = <-l.buffer.messages:
			l.buffer.bytes.Add(-int64(m.Size()))
			l.caller.Release(int64(m.Size()))
		case <-l.check.C:
		}
		if err := l.ended(); err != nil {
			return client.LiveEvent{}, err
		}
		if m != nil && readable(l.access, l.filter)(m) {
			shown, reserved := l.render.describeNext(l.caller, m)
			l.reserved = reserved
			return l.event(&shown), nil
		}
		if m == nil && l.buffer.dropped.Load() != l.reported {
			break
		}
	}
	return l.event(nil), l.ended()
}

func (l *LiveView) event(m *client.Message) client.LiveEvent {
	l.lastEvent, l.reported = time.Now(), l.buffer.dropped.Load()
	return client.LiveEvent{Time: l.lastEvent.UTC(), Message: m, Dropped: l.reported}
}

// ended returns why the view cannot continue; nil if it can.
func (l *LiveView) ended() error {
	if l.buffer.failed.Load() {
		return errcode.Errorf(errcode.Unavailable, "internal error; see the broker's log")
	}
	if err := l.caller.Check(); err != nil {
		return err
	}
	if v, err := l.service.hub.VirtualHost(l.host.Name()); err != nil {
		return err
	} else if v != l.host {
		return errcode.Errorf(errcode.NotFound, "vhost '%s' was deleted", v.Name())
	}
	if l.buffer.cancelled.Load() {
		return errcode.Errorf(errcode.Unavailable, "this node has lost contact with the other members: subscribe again")
	}
	return l.host.MaySubscribe(l.access, l.filter)
}
