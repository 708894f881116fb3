package record

import (
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
)

// BenchmarkRead reads the records that every stored message causes.
func BenchmarkRead(b *testing.B) {
	m := &message.Message{Encoding: message.MQTT, Key: "a/b", QoS: 1, Durable: true, Payload: []byte("hello")}
	entry := Begin(nil, 1_700_000_000_000)
	for id := range uint64(100) {
		entry = AppendSettle(exampleEnqueue(entry, m), 7, []queue.Item{{ID: 1000 + id}})
	}
	b.ReportAllocs()
	for b.Loop() {
		if err := Each(entry, func(Record) {}); err != nil {
			b.Fatal(err)
		}
	}
}

func TestAppendAllocatesNothing(t *testing.T) {
	m := &message.Message{Encoding: message.MQTT, Key: "a/b"}
	entry := make([]byte, 0, 1024)
	for _, rec := range []Record{&Retain{Message: m}, &Watermark{}, &DedupShare{}, &Complete{}, &Claim{}, &Decide{}} {
		if n := testing.AllocsPerRun(10, func() { Append(entry, rec) }); n > 0 {
			t.Errorf("%T: %v allocations", rec, n)
		}
	}
}
