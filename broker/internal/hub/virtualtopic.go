package hub

import (
	"context"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/model/wildcard"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A queue whose name belongs to a virtual topic of its virtual host gets an ordinary binding to that topic. It gets
// it with its declaration, so that it collects messages before its first consumer.

// VirtualTopicOf returns the topic whose messages a queue gets by its name, which may have wildcards; empty for none.
func (qs *Queues) VirtualTopicOf(queue string) string {
	for _, v := range qs.host.Conventions().VirtualTopics {
		words := strings.Count(v.Prefix, ".")
		parts := strings.SplitN(queue, ".", words+1)
		if len(parts) <= words {
			continue
		}
		topic := parts[words]
		if prefix := strings.TrimSuffix(queue, topic); wildcard.Matches(v.Prefix, prefix) && !wildcard.In(prefix) && wildcard.Matches(v.Name, topic) {
			return topic
		}
	}
	return ""
}

// missingVirtualBinding returns the binding of a queue to its virtual topic, unless the queue has it or needs none. For a client, which
// may be nil, it is also missing if it rests on others alone.
func (qs *Queues) missingVirtualBinding(access *auth.Access, queue string) (b Binding, missing bool) {
	topic := qs.VirtualTopicOf(queue)
	if topic == "" {
		return b, false
	}
	b = Binding{Source: qs.hub.Configuration().MQTT.Exchange, Destination: queue, Key: wildcard.BindingKey(topic), ImplicitDestination: true}
	same := func(has Binding) bool {
		return has.Source == b.Source && has.Key == b.Key && (access == nil || !has.Lacks(access))
	}
	return b, !slices.ContainsFunc(qs.host.Exchanges.BindingsOf(queue), same)
}

// mayReadVirtualTopic returns why a client may not create a queue of a virtual topic; nil for other queues.
func (qs *Queues) mayReadVirtualTopic(access *auth.Access, queue string) error {
	if b, missing := qs.missingVirtualBinding(nil, queue); missing {
		return qs.host.Exchanges.MayRead(access, b)
	}
	return nil
}

// BindVirtualTopic binds a queue to its virtual topic, if it has one that the client may read.
func (qs *Queues) BindVirtualTopic(ctx context.Context, access *auth.Access, queue string, origin uint64) error {
	b, missing := qs.missingVirtualBinding(access, queue)
	if !missing {
		return nil
	}
	b.Origin = origin
	if err := qs.host.Exchanges.MayRead(access, b); errcode.CodeOf(err) == errcode.Refused {
		return nil // an existing queue can be used without its topic
	} else if err != nil {
		return err
	}
	return qs.host.Exchanges.Bind(ctx, access, b)
}

// bindVirtualTopics binds the queues that an application of objects has created.
func (h editor) bindVirtualTopics(ctx context.Context, results []object.Result) error {
	var changes []object.Change
	for _, r := range results {
		if r.Outcome != object.Created {
			continue
		}
		v, q := h.queueOf(r.Key)
		if q == nil {
			continue
		}
		if b, missing := v.Queues.missingVirtualBinding(nil, q.Name()); missing {
			o, err := object.New(object.KindBinding, v.Name(), b.spec().Name(), b.spec())
			if err != nil {
				return err
			}
			changes = append(changes, object.Change{Object: o})
		}
	}
	if len(changes) == 0 {
		return nil
	}
	_, err := h.applyInPortions(ctx, h.clientRequest(changes...))
	return err
}
