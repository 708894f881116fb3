package amqp10_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
)

func startSmall(t *testing.T) *broker {
	c := defaults()
	c.Limits.MemoryBudgetBytes = 4 << 20
	b := start(t, c)
	b.queue("q", nil)
	return b
}

func (b *broker) held(kind budget.Kind) int64 { return b.hub.Budget().Kinds()[kind].Bytes }

func lacksMemory(e *frame.Error) bool {
	return e != nil && e.Condition == frame.ResourceLimitExceeded && strings.HasPrefix(e.Description, "no memory for")
}

func TestIncompleteDeliveriesAreCounted(t *testing.T) {
	b := startSmall(t)
	p := b.open()
	const links = 50
	for handle := range uint32(links) {
		p.sender(handle, "/queues/q")
	}
	for handle := range uint32(links) {
		raw, _, err := frame.AppendTransfer(nil, 0, &frame.Transfer{
			Handle: handle, DeliveryID: frame.Some(handle), DeliveryTag: []byte{1}, More: true, Payload: make([]byte, 50<<10),
		}, nil, 128<<10)
		check(t, err)
		p.write(raw)
	}
	if d := expect[*frame.Detach](p); !lacksMemory(d.Error) || d.Handle < 10 {
		t.Fatalf("got %+v with %+v", d, d.Error)
	}
	p.send(0, &frame.End{})
	for {
		_, got, err := p.next()
		check(t, err)
		if _, ended := got.(*frame.End); ended {
			break
		}
	}
	p.begin(0)
	p.begin(1) // the broker has flushed the read with the end
	if held := b.held(budget.Connections) + b.held(budget.Sessions); held > 200<<10 {
		t.Errorf("%d bytes are left after the session", held)
	}
}

func TestLinksAreCountedWithTheirSelectors(t *testing.T) {
	b := startSmall(t)
	p := b.open()
	selector := "color IN (" + strings.Repeat("'red', ", 30) + "'blue')"
	for handle := range uint32(1000) {
		a := selecting(selector)
		a.Name, a.Handle, a.Source.Address = fmt.Sprint(handle), handle, "/queues/q"
		p.send(0, a)
		if expect[*frame.Attach](p).Source != nil {
			continue
		}
		if d := expect[*frame.Detach](p); !lacksMemory(d.Error) || handle < 100 {
			t.Errorf("link %d is refused with %+v", handle, d.Error)
		}
		return
	}
	t.Error("a thousand selectors are taken in a budget of 4 MiB")
}
