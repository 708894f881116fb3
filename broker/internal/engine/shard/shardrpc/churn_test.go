package shardrpc

import (
	"fmt"
	"math"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/internal/testkit/churn"
)

func TestHoldingsChurn(t *testing.T) {
	o := churn.Options{Sorted: true, FixedBytes: 32 * maxIdleHoldings, BytesPerKey: 256, Replacements: 500_000}
	churn.Run(t, o, func(t *testing.T) churn.Structure {
		hs := new(holdings)
		only := func(key int) queue.Range { return queue.Range{From: uint64(key), To: uint64(key)} }
		return churn.Structure{
			Value: hs,
			Add:   func(key int) { hs.add(uint64(key), uint64(key+7), 0) },
			Remove: func(key int) {
				if runs := hs.take(only(key)); len(runs) != 1 || runs[0] != (queue.Run{Tag: uint64(key), ID: uint64(key + 7), Length: 1}) {
					t.Fatalf("tag %d is %v", key, runs)
				}
			},
			Has: func(key int) bool { return len(hs.runs(only(key))) > 0 },
			Keys: func() (keys []int) {
				for _, r := range hs.runs(queue.Range{To: math.MaxUint64}) {
					for i := range int(r.Length) {
						keys = append(keys, int(r.Tag)+i)
					}
				}
				return keys
			},
			Check: func() error {
				if len(hs.list) > 2*hs.live+1 {
					return fmt.Errorf("a range can have %d entries", len(hs.list))
				}
				return nil
			},
		}
	})
}
