package deadletter

import (
	"reflect"
	"testing"
)

// A backlog has no memory before its first letter, and none after Clear. No method may depend on that memory.
func TestEveryMethodTakesAnEmptyBacklog(t *testing.T) {
	for i := range reflect.TypeFor[*Backlog]().NumMethod() {
		b := new(Backlog)
		method := reflect.ValueOf(b).Method(i)
		t.Run(reflect.TypeOf(b).Method(i).Name, func(t *testing.T) {
			defer b.Stop()
			defer func() {
				if cause := recover(); cause != nil {
					t.Error(cause)
				}
			}()
			var zeros []reflect.Value
			for in := range method.Type().Ins() {
				zeros = append(zeros, reflect.Zero(in))
			}
			method.Call(zeros)
		})
	}
}
