package churn

import "reflect"

// Bytes returns how much memory a value reaches. A slice counts with its capacity, and so do pointers that were left behind its
// length. A map counts with its entries, since Go does not tell its capacity. Functions and channels reach nothing.
//
// The result depends on the value alone, unlike the size of the heap, which other goroutines change.
func Bytes(value any) int {
	w := walk{seen: make(map[uintptr]struct{})}
	w.visit(reflect.ValueOf(value))
	return w.bytes
}

type walk struct {
	seen  map[uintptr]struct{} // targets of pointers
	bytes int
}

func (w *walk) visit(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		if _, seen := w.seen[v.Pointer()]; !seen && !v.IsNil() {
			w.seen[v.Pointer()] = struct{}{}
			w.bytes += int(v.Type().Elem().Size())
			w.visit(v.Elem())
		}
	case reflect.Interface:
		w.visit(v.Elem())
	case reflect.String:
		w.bytes += v.Len()
	case reflect.Slice:
		w.bytes += v.Cap() * int(v.Type().Elem().Size())
		w.elements(v.Slice(0, v.Cap()))
	case reflect.Array:
		w.elements(v)
	case reflect.Struct:
		for i := range v.NumField() {
			w.visit(v.Field(i))
		}
	case reflect.Map:
		w.bytes += v.Len() * int(v.Type().Key().Size()+v.Type().Elem().Size())
		for key, value := range v.Seq2() {
			w.visit(key)
			w.visit(value)
		}
	}
}

func (w *walk) elements(v reflect.Value) {
	if v.Type().Elem().Kind() <= reflect.Complex128 { // numbers reach nothing
		return
	}
	for i := range v.Len() {
		if e := v.Index(i); !e.IsZero() {
			w.visit(e)
		}
	}
}
