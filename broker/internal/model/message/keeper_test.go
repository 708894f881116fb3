package message

import (
	"bytes"
	"maps"
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/churn"
)

// Clones that share chunks keep their own bytes, whatever is cloned or appended to later.
func TestKeeperChurn(t *testing.T) {
	source := make([]byte, 0, keptBytes)
	fill := func(key int) []byte {
		size := 1 + key*31%200
		if key%50 == 0 {
			size += keptBytes / 4
		}
		source = source[:size]
		for i := range source {
			source[i] = byte(key + i)
		}
		return source
	}
	o := churn.Options{FixedBytes: 2 * keptBytes, Peak: 2000, Replacements: 50_000}
	churn.Run(t, o, func(t *testing.T) churn.Structure {
		k, clones := new(Keeper), make(map[int]*Message)
		return churn.Structure{
			Value: k,
			Add: func(key int) {
				data := fill(key)
				c := k.Clone(&Message{Properties: data[:len(data)/2], Payload: data[len(data)/2:]}, 1+key%40)
				if clones[key] = c; cap(c.Properties) > len(c.Properties) || cap(c.Payload) > len(c.Payload) {
					t.Fatalf("clone %d has room in which others lie", key)
				}
			},
			Remove: func(key int) { delete(clones, key) },
			Has: func(key int) bool {
				c, want := clones[key], fill(key)
				return c != nil && bytes.Equal(c.Properties, want[:len(want)/2]) && bytes.Equal(c.Payload, want[len(want)/2:])
			},
			Keys: func() []int { return slices.Collect(maps.Keys(clones)) },
		}
	})
}
