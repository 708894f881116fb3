package atom

import (
	"cmp"
	"net/url"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/namespace"
)

// elements are the settings in the description of each kind, in the order of the service.
var elements = map[namespace.Kind][]string{
	namespace.Queue: {
		"LockDuration", "MaxSizeInMegabytes", "RequiresDuplicateDetection", "RequiresSession", "DefaultMessageTimeToLive", "DeadLetteringOnMessageExpiration",
		"DuplicateDetectionHistoryTimeWindow", "MaxDeliveryCount", "EnableBatchedOperations", "AuthorizationRules", "Status", "ForwardTo", "UserMetadata",
		"SupportOrdering", "AutoDeleteOnIdle", "EnablePartitioning", "ForwardDeadLetteredMessagesTo", "EnableExpress", "MaxMessageSizeInKilobytes",
	},
	namespace.Topic: {
		"DefaultMessageTimeToLive", "MaxSizeInMegabytes", "RequiresDuplicateDetection", "DuplicateDetectionHistoryTimeWindow", "EnableBatchedOperations",
		"AuthorizationRules", "Status", "UserMetadata", "SupportOrdering", "AutoDeleteOnIdle", "EnablePartitioning", "EnableExpress", "MaxMessageSizeInKilobytes",
	},
	namespace.Subscription: {
		"LockDuration", "RequiresSession", "DefaultMessageTimeToLive", "DeadLetteringOnMessageExpiration", "DeadLetteringOnFilterEvaluationExceptions",
		"MaxDeliveryCount", "EnableBatchedOperations", "Status", "ForwardTo", "UserMetadata", "ForwardDeadLetteredMessagesTo", "AutoDeleteOnIdle",
	},
}

// fieldsOf returns pointers to settings by the names of their elements.
func fieldsOf(s *namespace.Settings) map[string]any {
	return map[string]any{
		"AuthorizationRules":                        &s.Keys,
		"AutoDeleteOnIdle":                          &s.AutoDeleteOnIdle,
		"DeadLetteringOnFilterEvaluationExceptions": &s.DeadLettersFilterErrors,
		"DeadLetteringOnMessageExpiration":          &s.DeadLettersExpired,
		"DefaultMessageTimeToLive":                  &s.TTL,
		"DuplicateDetectionHistoryTimeWindow":       &s.DuplicateWindow,
		"EnableBatchedOperations":                   &s.Batched,
		"EnableExpress":                             &s.Express,
		"EnablePartitioning":                        &s.Partitioned,
		"ForwardDeadLetteredMessagesTo":             &s.ForwardDeadLettersTo,
		"ForwardTo":                                 &s.ForwardTo,
		"LockDuration":                              &s.LockDuration,
		"MaxDeliveryCount":                          &s.MaxDeliveries,
		"MaxMessageSizeInKilobytes":                 &s.MaxMessageKilobytes,
		"MaxSizeInMegabytes":                        &s.MaxMegabytes,
		"RequiresDuplicateDetection":                &s.DetectsDuplicates,
		"RequiresSession":                           &s.RequiresSession,
		"Status":                                    &s.Status,
		"SupportOrdering":                           &s.Ordered,
		"UserMetadata":                              &s.UserMetadata,
	}
}

// standardKilobytes is shown as the size of the largest message of an entity without a limit of its own.
const standardKilobytes = 256

// A nodeError is an invalid value, with its place.
type nodeError struct {
	at    *node
	cause error
}

func (e nodeError) Error() string { return e.cause.Error() }
func (e nodeError) Unwrap() error { return e.cause }

func (n *node) mustBe(what string) error {
	return nodeError{n, invalid("%s must be %s, not %.64q", n.name, what, n.text)}
}

// decodeSettings sets those settings that a description has. An empty element counts as absent, and unknown elements are ignored.
func decodeSettings(description *node, kind namespace.Kind, s *namespace.Settings) error {
	fields := fieldsOf(s)
	for _, name := range elements[kind] {
		n := description.child(name)
		if n == nil {
			continue
		}
		if keys, ok := fields[name].(*[]namespace.Key); ok {
			*keys = decodeKeys(n)
		} else if err := decodeValue(n, fields[name]); err != nil {
			return err
		}
	}
	s.Status, s.ForwardTo, s.ForwardDeadLettersTo = strings.TrimSpace(s.Status), strings.TrimSpace(s.ForwardTo), strings.TrimSpace(s.ForwardDeadLettersTo)
	return nil
}

func decodeValue(n *node, field any) (err error) {
	text := strings.TrimSpace(n.text)
	if len(n.children) > 0 {
		return nodeError{n, invalid("%s must be a single value", n.name)}
	} else if text == "" {
		return nil
	}
	switch field := field.(type) {
	case *string:
		*field = n.text
	case *bool:
		if *field, err = strconv.ParseBool(text); err != nil {
			return n.mustBe("true or false")
		}
	case *int64:
		if *field, err = strconv.ParseInt(text, 10, 64); err != nil {
			return n.mustBe("a whole number")
		}
	case *time.Duration:
		var ok bool
		if *field, ok = parseDuration(text); !ok {
			return n.mustBe("a duration of ISO 8601, such as PT1M30S")
		}
	}
	return nil
}

func decodeKeys(rules *node) (keys []namespace.Key) {
	for _, rule := range rules.children {
		k := namespace.Key{Name: rule.textOf("KeyName"), Primary: rule.textOf("PrimaryKey"), Secondary: rule.textOf("SecondaryKey")}
		for _, right := range rule.child("Rights").all() {
			k.Rights = append(k.Rights, strings.TrimSpace(right.text))
		}
		keys = append(keys, k)
	}
	return keys
}

func (w *writer) keys(keys []namespace.Key) {
	for _, k := range keys {
		w.element("AuthorizationRule", func() {
			w.value("ClaimType", "SharedAccessKey")
			w.value("ClaimValue", "None")
			w.element("Rights", func() {
				for _, right := range k.Rights {
					w.value("AccessRights", right)
				}
			})
			w.value("KeyName", k.Name)
			w.optional("PrimaryKey", k.Primary)
			w.optional("SecondaryKey", k.Secondary)
		}, "i:type", "SharedAccessAuthorizationRule")
	}
}

// optional writes a text unless it is empty.
func (w *writer) optional(name, text string) {
	if text != "" {
		w.value(name, text)
	}
}

func descriptionOf(kind namespace.Kind) string { return kind.String() + "Description" }

// writeEntity writes an entry with the settings and the counts of an entity.
func (r *request) writeEntity(e *namespace.Entity, c namespace.Counts) {
	w, s := &r.out, e.Settings()
	s.Keys, s.MaxMessageKilobytes = r.ns.Keys(e), cmp.Or(s.MaxMessageKilobytes, standardKilobytes)
	for _, address := range [...]*string{&s.ForwardTo, &s.ForwardDeadLettersTo} {
		if *address != "" && !strings.Contains(*address, "://") {
			*address = (&url.URL{Scheme: "sb", Host: r.Host, Path: "/" + strings.Trim(*address, "/")}).String()
		}
	}
	created, updated := e.Times()
	fields := fieldsOf(&s)
	r.writeEntry(entry{e.Name, e.Title(), descriptionOf(e.Kind), created, updated}, func() {
		for _, name := range elements[e.Kind] {
			switch field := fields[name].(type) {
			case *[]namespace.Key:
				w.value("IsAnonymousAccessible", false)
				w.element(name, func() { w.keys(*field) })
			case *string:
				w.optional(name, *field)
			default:
				w.value(name, reflect.ValueOf(field).Elem().Interface())
			}
		}
		w.value("EntityAvailabilityStatus", "Available")
		w.value("CreatedAt", created)
		w.value("UpdatedAt", updated)
		var accessed time.Time // the broker does not keep it
		if c.InUse {
			accessed = time.Now()
		} else if e.Kind == namespace.Subscription {
			accessed = updated
		}
		w.value("AccessedAt", accessed)
		w.counts(e.Kind, c)
	})
}

func (w *writer) counts(kind namespace.Kind, c namespace.Counts) {
	w.value("SizeInBytes", c.Bytes)
	if kind == namespace.Topic {
		w.value("SubscriptionCount", c.Subscriptions)
		w.value("SqlFilterCount", c.SQLFilters)
		w.value("CorrelationFilterCount", c.CorrelationFilters)
	} else {
		w.value("MessageCount", c.Active+c.Scheduled+c.DeadLetters+c.InTransfer)
	}
	w.element("CountDetails", func() {
		w.value("d2p1:ActiveMessageCount", c.Active)
		w.value("d2p1:DeadLetterMessageCount", c.DeadLetters)
		w.value("d2p1:ScheduledMessageCount", c.Scheduled)
		w.value("d2p1:TransferMessageCount", c.InTransfer)
		w.value("d2p1:TransferDeadLetterMessageCount", 0)
	}, "xmlns:d2p1", countsSpace)
}

// find returns the entity of the request, which the user may manage. A user with any permission for a name may learn that it is free.
func (r *request) find(kind namespace.Kind) (*namespace.Entity, error) {
	e, err := r.ns.Find(r.Context(), r.path)
	if err == nil && e.Kind != kind && (kind != 0 || e.Kind == namespace.Subscription) {
		err = namespace.ErrNotFound(r.path)
	}
	switch {
	case err == nil:
		return e, r.ns.MayManage(e)
	case kind == 0:
		return nil, cmp.Or(r.ns.Access.See(auth.OnQueue, r.path), err)
	}
	return nil, cmp.Or(r.ns.MayManage(&namespace.Entity{Kind: kind, Name: r.path}), err)
}

func (r *request) getEntity() error {
	e, err := r.find(r.kind)
	if r.kind == 0 && errcode.CodeOf(err) == errcode.NotFound {
		r.writeFeed("Publicly Listed Services", page{top: defaultTop}, false, func() {}) // how the service says so
		return nil
	} else if err != nil {
		return err
	}
	c, err := r.ns.Count(e)
	r.writeEntity(e, c)
	return err
}

func (r *request) listEntities() error {
	p, err := r.page()
	if err = cmp.Or(r.mayManageSome(), err); err != nil {
		return err
	}
	var topic *namespace.Entity
	if r.kind == namespace.Subscription {
		if topic, err = r.ns.FindKind(r.Context(), namespace.Topic, r.path); err != nil {
			return cmp.Or(r.ns.Access.See(auth.OnExchange, r.path), err)
		} else if err := r.ns.Access.See(auth.OnExchange, topic.Name); err != nil {
			return err
		}
	}
	entities, err := r.ns.List(r.Context(), r.kind, topic, p.skip, p.top+1)
	r.writeFeed(r.kind.String()+"s", p, len(entities) > p.top, func() {
		for i := 0; i < min(len(entities), p.top) && err == nil; i++ {
			var c namespace.Counts
			c, err = r.ns.Count(entities[i])
			r.writeEntity(entities[i], c)
			err = cmp.Or(err, r.Context().Err())
		}
	})
	return err
}

func (r *request) putEntity() error {
	description, err := r.readDescription()
	if err != nil {
		return err
	}
	d := namespace.Definition{
		Kind: r.kind, Path: r.path, Settings: namespace.Defaults(),
		Sender: r.sender("ServiceBusSupplementaryAuthorization"), DeadLetterSender: r.sender("ServiceBusDlqSupplementaryAuthorization"),
	}
	if d.Kind == 0 {
		if d.Kind = namespace.Queue; description.name == descriptionOf(namespace.Topic) {
			d.Kind = namespace.Topic
		}
	}
	if description.name != descriptionOf(d.Kind) {
		return invalid("this path cannot have a %.64s", description.name)
	}
	if r.isUpdate() {
		return r.replaceEntity(d, description)
	}
	if rule := description.child("DefaultRuleDescription"); rule != nil && d.Kind == namespace.Subscription {
		d.Rules = make([]namespace.Rule, 1)
		d.Rules[0], err = decodeRule(rule, cmp.Or(rule.textOf("Name"), namespace.DefaultRule))
	}
	if err := cmp.Or(err, decodeSettings(description, d.Kind, &d.Settings)); err != nil {
		return err
	}
	e, err := r.ns.Create(r.Context(), d)
	if err == nil {
		r.writeEntity(e, namespace.Counts{})
	}
	return err
}

// replaceEntity gives the settings that a description lacks their defaults, except those that cannot change.
func (r *request) replaceEntity(d namespace.Definition, description *node) error {
	e, err := r.find(d.Kind)
	if err != nil {
		return err
	}
	was := e.Settings()
	d.KeepFixed(d.Kind, was) //nolint:errcheck // the defaults may differ
	d.ConfiguredRules = was.ConfiguredRules
	if err := decodeSettings(description, d.Kind, &d.Settings); err != nil {
		return err
	}
	if was.MaxMessageKilobytes == 0 && d.MaxMessageKilobytes == standardKilobytes { // the client returns what it has read
		d.MaxMessageKilobytes = 0
	}
	if e, err = r.ns.Replace(r.Context(), d); err != nil {
		return err
	}
	c, _ := r.ns.Count(e) // the change is made, also if the queue's leader does not answer
	r.writeEntity(e, c)
	return nil
}

func (r *request) deleteEntity() error {
	e, err := r.find(r.kind)
	if err != nil {
		return err
	}
	return r.ns.Delete(r.Context(), e.Kind, e.Name)
}
