package management

import (
	"cmp"
	"context"
	"iter"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/service/inproc"
)

// retainedBatch is how many retained messages are deleted at a time.
const retainedBatch = 512

// Retained lists the retained messages of one virtual host that match Query.Filter, always in the order of their topics.
// It needs the permission to subscribe to the filter. Query.Name is matched with the topic. Unlike other lists it is read
// again while it is yielded, so its items can differ from its counts.
func (s *Service) Retained(c *Caller, q Query) (out List[client.Message], err error) {
	user, err := s.client(c, q.VirtualHost)
	if err != nil {
		return out, err
	}
	if !selects(q.Sort, "topic") || q.Reverse {
		return out, errcode.Errorf(errcode.Invalid, "retained messages are always in the ascending order of their topics; the fields are [topic]")
	}
	filter, denied := user.Filter(cmp.Or(q.Filter, "#"))
	matches, badName := NameFilter(q)
	render, badTruncate := renderingOf(q.Truncate, client.Plain)
	if err := cmp.Or(denied, badName, badTruncate); err != nil {
		return out, err
	}
	all, err := filter.Retained(context.Background())
	if err != nil {
		return out, err
	}
	filtered, total := 0, 0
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
			loaded := user.Host().LoadRetained([]*message.Message{m})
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
	user, err := s.client(c, vhost)
	if err != nil {
		return out, err
	}
	batch := user.NewBatch(ctx, message.MQTT)
	topics, err := retainedTopics(ctx, s.hub.Configuration(), user, batch, filter)
	if err != nil {
		return out, err
	}
	var problem error // the first
	count := func(refusal error) {
		if refusal == nil {
			out.Messages++
		} else {
			out.Refused, problem = out.Refused+1, cmp.Or(problem, refusal)
		}
	}
	flush := func() {
		for _, refusal := range batch.Publish() {
			count(refusal)
		}
	}
	for name := range topics {
		if ctx.Err() != nil {
			break
		}
		if err := batch.ClearRetained(name); err != nil {
			count(err)
		} else if batch.Len() == retainedBatch || batch.MustWait() {
			flush()
		}
	}
	if flush(); out.Messages == 0 {
		return out, problem
	}
	s.options.logAction(c, "retained messages deleted", "vhost", user.Host().Name(), "filter", filter, "messages", out.Messages)
	return out, nil
}

// retainedTopics returns the topics with a retained message that the filter of a deletion matches.
func retainedTopics(ctx context.Context, c *config.Config, user *inproc.Client, batch *inproc.Batch, filter string) (iter.Seq[string], error) {
	if strings.ContainsAny(filter, "+#") {
		topics, err := user.Filter(filter)
		if err != nil {
			return nil, err
		}
		all, err := topics.Retained(ctx)
		return Map(all, (*message.Message).Topic), err
	}
	if err := checkTopic(&c.Limits, filter); err != nil {
		return nil, err
	}
	if err := batch.Check(c.MQTT.Exchange, filter); err != nil {
		return nil, err // a user without the permission learns nothing
	}
	return func(yield func(string) bool) {
		if user.Host().Retained().Has(filter) {
			yield(filter)
		}
	}, user.Host().CatchUpRetained(ctx, filter)
}
