package dedup

import (
	"strconv"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/internal/testkit/churn"
)

// Messages with packet identifiers and with tags are taken and completed.
func TestSetChurn(t *testing.T) {
	id := func(key int) record.MessageID {
		if key%2 == 0 && key < 1<<16 {
			return record.MessageID{Packet: uint16(key)}
		}
		return record.MessageID{Tag: strconv.Itoa(key)}
	}
	o := churn.Options{Returns: true, FixedBytes: 64, BytesPerKey: 128, Peak: 5000, Replacements: 100_000}
	churn.Run(t, o, func(t *testing.T) churn.Structure {
		s := new(Set[int])
		return churn.Structure{
			Value: s,
			Add:   func(key int) { s.Add(id(key), key%3) }, // zero is no shard
			Remove: func(key int) {
				s.Complete([]record.MessageID{id(key)}, func(shard int, _ []record.MessageID, done func(error)) {
					if done(nil); shard != key%3 {
						t.Fatalf("message %d is removed from shard %d", key, shard)
					}
				}, func(error) {})
			},
			Has: func(key int) bool { return s.Has(id(key)) },
			Keys: func() (keys []int) {
				for _, m := range s.All() {
					key, err := strconv.Atoi(m.Tag)
					if err != nil {
						key = int(m.Packet)
					}
					keys = append(keys, key)
				}
				return keys
			},
		}
	})
}
