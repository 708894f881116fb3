package topic

import (
	"strings"
	"unsafe"
)

// isExact reports whether a pattern belongs into Tree.exact.
func isExact(pattern string, form Form) bool {
	return form == MQTT && !strings.ContainsAny(pattern, "+#")
}

func (t *Tree[V]) addExact(filter string, e entry[V]) bool {
	hash := hashOf(filter)
	n := t.exact.get(filter, hash)
	if n == nil {
		n = &node[V]{level: filter, hash: hash}
		t.exact.put(n, 0)
	}
	return n.add(e)
}

func (t *Tree[V]) removeExact(filter string, e entry[V]) bool {
	n := t.exact.get(filter, hashOf(filter))
	if n == nil || !n.remove(e) {
		return false
	}
	if n.empty() {
		t.exact.remove(n, 0)
	}
	return true
}

// findExact returns the node of the filter that equals a name; nil if there is none.
func (t *Tree[V]) findExact(name string, form Form) *node[V] {
	if form == MQTT {
		return t.exact.get(name, hashOf(name))
	}
	var space [256]byte // for any routing key of AMQP 0-9-1
	b := swap(append(space[:0], name...))
	swapped := unsafe.String(unsafe.SliceData(b), len(b))
	return t.exact.get(swapped, hashOf(swapped))
}
