package httpapi

import (
	"reflect"
	"slices"
	"strings"
)

// fieldsOf are the names of a type's fields in JSON, sorted.
func fieldsOf[T any]() []string {
	var out []string
	for _, f := range reflect.VisibleFields(reflect.TypeFor[T]()) {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); !f.Anonymous {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return out
}
