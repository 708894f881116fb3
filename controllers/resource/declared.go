package resource

import (
	"maps"
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/runtime"
)

// Declared returns the fields of an object, or of a part of one, that were set.
func Declared(o any) (map[string]any, error) {
	m, err := runtime.DefaultUnstructuredConverter.ToUnstructured(o)
	if err != nil {
		return nil, err
	}
	prune(m, isUnset)
	return m, nil
}

// isUnset reports whether Go types write a field although it was not set: a null, or the status of an object. A string
// called status is a label, an annotation or part of a selector.
func isUnset(key string, value any) bool {
	_, isObject := value.(map[string]any)
	return value == nil || key == "status" && isObject
}

// prune removes the fields that match, at any depth.
func prune(v any, matches func(key string, value any) bool) {
	switch v := v.(type) {
	case map[string]any:
		maps.DeleteFunc(v, matches)
		for _, e := range v {
			prune(e, matches)
		}
	case []any:
		for _, e := range v {
			prune(e, matches)
		}
	}
}

// Covers reports whether wanted is part of have: every field of a map, every element of a list.
func Covers(have, wanted any) bool {
	switch w := wanted.(type) {
	case map[string]any:
		h, ok := have.(map[string]any)
		if !ok {
			return len(w) == 0 && have == nil
		}
		for k, e := range w {
			if !Covers(h[k], e) {
				return false
			}
		}
		return true
	case []any:
		h, ok := have.([]any)
		if !ok || len(h) != len(w) {
			return len(w) == 0 && have == nil
		}
		return slices.EqualFunc(h, w, Covers)
	}
	return reflect.DeepEqual(have, wanted)
}
