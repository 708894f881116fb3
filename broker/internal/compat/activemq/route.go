package activemq

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"

	"github.com/turnstone-mq/turnstone/broker/internal/model/reserved"
	"github.com/turnstone-mq/turnstone/broker/object"
)

const topicExchange = "amq.topic"

// A route leads the messages that pass a selector to a queue.
type route struct {
	at              *element
	queue, selector string
}

// A forward is a queue that passes all its messages on.
type forward struct {
	at       *element
	exchange string // the type that chooses among the routes
	routes   []route
}

// queue adds a queue unless it exists.
func (i *importer) queue(at any, name string, arguments object.Arguments) bool {
	return i.add(at, object.KindQueue, name, object.QueueSpec{Durable: true, Arguments: arguments})
}

// toTopic returns the name of a queue that passes its messages to a topic. A binding could not change their key.
func (i *importer) toTopic(at *element, topic string) string {
	name := reserved.Forward + "topic/" + topic
	i.queue(at, name, object.Arguments{object.ForwardExchange: topicExchange, object.ForwardRoutingKey: topic})
	return name
}

// coreIdentifier matches the names that only Artemis' filters have.
var coreIdentifier = regexp.MustCompile(`\bAMQ(Priority|Expiration|Durable|Timestamp|Size|UserID|GroupID)\b`)

// bind adds a binding for a route, and its queue.
func (i *importer) bind(exchange, key string, r route) {
	if name := coreIdentifier.FindString(r.selector); name != "" {
		i.out.Skip(r.at, "selectors do not have %s, so %q gets no messages: bind it with a JMS selector", name, r.queue)
		return
	}
	if hasPlaceholder(key + r.selector) {
		i.out.Skip(r.at, "%q gets no messages: %v", r.queue, errPlaceholder)
		return
	}
	spec := object.BindingSpec{Source: exchange, DestinationType: object.DestinationQueue, Destination: r.queue, RoutingKey: key}
	if r.selector != "" {
		spec.Arguments = object.Arguments{object.FilterSelector: r.selector}
	}
	if i.forwards[r.queue] != nil || i.queue(r.at, r.queue, nil) {
		i.add(r.at, object.KindBinding, spec.Name(), spec)
	}
}

// finishForwards adds the queues that forward. They replace plain queues of the same names.
func (i *importer) finishForwards() {
	for _, name := range slices.Sorted(maps.Keys(i.forwards)) {
		f := i.forwards[name]
		key := object.Key{Kind: object.KindQueue, VirtualHost: object.DefaultVirtualHost, Name: name}
		i.out.Objects = slices.DeleteFunc(i.out.Objects, func(o object.Object) bool { return o.Key == key })
		delete(i.added, key)
		exchange := reserved.Forward + "queue/" + name
		if i.add(f.at, object.KindExchange, exchange, object.ExchangeSpec{Type: cmp.Or(f.exchange, object.ExchangeFanout), Durable: true}) &&
			i.queue(f.at, name, object.Arguments{object.ForwardExchange: exchange}) {
			i.out.Translate(f.at, "the queue %q forwards its messages through the exchange %q; consume from the queues behind it", name, exchange)
			for _, r := range f.routes {
				i.bind(exchange, "", r)
			}
		}
	}
}

// number reads a whole number, and reports other values.
func (i *importer) number(e *element, name string) (int64, bool) {
	text := e.get(name)
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil && text != "" {
		i.out.Skip(e, "%s is left out: want a whole number, and not %q", name, text)
	}
	return n, err == nil
}

// deadLettersTo sets where a policy sends dead letters.
func deadLettersTo(definition object.Arguments, exchange, key string) {
	definition["dead-letter-exchange"], definition["dead-letter-routing-key"] = exchange, key
}

// discardDeadLetters keeps dead letters out of ActiveMQ.DLQ: nothing is bound with this key.
func discardDeadLetters(definition object.Arguments) {
	deadLettersTo(definition, "amq.direct", "discarded")
}

// policy adds a policy for the queues that match a pattern and begin with none of the prefixes.
func (i *importer) policy(at any, name string, p pattern, prefixes []string, priority int, definition object.Arguments) {
	if alternatives, _ := expressions([]rule{{p, true}}, prefixes); len(alternatives) == 0 {
		i.out.Skip(at, "such names of queues are the broker's own: rename the queues")
	} else {
		i.add(at, object.KindPolicy, name, object.PolicySpec{Pattern: anchored(alternatives), ApplyTo: object.ApplyToQueues, Priority: priority, Definition: definition})
	}
}
