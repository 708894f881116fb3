package auth

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A ranked is a role or a topic policy.
type ranked[T any] interface {
	compare(T) int
	is(name string) bool
}

// changed returns a sorted list after a change of one of its objects. Holders of the old list do not see the change. An apply adds objects
// in the order of their names, so most go to the end, which needs no copy. The old list must not be changed a second time.
func changed[T ranked[T]](list []T, c catalog.Change, compile func(*object.Object) T) []T {
	if c.Before != nil { // a new object needs no search, which would make a large apply quadratic
		if i := slices.IndexFunc(list, func(x T) bool { return x.is(c.Before.Name) }); i >= 0 {
			list = slices.Concat(list[:i], list[i+1:])
		}
	}
	if c.After == nil {
		return list
	}
	added := compile(c.After)
	at, _ := slices.BinarySearchFunc(list, added, T.compare)
	if at < len(list) {
		list = slices.Clip(list) // so that Insert copies it
	}
	return slices.Insert(list, at, added)
}
