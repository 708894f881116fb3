package slot

import (
	"hash/crc32"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

func grow(t testing.TB, l *Layout, shards int, revision uint64) *Layout {
	t.Helper()
	next, err := l.Grow(shards, revision)
	if err != nil {
		t.Fatal(err)
	}
	return next
}

func TestInitialIsHashModuloShards(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	for shards := 1; shards <= MaxShards; shards++ {
		l := Initial(shards)
		for range 100 {
			if hash := rng.Uint64(); l.Shard(hash) != int(hash%uint64(shards)) || l.Shards() != shards {
				t.Fatalf("%d shards: hash %d has shard %d of %d", shards, hash, l.Shard(hash), l.Shards())
			}
		}
	}
}

func TestGrowMovesFewSlotsEvenly(t *testing.T) {
	for _, counts := range [][]int{{1, 2, 3}, {3, 4, 7}, {4, 16, 17}, {16, 64, 256}, {1, 256}, {200, 201, 255, 256}} {
		l := Initial(counts[0])
		for _, shards := range counts[1:] {
			before, had := l.current().shards, l.Shards()
			l = grow(t, l, shards, 0)
			shares := make([]int, shards)
			for slot, shard := range l.current().shards {
				shares[shard]++
				if shard != before[slot] && int(shard) < had {
					t.Errorf("%v: slot %d moved from shard %d to the old shard %d", counts, slot, before[slot], shard)
				}
			}
			if l.Shards() != shards || slices.Max(shares)-slices.Min(shares) > 1 || slices.Max(shares[had:]) > slices.Min(shares[:had]) {
				t.Errorf("%v: %d shards with the shares %v", counts, l.Shards(), shares)
			}
		}
	}
}

// TestTablesAreFixed pins the result of Grow: data directories store only its arguments.
func TestTablesAreFixed(t *testing.T) {
	sum := crc32.NewIEEE()
	for first := 1; first <= 32; first++ {
		l := Initial(first)
		for _, shards := range []int{first + 1, 2*first + 3, 100, MaxShards} {
			l = grow(t, l, shards, 0)
			sum.Write(l.current().shards)
		}
	}
	if got, want := sum.Sum32(), uint32(0x4078adc1); got != want {
		t.Errorf("the tables have the checksum %#x, want %#x", got, want)
	}
}

func TestGrowRefuses(t *testing.T) {
	for _, shards := range []int{-1, 3, 4, MaxShards + 1} {
		if _, err := Initial(4).Grow(shards, 0); err == nil {
			t.Errorf("4 shards became %d", shards)
		}
	}
}

func TestPastShards(t *testing.T) {
	first := Initial(1)
	second := grow(t, first, 2, 10)
	third := grow(t, second, 5, 20)
	for hash := range uint64(minSlots) {
		for revision, l := range map[uint64]*Layout{1: first, 10: first, 11: second, 20: second, 21: third} {
			if got := third.ShardAt(hash, revision); got != l.Shard(hash) {
				t.Fatalf("hash %d at revision %d: shard %d, want %d", hash, revision, got, l.Shard(hash))
			}
		}
		want := slices.Compact([]int{first.Shard(hash), second.Shard(hash), third.Shard(hash)})
		if got := slices.Collect(third.History(hash)); !slices.Equal(got, want) {
			t.Fatalf("hash %d had the shards %v, want %v", hash, got, want)
		}
	}
}

func TestRoundTrip(t *testing.T) {
	l := grow(t, grow(t, Initial(3), 4, 7), MaxShards, 1<<40)
	if got, err := Decode(l.Append(nil)); err != nil || !reflect.DeepEqual(got, l) {
		t.Errorf("decoded another layout: %v", err)
	}
}

func FuzzDecode(f *testing.F) {
	whole := grow(f, Initial(3), 4, 7).Append(nil)
	for _, length := range []int{0, 1, 2, 3, len(whole) - 1, len(whole)} {
		f.Add(whole[:length])
	}
	f.Fuzz(func(t *testing.T, src []byte) {
		if l, err := Decode(src); err == nil && l.ShardAt(1, 1) >= l.Shards() {
			t.Errorf("shard %d of %d", l.ShardAt(1, 1), l.Shards())
		}
	})
}
