package link

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

const (
	// headerReturn has the way of a message that a link between two other brokers has set aside, as DIRECTION:NAME.
	headerReturn = "x-link-return"
	// returnTimeout bounds the wait for a target's connection and for each of its answers.
	returnTimeout = 30 * time.Second
)

// A way is a direction of a link.
type way struct {
	link      string
	direction object.LinkDirection
}

func (w way) mark(m *message.Message) {
	mapping.Edit(m, func(b *frame.Basic) { b.Headers = b.Headers.With(headerReturn, string(w.direction)+":"+w.link) })
}

// A Returner sends the looped messages of links between two other brokers to the targets of those links. It has connections of its own, so
// the links may be paused, or run on other nodes.
type Returner struct {
	Hub         *hub.Hub
	VirtualHost string
	// MayUse returns an error if the caller must not send through a link.
	MayUse func(link object.Key) error

	targets map[way]*returnTarget
}

// A returnTarget takes no further message after an error, which keeps their order.
type returnTarget struct {
	letters deadLetters
	stop    context.CancelFunc
	ctx     context.Context // of all sends
	err     error
}

// Return returns when the target has confirmed a looped message. It reports whether the message names a link at all.
func (r *Returner) Return(ctx context.Context, m message.Message) (isOfLink bool, err error) {
	var header string
	mapping.Edit(&m, func(b *frame.Basic) {
		if v, ok := b.Headers.Lookup(headerReturn); ok {
			header, _ = v.Any().(string)
		}
		b.Headers = b.Headers.Without(headerReturn)
	})
	direction, name, ok := strings.Cut(header, ":")
	if !ok {
		return false, nil
	}
	t := r.target(ctx, way{name, object.LinkDirection(direction)})
	if t.err == nil {
		timeout := crash.AfterFunc(returnTimeout, t.stop)
		t.err = t.letters.send(t.ctx, &m)
		timeout.Stop()
	}
	if t.err != nil {
		return true, fmt.Errorf("cannot return messages to the target of link %q: %w", name, t.err)
	}
	return true, nil
}

func (r *Returner) target(ctx context.Context, w way) *returnTarget {
	if t := r.targets[w]; t != nil {
		return t
	}
	if r.targets == nil {
		r.targets = make(map[way]*returnTarget)
	}
	t := new(returnTarget)
	t.ctx, t.stop = context.WithCancel(ctx)
	t.err = r.prepare(t, w)
	r.targets[w] = t
	return t
}

// prepare gives a target its end. An MQTT peer gets a clean session of another client, so that the link keeps its own.
func (r *Returner) prepare(t *returnTarget, w way) error {
	key := object.Key{Kind: object.KindLink, VirtualHost: r.VirtualHost, Name: w.link}
	if err := r.MayUse(key); err != nil {
		return err
	}
	if _, exists := r.Hub.Catalog().Get(key); !exists {
		return fmt.Errorf("it does not exist: make it again, or move the messages out of %s%s", object.UnroutedQueue, object.DeadLetterSuffix)
	}
	link, err := runToPrepare(r.Hub, key)
	if err != nil {
		return err
	}
	link.rules, link.maxBytes = link.currentRules(), r.Hub.Limits().MessageBytes
	_, to := endsOf(&link.spec, w.direction)
	if to.Speaks().IsMQTT() {
		to.MQTT.ClientID, to.MQTT.CleanSession, to.MQTT.StateTopic = "re"+link.identity(opposite(w.direction)), true, ""
	}
	t.letters.queue, err = link.newEnd(opposite(w.direction))
	return err
}

// Close ends the connections.
func (r *Returner) Close() {
	for _, t := range r.targets {
		t.letters.close()
		t.stop()
		if t.letters.queue != nil {
			t.letters.queue.Close()
		}
	}
}
