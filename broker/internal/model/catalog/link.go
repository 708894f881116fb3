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

// maxLinks is how many links a broker may have.
const maxLinks = 2000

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

// admitLink gives a valid link the stored secrets that it asks for, or returns why it cannot be stored now; nil for other kinds.
func (d *Draft) admitLink(o *object.Object) error {
	if o.Kind != object.KindLink {
		return nil
	}
	var stored object.LinkSpec
	if before := d.get(o.Key); before != nil {
		stored = Stored[object.LinkSpec](before)
	} else if d.links >= maxLinks {
		return fmt.Errorf("the broker has %d links, which is the maximum: delete one", maxLinks)
	}
	s := Stored[object.LinkSpec](o)
	if err := s.RestoreSecrets(stored); err != nil {
		return err
	}
	o.Spec = encode(s)
	return s.Check() // a new certificate may not fit the stored key
}

// pauseLinks pauses the links of a deleted user. A running link would act as the next user with the same name, and deleting the link
// would delete its waiting messages.
func (d *Draft) pauseLinks(user string) {
	if d.links > 0 {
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
