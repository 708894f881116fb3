package amqp091

import (
	"bytes"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
)

// Publishers send the same basic.publish over and over, each time with another header and body. A method that equals the
// last one, byte for byte, is not decoded, looked up and checked again: a message whose frames are all there costs a
// comparison and the reading of its header. One with another method, usually for its key, also costs a lookup of its route.

// lastPublish is the last basic.publish of a channel. Its bytes stay until the next one, which cannot come before the content of
// this one is complete.
type lastPublish struct {
	frame  []byte // all of it; empty before the first, and after one that was refused
	method frame.BasicPublish
	route  *hub.Route // where it leads; nil until it was asked for
}

// decode decodes a basic.publish and remembers it.
func (l *lastPublish) decode(f frame.Frame) error {
	l.frame, l.route = f.Append(l.frame[:0]), nil
	err := l.method.Decode(f.Of(l.frame)[frame.IDSize:])
	if err == nil && l.method.Immediate {
		err = errorf(frame.NotImplemented, "immediate=true")
	}
	if err != nil {
		l.frame = l.frame[:0]
	}
	return err
}

// replace remembers the basic.publish that src begins with. It reports false, and changes nothing, if there is none or decode would
// refuse it.
func (l *lastPublish) replace(src []byte, channel uint16, maxSize int) bool {
	var m frame.BasicPublish
	n := frame.CutPublish(src, channel, maxSize, &m)
	if n == 0 || m.Immediate {
		return false
	}
	l.frame, l.route = append(l.frame[:0], src[:n]...), nil
	frame.CutPublish(l.frame, channel, maxSize, &l.method) // the method must not alias the read buffer
	return true
}

// publishWhole publishes a message of the current channel, if src begins with all of its remaining frames and nothing is unusual
// about them; zero otherwise. An error is one of the channel's method.
func (c *connection) publishWhole(src []byte) (n int, err error) {
	ch := c.current
	if ch == nil || c.state != open || ch.ending || ch.in.content.step == body {
		return 0, nil
	}
	var method []byte // empty if it has been handled
	if !ch.in.content.awaited() {
		last := &ch.in.last
		if repeated := len(last.frame) > 0 && bytes.HasPrefix(src, last.frame); !repeated && !last.replace(src, ch.number, c.frameMax) {
			return 0, nil
		}
		method = last.frame
	}
	p, payload, n := frame.CutContent(src[len(method):], ch.number, c.frameMax)
	if n == 0 || int64(len(payload)) > c.Config.Limits.MessageBytes {
		return 0, nil
	}
	ch.in.submitBeforeWait()
	if len(method) == 0 {
		ch.in.endContent()
	}
	return len(method) + n, ch.in.publishMessage(p, payload, false)
}

// route returns where the last method leads, and its further keys.
func (in *incoming) route(also []string) (r *hub.Route, err error) {
	l := &in.last
	if len(also) > 0 {
		return in.publisher.RouteKeys(l.method.Exchange, l.method.RoutingKey, also)
	}
	if l.route == nil {
		l.route, err = in.publisher.Route(l.method.Exchange, l.method.RoutingKey)
	} else {
		l.route, err = in.publisher.RouteAgain(l.route)
	}
	return l.route, err
}
