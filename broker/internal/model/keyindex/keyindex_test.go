package keyindex

import (
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/tidwall/btree"

	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/internal/testkit/heap"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

func contents(x *Index, from string) (keys []string, entries map[string]Entry) {
	entries = make(map[string]Entry)
	for key, e := range x.From(from) {
		keys, entries[string(key)] = append(keys, string(key)), e
	}
	return keys, entries
}

func expectEqual(t *testing.T, x *Index, model map[string]Entry, from string) {
	t.Helper()
	want := maps.Clone(model)
	maps.DeleteFunc(want, func(key string, _ Entry) bool { return key < from })
	if keys, got := contents(x, from); !maps.Equal(got, want) || !slices.IsSorted(keys) || len(keys) != len(want) || x.Len() != len(model) {
		t.Fatalf("from %q on the index yields %d of %d keys, want %d of %d", from, len(keys), x.Len(), len(want), len(model))
	}
}

func TestIndexEqualsAMap(t *testing.T) {
	rng, x, model := seed.Rand(t), New(), make(map[string]Entry)
	randomKey := func() string {
		n := rng.IntN(1500)
		return fmt.Sprint([]string{"", "a\x00", "device\x00", strings.Repeat("long", 300)}[n%4], n)
	}
	clone, cloned := x.Clone(), maps.Clone(model)
	for step := range 20_000 {
		key, removals := randomKey(), []int{1, 5, 9, 10}[step/5000]
		want, wantHad := model[key]
		var old Entry
		var had bool
		if rng.IntN(10) < removals {
			old, had = x.Delete(key)
			delete(model, key)
		} else {
			model[key] = Entry{Ref: queue.Ref{Index: rng.Uint64(), At: rng.Uint32(), Share: 1}, Expires: max(0, rng.Int64N(1000)-900)}
			old, had = x.Set(key, model[key])
		}
		other := randomKey()
		if got, _ := x.Get(other); old != want || had != wantHad || got != model[other] {
			t.Fatalf("step %d: %q had %v, want %v; %q has %v, want %v", step, key, old, want, other, got, model[other])
		}
		if step%500 != 0 {
			continue
		}
		expectEqual(t, x, model, randomKey())
		expectEqual(t, clone, cloned, "")
		clone, cloned = restored(t, x.Clone()), maps.Clone(model)
		if clone.Bytes() != x.Bytes() || clone.HasExpiring() != x.HasExpiring() {
			t.Fatalf("a restored index has %d bytes, and its original %d", clone.Bytes(), x.Bytes())
		}
		clone = x.Clone()
		due := slices.DeleteFunc(slices.Sorted(maps.Keys(model)), func(key string) bool { return !model[key].HasExpired(50) })
		if got := x.Expired(50, 20); !slices.Equal(got, due[:min(20, len(due))]) {
			t.Fatalf("step %d: %d keys have expired, want %d", step, len(got), len(due))
		}
	}
	for key := range model {
		x.Delete(key)
	}
	if x.Len() != 0 || x.Bytes() != 0 || x.HasExpiring() {
		t.Errorf("an empty index counts %d keys and %d bytes", x.Len(), x.Bytes())
	}
}

func restored(t *testing.T, x *Index) *Index {
	t.Helper()
	y := New()
	for data := range x.Blocks {
		if err := y.AppendBlock(data); err != nil {
			t.Fatal(err)
		}
	}
	_, want := contents(x, "")
	expectEqual(t, y, want, "")
	return y
}

func TestBlocksKeepTheirBytes(t *testing.T) {
	x := New()
	x.Set("abd", Entry{queue.Ref{Index: 300, At: 2, Share: 3}, 4})
	x.Set("abc", Entry{Ref: queue.Ref{Index: 1, At: 5, Share: 6}})
	if got, want := slices.Collect(x.Blocks), "\x00\x03abc\x01\x05\x06\x00"+"\x02\x01d\xac\x02\x02\x03\x04"; !slices.Equal(got, []string{want}) {
		t.Errorf("the blocks are %q, want %q", got, want)
	}
}

func FuzzAppendBlock(f *testing.F) {
	for _, data := range []string{"\x00\x01a\x01\x01\x01\x00", "\x01\x01a\x01\x01\x01\x00", "\x00\x01a\x01\x01\x01\x00\x01\x00\x01\x01\x01\x00", "\x00\x7f", ""} {
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data string) {
		x := New()
		if x.AppendBlock(data) != nil {
			return
		}
		keys, entries := contents(x, "")
		for _, key := range keys {
			if e, _ := x.Get(key); e != entries[key] || len(keys) != x.Len() {
				t.Fatalf("%q is listed as %v and found as %v", key, entries[key], e)
			}
		}
	})
}

// BenchmarkMemory compares the index with a B-tree of single entries, for the keys of devices and their credentials.
func BenchmarkMemory(b *testing.B) {
	const devices = 100_000
	for name, open := range map[string]func() func(string, Entry){
		"blocks": func() func(string, Entry) { x := New(); return func(key string, e Entry) { x.Set(key, e) } },
		"btree": func() func(string, Entry) {
			x := new(btree.Map[string, Entry])
			return func(key string, e Entry) { x.Set(key, e) }
		},
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				rng, before, set := seed.Rand(b), heap.Live(), open()
				for i := range devices {
					id, e := fmt.Sprintf("%020x", rng.Uint64()), Entry{Ref: queue.Ref{Index: uint64(i), At: 1000, Share: 500}}
					set(fmt.Sprintf("device\x00sensor-%07d\x00", i), e)
					set("credential\x00"+id+"\x00", e)
					set("holder/sensors\x00"+id+"\x00", e)
				}
				b.ReportMetric(float64(heap.Live()-before)/devices, "B/device")
				runtime.KeepAlive(set)
			}
		})
	}
}
