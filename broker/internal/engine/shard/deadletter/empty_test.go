package deadletter

import (
	"reflect"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
)

// A backlog has no memory before its first letter, and none after Clear. No method may depend on that memory.
func TestEveryMethodTakesAnEmptyBacklog(t *testing.T) {
	for i := range reflect.TypeFor[*Backlog]().NumMethod() {
		b := new(Backlog)
		method := reflect.ValueOf(b).Method(i)
		t.Run(reflect.TypeOf(b).Method(i).Name, func(t *testing.T) {
			defer b.Abandon()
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

func TestAbandonFreesLettersAndLetsTheirMovesEnd(t *testing.T) {
	var b Backlog
	b.Restore(queue.Item{ID: 1}, 0)
	moving := b.Add([]queue.Dead{{Item: queue.Item{ID: 2, Durable: true}}})
	b.Abandon()
	if n, _ := b.Waiting(); n != 0 || !b.Sent(moving) {
		t.Errorf("%d letters wait; the move may go on: %t", n, b.Sent(moving))
	}
}
