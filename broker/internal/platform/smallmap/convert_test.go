package smallmap

import (
	"maps"
	"testing"
)

func TestConversionsKeepAllEntries(t *testing.T) {
	want := make(map[int]int)
	for key := range 2 * maxList {
		f := Of(maps.Clone(want))
		if _, has := f.Lookup(key); has || !maps.Equal(f.AsMap(), want) {
			t.Fatalf("%v became %v", want, f.AsMap())
		}
		f.Set(key, 0)
		if _, has := f.Lookup(key); !has || f.Len() != key+1 {
			t.Fatalf("%v lacks the zero value of %d", f.AsMap(), key)
		}
		want[key] = -key
	}
}
