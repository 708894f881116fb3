package amqp10

import (
	"testing"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/servicebus"
)

// One disposition may name all deliveries of a session.
func TestDeliveriesOfADispositionShareTheirChange(t *testing.T) {
	changed := frame.AppendString(frame.AppendString(nil, "why"), "no stock")
	wish, source := settlementWish{state: (&frame.Modified{MessageAnnotations: changed}).State()}, new(servicebus.Source)
	allocations := testing.AllocsPerRun(100, func() {
		if change, _, err := wish.changeFor(source); err != nil || len(change.Annotations) == 0 {
			t.Fatalf("the change is %+v, with the error %v", change, err)
		}
	})
	if allocations > 0 {
		t.Errorf("each further delivery takes %v allocations", allocations)
	}
}
