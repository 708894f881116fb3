package hub_test

import (
	"context"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/internal/testkit/heap"
)

func sensor(c, i int) string { return fmt.Sprintf("plant/%03d/line/%02d/sensor/%07d", c, i%100, i) }

// BenchmarkSubscriptionMemory measures the memory per subscription of a clean session; a tenth have wildcards.
func BenchmarkSubscriptionMemory(b *testing.B) {
	const sessions, each = 200, 5000
	for b.Loop() {
		h, v, a := benchHubOn(b, vfs.OS, b.TempDir())
		before := heap.Live()
		for c := range sessions {
			s, _, err := v.OpenSession(context.Background(), hub.SessionOptions{ClientID: fmt.Sprint(c), Clean: true, Access: a, Sink: newSink(), Limit: 1})
			if err != nil {
				b.Fatal(err)
			}
			for i := c * each; i < (c+1)*each; i++ {
				filter := sensor(c, i)
				switch i % 20 {
				case 0:
					filter = fmt.Sprintf("plant/%03d/+/%02d/sensor/%07d", c, i%100, i)
				case 10:
					filter += "/#"
				}
				if _, err := s.Subscribe(context.Background(), []hub.Subscription{{Filter: filter}}); err != nil {
					b.Fatal(err)
				}
			}
		}
		b.ReportMetric(float64(heap.Live()-before)/(sessions*each), "B/subscription")
		runtime.KeepAlive(h)
	}
}

// BenchmarkRetainedMemory measures the memory of a retained message beyond its topic and payload.
func BenchmarkRetainedMemory(b *testing.B) {
	const count = 1_000_000
	for b.Loop() {
		h, v, a := benchHubOn(b, vfs.OS, b.TempDir())
		before := heap.Live()
		p := v.NewPublisher(hub.PublisherOptions{Access: a, Encoding: message.MQTT})
		own, payload := 0, make([]byte, 16)
		for i := range count {
			topic := sensor(i%200, i)
			own += len(topic) + 16
			r, err := p.Route([]byte("amq.topic"), []byte(topic))
			if err != nil {
				b.Fatal(err)
			}
			m := message.Message{Exchange: r.Exchange, Key: r.Key, Encoding: message.MQTT, Retain: true, Payload: payload}
			if _, err := p.Publish(r, &m, nil, 0); err != nil {
				b.Fatal(err)
			}
			if i%100 == 99 {
				p.Flush()
			}
		}
		for h.RetainedCount() < count { // the shards are behind
			time.Sleep(time.Millisecond)
		}
		b.ReportMetric(float64(int(heap.Live()-before)-own)/count, "B/message")
		runtime.KeepAlive(h)
	}
}
