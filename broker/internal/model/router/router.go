// Package router routes the messages of one virtual host by its exchanges, their bindings, and the subscriptions
// of MQTT clients, which are bindings of a topic exchange in MQTT's dialect.
//
// It returns the targets of a message by its exchange and key; their type is the choice of its caller, package hub. It has
// no goroutine, no clock and no I/O, and nothing in it is durable: the hub adds the exchanges and bindings.
package router

import (
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/cpu"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/rule"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Options are a target's options for the messages of a binding.
type Options struct {
	// QoS is the highest quality of service of a delivery. AMQP bindings have MaxQoS.
	QoS uint8
	// NoLocal: not those that the target's own connection published.
	NoLocal bool
	// RetainAsPublished: with the RETAIN flag as the publisher set it.
	RetainAsPublished bool
	// Views are the forms in which a dialect shows its messages, with a bit for each; zero is as they are. Only the connection reads it.
	Views uint8
	// SubscriptionID comes back with each delivery; zero is none.
	SubscriptionID uint32
}

// A Subscription is an MQTT filter with its options.
type Subscription struct {
	Filter string
	Options
}

// IsShared reports whether an MQTT filter is that of a shared subscription, whose members take turns.
func IsShared(filter string) bool {
	kind, _, _ := topic.Parse(filter)
	return kind == topic.Shared
}

// MaxQoS is the QoS of bindings that do not lower it.
const MaxQoS = 2

// merge returns the options for a target that matches twice: one delivery that leaves none of its bindings short. The
// highest QoS counts [MQTT-3.3.5-1], NoLocal holds only if all bindings have it, RetainAsPublished if any has, and of
// subscription ids the lowest. The order of merging makes no difference.
func (o Options) merge(p Options) Options {
	if o.SubscriptionID == 0 || p.SubscriptionID != 0 && p.SubscriptionID < o.SubscriptionID {
		o.SubscriptionID = p.SubscriptionID
	}
	o.QoS, o.Views = max(o.QoS, p.QoS), 0
	o.NoLocal = o.NoLocal && p.NoLocal
	o.RetainAsPublished = o.RetainAsPublished || p.RetainAsPublished
	return o
}

// Message has the fields of a message by which it is routed.
type Message struct {
	Key        string
	ExtraKeys  []string   // more keys: the message goes where any of them leads, once
	Form       topic.Form // of the keys
	Attributes Attributes // nil: none
	Random     uint64     // random; exchanges that choose at random use it
	Mapping    topic.Mapping
	// Content is the message for the filters of bindings, and Read reads it when the first filter needs it. Without Content no filter matches.
	Content *message.Message
	Read    func(*message.Message, *rule.Fields)
}

// key returns the first key in AMQP's form.
func (m *Message) key() string {
	if m.Form == topic.MQTT {
		return m.Mapping.Key(m.Key)
	}
	return m.Key
}

// Attributes are the attributes of a message beside its key. Values of headers are as in object.Arguments; a property is
// one of object.HashProperties, empty when the message has none.
type Attributes interface {
	Header(name string) (value any, ok bool)
	Property(name string) string
}

// Table is the exchanges and bindings of one virtual host, with targets of type T. Its methods are safe for concurrent
// use; those that only read run side by side.
type Table[T comparable] struct {
	*state[T]
	locked bool // this is the view that a posted change gets, whose caller holds mu
}

// state is what a table shares with its locked view.
type state[T comparable] struct {
	generation atomic.Uint64
	account    *budget.Account // see CountIn

	// Each Route writes to mu, so the fields that publishers only read stay out of its cache line.
	_  cpu.CacheLinePad
	mu sync.RWMutex
	_  cpu.CacheLinePad

	exchanges map[string]*exchange[T]   // guarded by mu, as is all that they refer to
	targets   map[T]*endpoint[T]        // guarded by mu; those with at least one binding
	ids       ids                       // guarded by mu; of all endpoints
	deleted   []string                  // guarded by mu; see TakeAutoDeleted
	abandoned map[*exchange[T]]struct{} // guarded by mu; nil without KeepAbandoned
	authorship[T]

	posted  posted[T]
	scratch sync.Pool // of *routing[T]
}

// predeclared are the exchanges that every virtual host has. AMQP 0-9-1 §3.1.3.
var predeclared = map[string]string{
	"":            object.ExchangeDirect,
	"amq.direct":  object.ExchangeDirect,
	"amq.fanout":  object.ExchangeFanout,
	"amq.topic":   object.ExchangeTopic,
	"amq.headers": object.ExchangeHeaders,
	"amq.match":   object.ExchangeHeaders,
}

// New returns a table with the predeclared exchanges.
func New[T comparable]() *Table[T] {
	t := &Table[T]{state: &state[T]{exchanges: make(map[string]*exchange[T]), targets: make(map[T]*endpoint[T])}}
	t.posted.view = Table[T]{state: t.state, locked: true}
	t.scratch.New = func() any {
		r := new(routing[T])
		r.visit = r.follow
		return r
	}
	for name, kind := range predeclared {
		t.add(name, object.ExchangeSpec{Type: kind, Durable: true}, "")
	}
	return t
}

// Generation changes with every change that can alter a route. A caller that keeps a route reads it before asking for the
// route, and asks again when it has changed.
func (t *Table[T]) Generation() uint64 { return t.generation.Load() }

// Refresh invalidates all routes that callers keep: something beside the table changed that they depend on.
func (t *Table[T]) Refresh() { t.generation.Add(1) }

// AddQueue makes the default exchange route to a target by name. If another target had the name, it loses it.
func (t *Table[T]) AddQueue(name string, target T) {
	t.lock()
	defer t.unlock()
	x := t.exchanges[""]
	for _, b := range slices.Clone(x.index.(direct[T])[name]) {
		if b.to.target == target {
			return
		}
		t.removeBinding(b)
	}
	e := t.target(target)
	e.name = name
	t.insertBinding(&binding[T]{source: x, key: name, to: e, bound: new(bound), options: Options{QoS: MaxQoS}})
}

// RemoveTarget removes a target's bindings, and returns the names of the auto-delete exchanges that are gone because it had
// their last binding.
func (t *Table[T]) RemoveTarget(target T) (gone []string) {
	t.lock()
	defer t.unlock()
	e := t.targets[target]
	if e == nil {
		return nil
	}
	return t.dropAll(e, gone)
}

// Bind binds a target to an exchange. It returns false if that binding exists already.
func (t *Table[T]) Bind(source string, target T, key string, args object.Arguments) (added bool, err error) {
	t.lock()
	defer t.unlock()
	b, err := t.newBinding(source, key, args)
	if err != nil {
		return false, err
	}
	if e := t.targets[target]; e != nil && e.links.find(b.identity()) != nil {
		return false, nil
	}
	b.to = t.target(target)
	t.insertBinding(b)
	return true, nil
}

// Unbind ends a binding, and returns the names of the auto-delete exchanges that are gone because it was their last. One
// that does not exist is ignored.
func (t *Table[T]) Unbind(source string, target T, key string, args object.Arguments) (removed bool, gone []string) {
	t.lock()
	defer t.unlock()
	return t.unbind(t.find(t.targets[target], source, key, args))
}

// BindExchange feeds an exchange from another one. Cycles are allowed: a message visits each exchange once.
func (t *Table[T]) BindExchange(source, destination, key string, args object.Arguments) (added bool, err error) {
	t.lock()
	defer t.unlock()
	b, err := t.newBinding(source, key, args)
	if err != nil {
		return false, err
	}
	to := t.exchanges[destination]
	switch {
	case to == nil:
		return false, noExchange(destination)
	case destination == "":
		return false, errorf(Reserved, destination, "operation not permitted on the default exchange")
	case to.links.find(b.identity()) != nil:
		return false, nil
	}
	b.to = &to.endpoint
	t.insertBinding(b)
	return true, nil
}

// UnbindExchange ends a binding between exchanges; see Unbind.
func (t *Table[T]) UnbindExchange(source, destination, key string, args object.Arguments) (removed bool, gone []string) {
	t.lock()
	defer t.unlock()
	if to := t.exchanges[destination]; to != nil {
		return t.unbind(t.find(&to.endpoint, source, key, args))
	}
	return false, nil
}

// Subscribe feeds a target from a topic exchange by an MQTT filter. A subscription of the same filter is replaced.
func (t *Table[T]) Subscribe(exchange, filter string, target T, o Options) error {
	if err := topic.CheckFilter(filter, 0); err != nil {
		return errorf(BadArgument, exchange, "%v", err)
	}
	t.lock()
	defer t.unlock()
	x := t.exchanges[exchange]
	switch {
	case x == nil:
		return noExchange(exchange)
	case x.spec.RoutesAs() != object.ExchangeTopic:
		return errorf(BadArgument, exchange, "exchange '%s' is of type %s; topic filters need a %s exchange", exchange, x.spec.Type, object.ExchangeTopic)
	}
	id := identity[T]{source: x, key: filter, form: topic.MQTT}
	e := t.target(target)
	if b := e.links.find(id); b != nil {
		if b.options != o {
			b.options = o
			t.generation.Add(1)
		}
		return nil
	}
	t.insertBinding(&binding[T]{source: x, key: filter, to: e, options: o})
	return nil
}

// Unsubscribe ends a subscription, and returns the same as Unbind.
func (t *Table[T]) Unsubscribe(exchange, filter string, target T) (removed bool, gone []string) {
	t.lock()
	defer t.unlock()
	if e := t.targets[target]; e != nil {
		return t.unbind(e.links.find(identity[T]{source: t.exchanges[exchange], key: filter, form: topic.MQTT}))
	}
	return false, nil
}
