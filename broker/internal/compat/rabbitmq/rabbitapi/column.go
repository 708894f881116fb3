package rabbitapi

import (
	"cmp"
	"reflect"
	"strings"
	"sync"
)

// columns are a selection of fields by their JSON names, each with a selection of its own fields. Nil selects all.
type columns map[string]columns

// maxColumnDepth bounds the parts of a column's name. No response is nested as deeply.
const maxColumnDepth = 16

// columnsOf parses a list such as "name,message_stats.publish".
func columnsOf(list string) columns {
	if list == "" {
		return nil
	}
	c := columns{}
	for column := range strings.SplitSeq(list, ",") {
		c.add(strings.SplitN(column, ".", maxColumnDepth))
	}
	return c
}

func (c columns) add(path []string) {
	inner, present := c[path[0]]
	switch {
	case len(path) == 1:
		c[path[0]] = nil
	case !present:
		c[path[0]] = columns{}
		c.add(path)
	case inner != nil:
		inner.add(path[1:])
	}
}

// project returns the selected fields of a value, or of each element of a list.
func (c columns) project(value any) any {
	if c == nil {
		return value
	}
	switch v := indirect(reflect.ValueOf(value)); v.Kind() {
	case reflect.Slice:
		list := make([]any, v.Len())
		for i := range list {
			list[i] = c.project(v.Index(i).Interface())
		}
		return list
	case reflect.Struct, reflect.Map:
		selected := fields{}
		for name, inner := range c {
			if f := fieldOf(v, name); f.IsValid() {
				selected[name] = inner.project(f.Interface())
			}
		}
		return selected
	}
	return value
}

func indirect(v reflect.Value) reflect.Value {
	for v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface {
		v = v.Elem()
	}
	return v
}

// fieldOf returns a field of a struct or a map by its JSON name; the zero Value if the JSON would not have it.
func fieldOf(v reflect.Value, name string) reflect.Value {
	switch v = indirect(v); v.Kind() {
	case reflect.Map:
		return v.MapIndex(reflect.ValueOf(name))
	case reflect.Struct:
		if f, ok := layoutOf(v.Type())[name]; ok && !(f.optional && v.Field(f.index).IsZero()) {
			return v.Field(f.index)
		}
	}
	return reflect.Value{}
}

// A layout has the fields of a struct by their JSON names. The structs of responses embed no others.
type layout map[string]structField

type structField struct {
	index    int
	optional bool // omitted when it is zero
}

var layouts sync.Map // reflect.Type to layout

func layoutOf(t reflect.Type) layout {
	if l, ok := layouts.Load(t); ok {
		return l.(layout)
	}
	l := make(layout)
	for i := range t.NumField() {
		if name, options, _ := strings.Cut(t.Field(i).Tag.Get("json"), ","); name != "" {
			l[name] = structField{i, options != ""}
		}
	}
	layouts.Store(t, l)
	return l
}

// A sortKey is the value of a field in a form that can be compared. A missing field is the zero key.
type sortKey struct {
	number float64
	text   string
}

// sortKeyOf returns the key of a field such as "message_stats.publish".
func sortKeyOf(item any, column string) sortKey {
	v := reflect.ValueOf(item)
	for name := range strings.SplitSeq(column, ".") {
		if v = indirect(fieldOf(v, name)); !v.IsValid() {
			return sortKey{}
		}
	}
	switch {
	case v.CanInt():
		return sortKey{number: float64(v.Int())}
	case v.CanUint():
		return sortKey{number: float64(v.Uint())}
	case v.CanFloat():
		return sortKey{number: v.Float()}
	case v.Kind() == reflect.Bool && v.Bool():
		return sortKey{number: 1}
	case v.Kind() == reflect.String:
		return sortKey{text: v.String()}
	}
	return sortKey{}
}

func (k sortKey) compare(o sortKey) int {
	return cmp.Or(cmp.Compare(k.number, o.number), strings.Compare(k.text, o.text))
}
