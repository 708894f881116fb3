package mqtt

import (
	"slices"
	"testing"
	"unsafe"

	"github.com/turnstone-mq/turnstone/internal/testkit/churn"
)

// All connections are due in the same second: an operation is the longest pause under the lock.
func BenchmarkKeepAlives(b *testing.B) {
	k, all := newKeepAlives(), make([]connection, 100_000)
	for i := range all {
		all[i].maxSilence = 90
		k.add(&all[i])
	}
	for b.Loop() {
		b.StopTimer()
		for i := range all {
			all[i].heard.Store(k.now.Load() + 90)
		}
		b.StartTimer()
		for range 91 {
			if len(k.advance()) > 0 {
				b.Fatal("a connection is overdue")
			}
		}
	}
}

func BenchmarkKeepAliveReplacements(b *testing.B) {
	const size = 100_000
	all := make([]connection, 2*size)
	churn.Benchmark(b, size, churn.Cycling, func() churn.Structure {
		k := newKeepAlives()
		return churn.Structure{
			Add:    func(key int) { all[key].maxSilence = 90; k.add(&all[key]) },
			Remove: func(key int) { k.remove(&all[key]) },
		}
	})
}

// Connections come and go while seconds pass. Most are heard in time; one that falls silent is overdue in the second after
// its limit, once.
func TestKeepAlivesChurn(t *testing.T) {
	const connectionBytes = int(unsafe.Sizeof(connection{}))
	o := churn.Options{FixedBytes: 2048, BytesPerKey: connectionBytes + 64, Peak: 500, Replacements: 20_000}
	churn.Run(t, o, func(t *testing.T) churn.Structure {
		k, open := newKeepAlives(), make(map[int]*connection)
		return churn.Structure{
			Value: k,
			Add: func(key int) {
				open[key] = &connection{maxSilence: int32(2 + key%7), expiry: uint32(key)}
				k.add(open[key])
			},
			Remove: func(key int) {
				c := open[key]
				if delete(open, key); key%20 == 0 {
					fallSilent(t, k, c)
				}
				k.remove(c)
			},
			Has: func(key int) bool {
				return open[key] != nil && k.deadlines[open[key].deadlineAt].connection == open[key]
			},
			Keys: func() (keys []int) {
				for _, d := range k.deadlines {
					keys = append(keys, int(d.connection.expiry))
				}
				return keys
			},
		}
	})
}

// fallSilent lets seconds pass until a connection is overdue. Of the others, some are heard in each second and some are busy.
func fallSilent(t *testing.T, k *keepAlives, silent *connection) {
	silent.heard.Store(k.now.Load())
	for second := int32(1); second <= silent.maxSilence+1; second++ {
		for _, d := range k.deadlines {
			if c := d.connection; c != silent && c.expiry%5 != 1 {
				c.heard.Store(k.now.Load())
			}
		}
		overdue := k.advance()
		if want := second > silent.maxSilence; slices.Equal(overdue, []*connection{silent}) != want || !want && len(overdue) > 0 {
			t.Fatalf("%d connections are overdue after %d of %d seconds", len(overdue), second, silent.maxSilence)
		}
	}
}
