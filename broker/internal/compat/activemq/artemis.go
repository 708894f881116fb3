package activemq

import (
	"cmp"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// artemis converts the element core of Artemis.
type artemis struct {
	*importer
	core                 *element
	one, rest, delimiter string // of patterns
	isVersion1           bool   // it puts jms.queue. and jms.topic. before the names that clients use

	anycast, multicast map[string]bool // the declared addresses
	queues             []declaredQueue
}

type declaredQueue struct{ address, name string }

func (i *importer) artemis(root, core *element) error {
	i.expandAll(root)
	syntax := core.child("wildcard-addresses")
	a := &artemis{
		importer: i, core: core, anycast: make(map[string]bool), multicast: make(map[string]bool),
		one: cmp.Or(syntax.get("single-word"), "*"), rest: cmp.Or(syntax.get("any-words"), "#"), delimiter: cmp.Or(syntax.get("delimiter"), "."),
	}
	a.isVersion1 = slices.ContainsFunc(root.children, func(e *element) bool { return e.name == "jms" })
	if a.delimiter != "." {
		i.out.Skip(syntax, "words are separated by dots, so of all matches only %s is imported: rename the addresses", a.rest)
	}
	for _, e := range core.all("acceptors", "acceptor") {
		i.acceptor(e)
	}
	for _, e := range core.all("addresses", "address") {
		a.address(e)
	}
	for _, e := range core.all("diverts", "divert") {
		a.divert(e)
	}
	a.addressSettings()
	return a.access()
}

// pattern reads a match. If it has no exact form, the result matches more addresses.
func (a *artemis) pattern(match string) (pattern, bool) {
	if a.delimiter != "." {
		return everything, match == a.rest
	}
	if before, ok := strings.CutSuffix(match, a.rest); ok && before != "" && !strings.HasSuffix(before, ".") {
		match = before + "." + a.rest // Artemis makes no difference
	}
	return parsePattern(match, a.one, a.rest)
}

// generality orders matches: the lowest is the most specific. Between matches with only the wildcard for one word, Artemis' order is
// not consistent, so they are equal here.
func (a *artemis) generality(match string) int {
	switch {
	case hasPlaceholder(match):
		return 0
	case strings.Contains(match, a.rest):
		return 2*maxFileBytes - len(match)
	case strings.Contains(match, a.one):
		return 1
	}
	return 0
}

func (a *artemis) address(e *element) {
	name := e.get("name")
	a.anycast[name], a.multicast[name] = e.child("anycast") != nil, e.child("multicast") != nil
	for _, q := range e.all("multicast", "queue") {
		r, ok := a.declare(name, q)
		p, isExact := parsePattern(name, a.one, a.rest)
		if ok && !isExact {
			a.out.Skip(q, "it gets no messages: the wildcards of its address must be whole words, with %s at the end", a.rest)
		} else if ok {
			a.bind(topicExchange, p.key(), r)
		}
	}
	var routes []route
	for _, q := range e.all("anycast", "queue") {
		if r, ok := a.declare(name, q); ok {
			routes = append(routes, r)
		}
	}
	filters := slices.ContainsFunc(routes, func(r route) bool { return r.selector != "" })
	hasOwn := slices.ContainsFunc(routes, func(r route) bool { return r.queue == name })
	switch p, _ := parsePattern(name, a.one, a.rest); {
	case len(routes) == 0, len(routes) == 1 && hasOwn && !filters:
	case hasOwn || !p.isLiteral() || len(routes) > 1 && filters:
		a.out.Skip(e, "its filters and other queues are left out, so all messages stay in the queue that they are sent to: use a multicast address, or selectors")
	case len(routes) == 1:
		a.forwards[name] = &forward{at: e, routes: routes}
	default:
		a.forwards[name] = &forward{at: e, exchange: object.ExchangeRandom, routes: routes}
	}
}

// declare adds a queue of an address.
func (a *artemis) declare(address string, e *element) (route, bool) {
	r := route{e, cmp.Or(e.get("name"), address), e.child("filter").get("string")}
	arguments := object.Arguments{}
	if key := e.get("last-value-key"); e.isTrue("last-value") || key != "" {
		arguments["x-last-value-key"] = cmp.Or(key, defaultLastValueKey)
	} else if n, ok := a.number(e, "group-buckets"); ok && n >= 0 {
		arguments["x-group-buckets"] = min(n, object.MaxGroupBuckets)
	}
	if n, _ := a.number(e, "max-consumers"); e.isTrue("exclusive") || n == 1 {
		arguments["x-single-active-consumer"] = true
	} else if n > 1 {
		a.out.Skip(e, "max-consumers is left out: a queue has one active consumer, or any number")
	}
	if n, _ := a.number(e, "ring-size"); n > 0 {
		arguments["x-max-length"], arguments["x-overflow"] = n, "drop-head"
	}
	if e.isFalse("durable") {
		a.out.Translate(e, "the queue is durable")
	}
	a.queues = append(a.queues, declaredQueue{address, r.queue})
	return r, a.queue(e, r.queue, arguments)
}

func (a *artemis) divert(e *element) {
	e.get("name")
	e.get("routing-name")
	from, selector, isExclusive := e.get("address"), e.child("filter").get("string"), e.isTrue("exclusive")
	switch {
	case e.child("transformer") != nil || e.child("transformer-class-name") != nil:
		a.drop(e, "a transformer is Java code: use a binding with x-action-sql")
		return
	case a.anycast[from] == a.multicast[from]:
		a.drop(e, "it is not known whether %q is a queue or a topic: declare the address as either anycast or multicast", from)
		return
	case a.anycast[from] && (!isExclusive || selector != ""):
		a.drop(e, "a queue forwards all its messages or none: send to a multicast address, and bind the queues to it")
		return
	}
	var routes []route
	kind := e.get("routing-type")
	for _, to := range list(e.get("forwarding-address")) {
		if _, queue, isQualified := strings.Cut(to, "::"); isQualified {
			to = queue
		} else if kind == "MULTICAST" || kind != "ANYCAST" && a.multicast[to] && !a.anycast[to] {
			to = a.toTopic(e, to)
		} else if !a.anycast[to] {
			a.out.Translate(e, "%q is not declared, and is taken for a queue", to)
		}
		routes = append(routes, route{e, to, selector})
	}
	if f := a.forwards[from]; a.anycast[from] && f != nil && f.at.name == e.name {
		f.routes = append(f.routes, routes...)
	} else if a.anycast[from] {
		a.forwards[from] = &forward{at: e, routes: routes}
	} else {
		p, _ := parsePattern(from, a.one, a.rest)
		for _, r := range routes {
			a.bind(topicExchange, p.key(), r)
		}
		if isExclusive {
			a.out.Translate(e, "the queues and subscribers of %q also get its messages, as with exclusive=false", from)
		}
	}
}
