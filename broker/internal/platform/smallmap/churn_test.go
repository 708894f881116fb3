package smallmap

import (
	"errors"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/churn"
)

func structureOf(m *Map[uint32, int]) churn.Structure {
	return churn.Structure{
		Value:  m,
		Add:    func(key int) { m.Set(uint32(key), key) },
		Remove: func(key int) { m.Delete(uint32(key)) },
		Has:    func(key int) bool { return m.Get(uint32(key)) == key },
		Keys: func() (keys []int) {
			for key := range m.All() {
				keys = append(keys, int(key))
			}
			return keys
		},
		Check: func() error {
			switch {
			case len(m.list) > maxList:
				return errors.New("a search reads a long list")
			case m.large != nil && m.Len() == 0:
				return errors.New("an empty map is kept")
			}
			return nil
		},
	}
}

func TestMapChurn(t *testing.T) {
	churn.Run(t, churn.Options{Returns: true, FixedBytes: 256, BytesPerKey: 16}, func(*testing.T) churn.Structure {
		return structureOf(new(Map[uint32, int]))
	})
}

func BenchmarkAgainstBuiltinMap(b *testing.B) {
	const links = 2
	churn.Benchmark(b, "smallmap", links, churn.Rising, func() churn.Structure { return structureOf(new(Map[uint32, int])) })
	churn.Benchmark(b, "map", links, churn.Rising, func() churn.Structure {
		return churn.Map(func(key int) uint32 { return uint32(key) }, func(key int) int { return key })
	})
}
