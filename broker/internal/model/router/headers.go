package router

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/model/rule"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// headers asks the bindings whose arguments a message could fit. AMQP 0-9-1 §3.1.3.4.
//
// A binding that asks for all of its headers is filed under one value that it asks for, one that is content with any under
// each of them, so that a message meets only the bindings that have something in common with it. Those that ask for no
// value, or for one that is an array or a table, are asked every time.
type headers[T comparable] struct {
	file[T]
	rest list[T]
}

func newHeaders[T comparable]() *headers[T] {
	return &headers[T]{file: newFile[T]()}
}

// fileUnder returns the key under which a header's value is filed; false if it cannot be filed.
func fileUnder(name string, v any) (headerValue, bool) {
	switch v := v.(type) {
	case string:
		return headerValue{name: name, text: v, kind: 1}, true
	case int64:
		return headerValue{name: name, number: float64(v), kind: 2}, true
	case float64:
		return headerValue{name: name, number: v, kind: 2}, v == v // NaN equals nothing, not even as a key
	case bool:
		if v {
			return headerValue{name: name, number: 1, kind: 3}, true
		}
		return headerValue{name: name, kind: 3}, true
	}
	return headerValue{}, false
}

// places returns where a binding is filed; none when it must be evaluated for every message.
func (p *predicate) places() (all []headerValue) {
	for _, t := range p.terms {
		v, ok := fileUnder(t.name, t.value)
		switch {
		case ok && !p.any:
			return []headerValue{v}
		case !ok && p.any:
			return nil
		case ok:
			all = append(all, v)
		}
	}
	return all
}

func (x *headers[T]) add(b *binding[T]) {
	places := b.bound.special.headers.places()
	if len(places) == 0 {
		x.rest.add(b, inIndex)
	}
	x.put(b, places)
}

func (x *headers[T]) remove(b *binding[T]) {
	places := b.bound.special.headers.places()
	if len(places) == 0 {
		x.rest.remove(b, inIndex)
	}
	x.take(b, places)
}

func (x *headers[T]) each(visit func(*binding[T])) {
	x.rest.each(visit)
	x.file.each(visit)
}

func (x *headers[T]) match(m *Message, visit func(*binding[T])) {
	for _, b := range x.rest {
		if b.bound.special.headers.match(m.Attributes) {
			visit(b)
		}
	}
	if m.Attributes == nil {
		return
	}
	for name := range x.names {
		value, there := m.Attributes.Header(name)
		v, ok := fileUnder(name, value)
		if !there || !ok {
			continue
		}
		for _, f := range x.filed[v] {
			if f.bound.special.headers.match(m.Attributes) {
				visit(f.binding)
			}
		}
	}
}

// predicate is the condition in the arguments of a headers binding.
type predicate struct {
	any   bool // one term is enough; otherwise all must hold
	terms []term
}

// term asks for a header; with a value, for one that is equal to it.
type term struct {
	name  string
	value any // nil: any value will do
}

// newPredicate compiles binding arguments. x-match is "all" when absent; unless it ends in "-with-x", other arguments that
// begin with "x-" are ignored, as in RabbitMQ. The arguments of a rule are never terms.
func newPredicate(args object.Arguments) (*predicate, error) {
	kind, present, err := args.Text("x-match")
	if err != nil {
		return nil, err
	}
	if present && !slices.Contains([]string{"all", "any", "all-with-x", "any-with-x"}, kind) {
		return nil, fmt.Errorf("argument \"x-match\" is %q; there are all, any, all-with-x, any-with-x", kind)
	}
	kind, withX := strings.CutSuffix(kind, "-with-x")
	p := &predicate{any: kind == "any"}
	for name, value := range args {
		if name != "x-match" && !rule.IsArgument(name) && (withX || !strings.HasPrefix(name, "x-")) {
			p.terms = append(p.terms, term{name: name, value: value})
		}
	}
	slices.SortFunc(p.terms, func(a, b term) int { return strings.Compare(a.name, b.name) })
	return p, nil
}

// match reports whether a message fits. Without terms, "all" fits every message and "any" none.
func (p *predicate) match(a Attributes) bool {
	for _, t := range p.terms {
		if t.match(a) == p.any {
			return p.any
		}
	}
	return !p.any
}

func (t term) match(a Attributes) bool {
	if a == nil {
		return false
	}
	v, ok := a.Header(t.name)
	return ok && (t.value == nil || equal(t.value, v))
}

// equal compares two values as in object.Arguments. Numbers are equal by value, not by their encoding.
func equal(a, b any) bool {
	switch a := a.(type) {
	case int64:
		switch b := b.(type) {
		case int64:
			return a == b
		case float64:
			return equalNumber(a, b)
		}
	case float64:
		switch b := b.(type) {
		case int64:
			return equalNumber(b, a)
		case float64:
			return a == b
		}
	case []any:
		b, ok := b.([]any)
		return ok && slices.EqualFunc(a, b, equal)
	case map[string]any:
		b, ok := b.(map[string]any)
		return ok && maps.EqualFunc(a, b, equal)
	case string, bool, nil:
		return a == b
	}
	return false
}

// equalNumber is exact: 1<<53 + 1 is no float64.
func equalNumber(i int64, f float64) bool {
	return f == math.Trunc(f) && f >= -1<<63 && f < 1<<63 && int64(f) == i
}
