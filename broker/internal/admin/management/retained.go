package management

import (
	"cmp"
	"context"
	"iter"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/retain"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// retainedBatch is how many retained messages are read, or deleted, at a time.
const retainedBatch = 512

// subscribable returns a topic filter as topic policies rename it; an error if the user may not subscribe to it.
func (s *Service) subscribable(v *hub.VirtualHost, access *auth.Access, filter string) (string, error) {
	if err := topic.CheckFilter(filter, s.hub.Limits().TopicLevels); err != nil {
		return "", errcode.Errorf(errcode.BadTopic, "filter '%.200s' %v", filter, err)
	}
	renamed, err := access.RenameFilter(filter)
	if err != nil {
		return "", errcode.Errorf(errcode.BadTopic, "%v", err)
	}
	if kind, _, err := topic.Parse(renamed); err != nil || kind != topic.Plain {
		return "", errcode.Errorf(errcode.BadTopic, "filter '%.200s' is shared, exclusive or of a queue, which needs an MQTT connection", filter)
	}
	return renamed, v.MaySubscribe(access, renamed)
}

// readable returns a function that reports whether a subscriber of a filter gets a message. With mqtt.subscribe: filter, a
// user may subscribe to more than it may read.
func readable(access *auth.Access, filter string) func(*message.Message) bool {
	all := access.Subscribe(filter) == nil
	return func(m *message.Message) bool { return all || access.Subscribe(m.Topic()) == nil }
}

// retained yields the retained messages that a subscriber of a filter gets, in the order of their topics. Large ones are stubs.
func retained(v *hub.VirtualHost, access *auth.Access, filter string) iter.Seq[*message.Message] {
	return func(yield func(*message.Message) bool) {
		mayRead, now := readable(access, filter), time.Now().UnixMilli()
		var page []*message.Message
		for at, more := (retain.Cursor{}), true; more; {
			page, at, more = v.Retained().Match(filter, at, retainedBatch)
			for _, m := range page {
				if (m.Expiry == 0 || m.Expiry > now) && mayRead(m) && !yield(m) {
					return
				}
			}
		}
	}
}

// Retained lists the retained messages of one virtual host that match Query.Filter, always in the order of their topics.
// It needs the permission to subscribe to the filter. Query.Name is matched with the topic. Unlike other lists it is read
// again while it is yielded, so its items can differ from its counts.
func (s *Service) Retained(c *Caller, q Query) (out List[client.Message], err error) {
	v, access, err := s.connect(c, q.VirtualHost)
	if err != nil {
		return out, err
	}
	if !selects(q.Sort, "topic") || q.Reverse {
		return out, errcode.Errorf(errcode.Invalid, "retained messages are always in the order of their topics")
	}
	filter, denied := s.subscribable(v, access, cmp.Or(q.Filter, "#"))
	matches, badName := matcherOf(q)
	render, badTruncate := renderingOf(q.Truncate, client.Plain)
	if err := cmp.Or(denied, badName, badTruncate); err != nil {
		return out, err
	}
	if err := v.CatchUpRetained(context.Background(), filter); err != nil {
		return out, err
	}
	all, filtered, total := retained(v, access, filter), 0, 0
	for m := range all {
		if total++; matches(m.Topic()) {
			filtered++
		}
	}
	paging, from, to, err := pageOf(q, filtered, total)
	return List[client.Message]{paging, func(yield func(client.Message) bool) {
		i := 0
		for m := range all {
			if !matches(m.Topic()) {
				continue
			}
			if i++; i > to {
				return
			} else if i <= from {
				continue
			}
			loaded := v.LoadRetained([]*message.Message{m})
			if len(loaded) == 0 {
				continue
			}
			shown, reserved := render.describeNext(c, loaded[0])
			more := yield(shown)
			if c.Release(reserved); !more {
				return
			}
		}
	}}, err
}

// DeleteRetained deletes the retained messages that match a filter as an MQTT client does: it publishes an empty retained
// message to each topic, which subscribers get. It needs the permission to publish to each, and for a filter with wildcards
// the permission to subscribe. Messages that may not be deleted are counted; if there are no others, that is an error.
func (s *Service) DeleteRetained(ctx context.Context, c *Caller, vhost, filter string) (out client.Removed, err error) {
	v, access, err := s.connect(c, vhost)
	if err != nil {
		return out, err
	}
	p := s.newSender(ctx, v, access, message.MQTT)
	topics, err := s.retainedTopics(ctx, v, access, p, filter)
	if err != nil {
		return out, err
	}
	var problem error // the first
	flush := func() {
		for _, r := range p.flush() {
			out.Messages, out.Refused, problem = out.Messages-1, out.Refused+1, cmp.Or(problem, refusalOf(r))
		}
	}
	for name := range topics {
		if ctx.Err() != nil {
			break
		}
		if err := s.clearRetained(p, name); err != nil {
			out.Refused, problem = out.Refused+1, cmp.Or(problem, err)
		} else if out.Messages++; p.token%retainedBatch == 0 {
			flush()
		}
	}
	if flush(); out.Messages == 0 {
		return out, problem
	}
	s.logAction(c, "retained messages deleted", "vhost", v.Name(), "filter", filter, "messages", out.Messages)
	return out, nil
}

// retainedTopics returns the topics with a retained message that the filter of a deletion matches.
func (s *Service) retainedTopics(ctx context.Context, v *hub.VirtualHost, access *auth.Access, p *sender, filter string) (iter.Seq[string], error) {
	if strings.ContainsAny(filter, "+#") {
		filter, err := s.subscribable(v, access, filter)
		if err != nil {
			return nil, err
		}
		return func(yield func(string) bool) {
			for m := range retained(v, access, filter) {
				if !yield(m.Topic()) {
					return
				}
			}
		}, v.CatchUpRetained(ctx, filter)
	}
	if err := s.checkTopic(filter); err != nil {
		return nil, err
	}
	if _, err := p.publisher.Route([]byte(s.hub.Configuration().MQTT.Exchange), []byte(filter)); err != nil {
		return nil, err // a user without the permission learns nothing
	}
	return func(yield func(string) bool) {
		if v.Retained().Has(filter) {
			yield(filter)
		}
	}, v.CatchUpRetained(ctx, filter)
}

// clearRetained adds the message that clears a topic to a sender's batch.
func (s *Service) clearRetained(p *sender, name string) error {
	route, err := p.publisher.Route([]byte(s.hub.Configuration().MQTT.Exchange), []byte(name))
	if err != nil {
		return err
	}
	if route.Key != name || route.Limits.RetainForbidden {
		return errcode.Errorf(errcode.Refused, "cannot delete retained message of '%s': a topic policy renames the topic or forbids retained messages", name)
	}
	_, err = p.add(route, &message.Message{Exchange: route.Exchange, Key: route.Key, Encoding: message.MQTT, Retain: true}, nil)
	return err
}
