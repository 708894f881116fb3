package router

import (
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
)

// direct finds bindings by their key, which is that of the message. AMQP 0-9-1 §3.1.3.1. The default exchange is a
// direct exchange in which every queue has one binding, with its name for a key.
type direct[T comparable] map[string]list[T]

func (d direct[T]) add(b *binding[T]) {
	l := d[b.key]
	l.add(b, inIndex)
	d[b.key] = l
}

func (d direct[T]) remove(b *binding[T]) {
	l := d[b.key]
	if l.remove(b, inIndex); len(l) == 0 {
		delete(d, b.key)
		return
	}
	d[b.key] = l
}

func (d direct[T]) match(m *Message, visit func(*binding[T])) {
	d[m.key()].each(visit)
	for _, key := range m.ExtraKeys {
		if m.Form == topic.MQTT {
			key = m.Mapping.Key(key)
		}
		d[key].each(visit)
	}
}

func (d direct[T]) each(visit func(*binding[T])) {
	for _, l := range d {
		l.each(visit)
	}
}

// flat is the part of an index that keeps all bindings in one list.
type flat[T comparable] struct{ all list[T] }

func (f *flat[T]) add(b *binding[T])            { f.all.add(b, inIndex) }
func (f *flat[T]) remove(b *binding[T])         { f.all.remove(b, inIndex) }
func (f *flat[T]) each(visit func(*binding[T])) { f.all.each(visit) }

// fanout gives every message to every binding. AMQP 0-9-1 §3.1.3.2.
type fanout[T comparable] struct{ flat[T] }

func (f *fanout[T]) match(_ *Message, visit func(*binding[T])) { f.all.each(visit) }

// topics matches keys with patterns of both forms. AMQP 0-9-1 §3.1.3.3, MQTT §4.7.
type topics[T comparable] struct {
	tree topic.Tree[*binding[T]]
	// dotted has the subscriptions whose filters contain a '.', with a '/' in its place: so they match keys that keep dots.
	dotted topic.Tree[*binding[T]]
}

func (t *topics[T]) add(b *binding[T]) {
	t.tree.Add(b.key, b.form(), b)
	if hasDots(b) {
		t.dotted.Add(topic.KeepDots.Topic(b.key), topic.MQTT, b)
	}
}

func (t *topics[T]) remove(b *binding[T]) {
	t.tree.Remove(b.key, b.form(), b)
	if hasDots(b) {
		t.dotted.Remove(topic.KeepDots.Topic(b.key), topic.MQTT, b)
	}
}

func hasDots[T comparable](b *binding[T]) bool {
	return b.form() == topic.MQTT && strings.IndexByte(b.key, '.') >= 0
}

func (t *topics[T]) each(visit func(*binding[T])) { t.tree.Each(visit) }

func (t *topics[T]) match(m *Message, visit func(*binding[T])) {
	t.matchKey(m.Key, m, visit)
	for _, key := range m.ExtraKeys {
		t.matchKey(key, m, visit)
	}
}

func (t *topics[T]) matchKey(key string, m *Message, visit func(*binding[T])) {
	if m.Mapping == topic.SwapDots {
		t.tree.Match(key, m.Form, visit)
		return
	}
	// A name is not one in both forms: subscriptions match the topic, and other bindings the key.
	of := func(form topic.Form) func(*binding[T]) {
		return func(b *binding[T]) {
			if b.form() == form {
				visit(b)
			}
		}
	}
	if m.Form == topic.MQTT {
		t.tree.Match(key, topic.MQTT, of(topic.MQTT))
		t.tree.Match(m.Mapping.Key(key), topic.AMQP, of(topic.AMQP))
		return
	}
	name := m.Mapping.Topic(key)
	t.tree.Match(key, topic.AMQP, of(topic.AMQP))
	t.tree.Match(name, topic.MQTT, of(topic.MQTT))
	t.dotted.Match(name, topic.MQTT, visit)
}
