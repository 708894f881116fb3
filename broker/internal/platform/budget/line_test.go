package budget

import (
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/churn"
)

// Deliveries leave a line in their order. Between them stand others, whose accounts are closed while they wait.
func TestLineChurn(t *testing.T) {
	churn.Run(t, churn.Options{FIFO: true, Sorted: true, FixedBytes: 2048, BytesPerKey: 320}, func(t *testing.T) churn.Structure {
		b := New(func() int64 { return 1 << 30 })
		open, gone, l := b.Open(Connections, "user"), b.Open(Connections, "user"), new(line)
		gone.Close()
		return churn.Structure{
			Value: l,
			Add: func(key int) {
				l.add(waitingDelivery{account: gone})
				l.add(waitingDelivery{account: open, bytes: int64(key)})
			},
			Remove: func(key int) {
				d, ok := l.next()
				for ok && d.account == gone {
					d, ok = l.next()
				}
				if d.bytes != int64(key) {
					t.Fatalf("delivery %d is next, want %d", d.bytes, key)
				}
			},
			Keys: func() (keys []int) {
				for _, d := range l.waiting {
					if d.account == open {
						keys = append(keys, int(d.bytes))
					}
				}
				return keys
			},
		}
	})
}
