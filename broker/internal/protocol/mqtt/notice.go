package mqtt

import (
	"errors"

	"github.com/turnstone-mq/turnstone/broker/internal/hub/dialect"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

// reportRefusal sends the dialect's notice about a refusal, and returns its KeepsConnection. It completes the refusal.
func (c *connection) reportRefusal(r dialect.Refusal) (keepsConnection bool) {
	d, ok := c.Host.Dialect().(dialect.Refusals)
	if !ok || !isFinal(r.Err) {
		return false
	}
	r.Access, r.Address = c.Access, c.Address()
	n := d.Refused(new(r))
	if n.Topic != "" && c.subscribesTo(n.Topic) {
		c.respond(n.Topic, n.Payload)
	}
	return n.KeepsConnection
}

// subscribesTo reports whether a subscription of the session matches a topic.
func (c *connection) subscribesTo(name string) bool {
	return c.session.HasFilter(func(whole string) bool {
		kind, filter, _ := topic.Parse(whole)
		return kind != topic.OfQueue && topic.Match(filter, name)
	})
}

// isFinal reports whether an error is a judgement about a request, which the client need not repeat.
func isFinal(err error) bool {
	code := errcode.CodeOf(err)
	return code != 0 && code != errcode.Unavailable || errors.As(err, new(*packet.Error))
}
