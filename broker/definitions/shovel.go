package definitions

import (
	"maps"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// shovelProtocols has the values of src-protocol and dest-protocol. Every version of RabbitMQ reaches itself by amqp091.
var shovelProtocols = map[object.LinkProtocol]string{object.LinkLocal: "amqp091", object.LinkAMQP091: "amqp091", object.LinkAMQP10: "amqp10"}

// queueLength is the value of src-delete-after for the messages that wait at the start.
const queueLength = "queue-length"

// amqp10Properties are the properties of AMQP 1.0 that a link can set. They have the same names in AMQP 0-9-1.
var amqp10Properties = []string{"content_encoding", "content_type", "correlation_id", "message_id", "reply_to"}

func (t *translation) shovel() {
	t.spec.AsClient = true
	t.shovelSource()
	t.shovelTarget()
	t.changes()
	t.prefetch("src-prefetch-count", "prefetch-count")
	switch key, after := t.take("src-delete-after", "delete-after"); after {
	case nil, "", "never":
	case queueLength:
		t.spec.Mode = object.LinkOnce
	default:
		n, ok := wholeNumber(after)
		if !ok || n == 0 {
			t.fail("%s must be never, %s or a number of messages from 1", key, queueLength)
		}
		t.spec.Mode, t.spec.MaxMessages = object.LinkOnce, n
	}
}

// shovelEnd takes the keys that both ends have. Side is src or dest.
func (t *translation) shovelEnd(side string, e *object.LinkEnd) {
	protocol := object.LinkProtocol(t.choice(side+"-protocol", "amqp091", "amqp10", "local"))
	t.uris(side+"-uri", protocol, e)
	if protocol == object.LinkAMQP10 {
		if e.Address = t.text(side + "-address"); e.Address == "" {
			t.fail("%s-address is required", side)
		}
		for _, key := range []string{"-queue", "-queue-args", "-predeclared", "-exchange", "-exchange-key"} {
			t.ignore(side+key, "AMQP 1.0 has only an address")
		}
		return
	}
	t.ignore(side+"-address", "only AMQP 1.0 has addresses")
	e.Queue, e.Exchange = t.text(side+"-queue"), t.text(side+"-exchange")
	switch {
	case e.Queue != "" && e.Exchange != "":
		t.fail("%[1]s-queue and %[1]s-exchange are mutually exclusive", side)
	case e.Queue != "":
		t.ignore(side+"-exchange-key", "it is for an exchange")
		e.QueueArguments, e.Predeclared = t.table(side+"-queue-args"), t.flag(side+"-predeclared")
	default:
		e.RoutingKey = t.text(side + "-exchange-key")
	}
}

func (t *translation) shovelSource() {
	e := &t.spec.Source
	if t.shovelEnd("src", e); e.Queue+e.Exchange+e.Address == "" {
		t.fail("src-queue or src-exchange is required")
	}
	if e.Exchange != "" {
		e.QueueArguments = t.table("src-queue-args")
		t.ignore("src-predeclared", "a link declares the queue in which it gathers the messages of an exchange")
	}
	if e.Speaks() == object.LinkAMQP091 {
		e.ConsumerArguments = t.table("src-consumer-args")
	}
	t.ignore("src-consumer-args", "only a source in another broker of AMQP 0-9-1 takes them")
	t.ignore("src-consumer-name", "a link chooses the tags of its consumers")
}

func (t *translation) shovelTarget() {
	e := &t.spec.Target
	toDefaultExchange, emptyKey := t.keys["dest-exchange"] == "", t.keys["dest-exchange-key"] == ""
	t.shovelEnd("dest", e)
	switch {
	case e.Queue != "" || e.Address != "":
	case toDefaultExchange && e.RoutingKey == "":
		t.fail("dest-exchange is empty: name the queue in dest-queue, or leave the key out to keep the exchange of each message")
	case toDefaultExchange:
		e.Queue, e.RoutingKey, e.Predeclared = e.RoutingKey, "", true
	case emptyKey:
		t.warn("an empty dest-exchange-key has no effect: messages keep their routing keys")
	}
	t.ignore("dest-queue-args", "it needs dest-queue")
	t.ignore("dest-predeclared", "it needs dest-queue")
}

// changes takes the keys that change messages.
func (t *translation) changes() {
	set := &t.spec.Set
	set.Trace = t.flag("dest-add-forward-headers", "add-forward-headers")
	set.Timestamp = t.flag("dest-add-timestamp-header", "add-timestamp-header")
	add := func(to *object.Arguments, name string, value any) {
		if *to == nil {
			*to = make(object.Arguments)
		}
		(*to)[name] = value
	}
	properties := func(settable []string, names ...string) {
		table := t.table(names...)
		for _, name := range keysOf(Pairs(table)) {
			if slices.Contains(settable, name) {
				add(&set.Properties, name, table[name])
			} else {
				t.warn("%s: %.40q has no effect: a link cannot set that property", names[0], name)
			}
		}
	}
	properties(slices.Collect(maps.Keys(object.LinkProperties)), "dest-publish-properties", "publish-properties")
	properties(amqp10Properties, "dest-properties")
	for _, key := range []string{"dest-application-properties", "dest-message-annotations"} {
		for name, value := range t.table(key) {
			add(&set.Headers, name, value)
		}
	}
}

func shovelOf(vhost string, s object.LinkSpec) Pairs {
	value := make(Pairs)
	for side, e := range map[string]*object.LinkEnd{"src": &s.Source, "dest": &s.Target} {
		value[side+"-protocol"], value[side+"-uri"] = shovelProtocols[e.Speaks()], urisOf(e)
		if len(e.URLs) == 0 {
			value[side+"-uri"] = localURI(vhost, s.User, e)
		}
		value.put(side+"-address", e.Address)
		value.put(side+"-queue", e.Queue)
		value.put(side+"-queue-args", e.QueueArguments)
		value.put(side+"-predeclared", e.Predeclared)
		value.put(side+"-exchange", e.Exchange)
		value.put(side+"-exchange-key", e.RoutingKey)
	}
	value.put("src-consumer-args", s.Source.ConsumerArguments)
	value.put("src-prefetch-count", int64(s.MaxInFlight))
	if s.Mode == object.LinkOnce {
		value["src-delete-after"] = queueLength
		value.put("src-delete-after", s.MaxMessages)
	}
	value.put("dest-add-forward-headers", s.Set.Trace)
	value.put("dest-add-timestamp-header", s.Set.Timestamp)
	if s.Target.Speaks() != object.LinkAMQP10 {
		value.put("dest-publish-properties", s.Set.Properties)
		return value
	}
	isAnnotation := func(name string) bool { return strings.HasPrefix(name, "x-") }
	value.put("dest-properties", textsOf(s.Set.Properties, func(name string) bool { return slices.Contains(amqp10Properties, name) }))
	value.put("dest-message-annotations", textsOf(s.Set.Headers, isAnnotation))
	value.put("dest-application-properties", textsOf(s.Set.Headers, func(name string) bool { return !isAnnotation(name) }))
	return value
}

// textsOf returns the selected entries whose values are texts. A shovel to AMQP 1.0 sets no other values.
func textsOf(table object.Arguments, selected func(name string) bool) object.Arguments {
	texts := maps.Clone(table)
	maps.DeleteFunc(texts, func(name string, value any) bool {
		_, isText := value.(string)
		return !isText || !selected(name)
	})
	return texts
}
