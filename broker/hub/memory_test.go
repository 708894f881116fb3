package hub_test

import (
	"testing"

	"github.com/turnstone-mq/turnstone/broker/budget"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/message"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func TestDeletedQueueReleasesItsMemory(t *testing.T) {
	for name, spec := range map[string]object.QueueSpec{"durable": {Durable: true}, "transient": {}} {
		t.Run(name, func(t *testing.T) {
			b := open(t, vfs.NewMemory(), small())
			b.queue("q", spec)
			p := b.publisher(message.AMQP091)
			for range 500 {
				p.send("", "q", message.Message{Payload: make([]byte, 100)})
			}
			p.settle()
			if _, err := b.host.DeleteQueue(t.Context(), b.access, "q", 1, false, false); err != nil {
				t.Fatal(err)
			}
			kinds := b.hub.Budget().Kinds()
			if n := b.hub.MemoryBytes() + kinds[budget.Transient].Bytes + kinds[budget.Backlog].Bytes; n != 0 {
				t.Errorf("%d bytes are still counted", n)
			}
		})
	}
}
