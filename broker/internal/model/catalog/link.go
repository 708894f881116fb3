package catalog

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/model/selector"
	"github.com/turnstone-mq/turnstone/broker/internal/model/template"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func checkLink(s *object.LinkSpec) error {
	if err := cmp.Or(s.Check(), checkLinkEnd("source", &s.Source), checkLinkEnd("target", &s.Target)); err != nil {
		return err
	}
	if err := CheckName(s.User); err != nil {
		return fmt.Errorf("user %w", err)
	}
	for i, t := range s.Topics {
		for _, filter := range []string{t.SourcePrefix + t.Filter, t.TargetPrefix + t.Filter} {
			if err := topic.CheckFilter(filter, 0); err != nil {
				return fmt.Errorf("topics[%d]: filter %.200q: %w", i, filter, err)
			}
		}
	}
	for _, set := range s.Federation.Sets {
		if err := CheckName(set); err != nil {
			return fmt.Errorf("federation.sets: a name %w", err)
		}
	}
	slices.Sort(s.Federation.Sets)
	s.Federation.Sets = slices.Compact(s.Federation.Sets)
	if s.Selector != "" {
		if _, err := selector.Compile(s.Selector, selector.DefaultLimits); err != nil {
			return fmt.Errorf("selector: %w", err)
		}
	}
	return nil
}

func checkLinkEnd(side string, e *object.LinkEnd) error {
	for field, name := range map[string]string{"topic": e.Topic, "mqtt.stateTopic": e.MQTT.StateTopic} {
		if err := topic.CheckName(name, 0); err != nil && name != "" {
			return fmt.Errorf("%s.%s: %w", side, field, err)
		}
	}
	if e.Speaks() == object.LinkHTTP {
		if _, err := template.ParseWebhook(e, template.Parse); err != nil {
			return fmt.Errorf("%s.%w", side, err)
		}
	}
	if e.Speaks() != object.LinkLocal {
		return nil // another broker has arguments of its own
	}
	if err := checkQueueArguments(e.QueueArguments, KeepUnknown); err != nil {
		return fmt.Errorf("%s.queueArguments: %w", side, err)
	}
	return nil
}

// admitLink gives a valid link the stored secrets that it asks for, or returns why it cannot be stored now.
func (d *Draft) admitLink(o *object.Object) error {
	if err := RestoreSecrets(o, d.get(o.Key), d.sealer); err != nil {
		return err
	}
	s := Stored[object.LinkSpec](o)
	if way := d.wayBack(o.VirtualHost, &s); way != "" && !s.Paused {
		return fmt.Errorf("the link would feed its own source, since %s: name another target, such as a target.queue", way)
	}
	return nil
}

// wayBack describes how the messages of a link in a virtual host would return to its source; empty if they would not.
func (d *Draft) wayBack(vhost string, s *object.LinkSpec) string {
	from, to := &s.Source, &s.Target
	host := cmp.Or(from.VirtualHost, vhost)
	switch {
	case s.Mode == object.LinkFederate || !slices.Equal(from.URLs, to.URLs) || host != cmp.Or(to.VirtualHost, vhost):
	case from.Queue != "" && from.Queue == to.Queue, from.Address != "" && from.Address == to.Address:
		return "both ends are the same queue"
	case to.Queue != "" || to.Address != "":
	case len(s.Topics) > 0:
		return wayBackOfTopics(s)
	case to.Exchange+to.RoutingKey+to.Topic == "":
		return "each message keeps its exchange and its key"
	case from.Exchange != "" && from.Exchange == to.Exchange && (to.RoutingKey == "" || to.RoutingKey == from.RoutingKey):
		return fmt.Sprintf("it reads and writes exchange %q with the same keys", to.Exchange)
	case len(from.URLs) == 0 && d.routes(host, to, from.Queue):
		return fmt.Sprintf("queue %q is bound to exchange %q", from.Queue, to.Exchange)
	}
	return ""
}

func wayBackOfTopics(s *object.LinkSpec) string {
	if s.Target.Exchange+s.Target.RoutingKey != "" {
		return ""
	}
	for _, written := range s.Topics {
		output := cmp.Or(s.Target.Topic, written.TargetPrefix+written.Filter)
		for _, read := range s.Topics {
			isForward := written.Goes(object.LinkForward) && read.Goes(object.LinkForward)
			isReverse := written.Goes(object.LinkReverse) && read.Goes(object.LinkReverse)
			if isForward && topic.Overlap(output, read.SourcePrefix+read.Filter) ||
				isReverse && topic.Overlap(written.SourcePrefix+written.Filter, read.TargetPrefix+read.Filter) {
				return fmt.Sprintf("it publishes topics that its filter %q matches", read.Filter)
			}
		}
	}
	return ""
}

// routes reports whether a binding leads a target's messages to a queue. The link finds longer ways when it runs.
func (d *Draft) routes(vhost string, to *object.LinkEnd, queue string) bool {
	exchange := d.get(object.Key{Kind: object.KindExchange, VirtualHost: vhost, Name: to.Exchange})
	isFanout := exchange != nil && Stored[object.ExchangeSpec](exchange).Type == object.ExchangeFanout
	return slices.ContainsFunc(d.childrenOf(object.Key{Kind: object.KindQueue, VirtualHost: vhost, Name: queue}), func(k object.Key) bool {
		if k.Kind != object.KindBinding || d.get(k) == nil {
			return false
		}
		b := Stored[object.BindingSpec](d.get(k))
		return b.Source == to.Exchange && len(b.Arguments) == 0 && (isFanout || to.RoutingKey != "" && to.RoutingKey == b.RoutingKey)
	})
}

// pauseLinks pauses the links of a deleted user. A running link would act as the next user with the same name, and deleting the link
// would delete its waiting messages.
func (d *Draft) pauseLinks(user string) {
	if d.count(object.KindLink) > 0 {
		stopAllOf(d, object.KindLink, user, func(s *object.LinkSpec) (string, *bool) { return s.User, &s.Paused })
	}
}

// stopAllOf sets a flag in the objects of a kind that act as a user. The user is the first field of their specs.
func stopAllOf[S any](d *Draft, kind object.Kind, user string, fields func(*S) (user string, isStopped *bool)) {
	begin := append(append([]byte(`{"user":`), encode(user)...), ',') // of the stored form; it spares the decoding of all objects
	var keys []object.Key
	for o := range d.byKind[kind] {
		if bytes.HasPrefix(o.Spec, begin) {
			keys = append(keys, o.Key)
		}
	}
	slices.SortFunc(keys, object.Key.Compare)
	for _, k := range keys {
		now := d.get(k)
		if now == nil {
			continue
		}
		s, stopped := Stored[S](now), *now
		if actsAs, isStopped := fields(&s); actsAs == user && !*isStopped {
			*isStopped = true
			stopped.Spec, stopped.Revision, stopped.ID = encode(s), 0, 0
			d.put(stopped, nil)
		}
	}
}
