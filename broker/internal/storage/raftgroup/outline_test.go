package raftgroup

import (
	"hash/crc32"
	"testing"
)

// An outline finds the same pieces as Body.At, in a whole entry and in a relocated one, and has their checksums.
func TestOutlineAgainstBody(t *testing.T) {
	whole := Body{data: []byte("-onetwosixten")}
	packed, err := packPieces(whole, []uint32{1, 7, 10}, func([]byte) (int, error) { return 3, nil })
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range []Body{whole, {data: packed, place: relocated}} {
		o := b.Outline(func([]byte) []uint32 { return []uint32{1, 4, 7, 10, 13} })
		for at := range uint32(15) {
			want, err := b.At(at)
			part, ok := o.Find(at)
			if ok != (err == nil && at%3 == 1) {
				t.Fatalf("moved %v: a part at %d: %v", b.place.moved(), at, ok)
			}
			if !ok {
				continue
			}
			from, to := o.marks[part], o.marks[part+1]
			if got := b.data[from.offset:to.offset]; string(got) != string(want[:3]) || crc32.Update(from.crc, castagnoli, got) != to.crc {
				t.Errorf("moved %v: the part at %d is %q, with marks %v", b.place.moved(), at, got, o.marks)
			}
		}
	}
}
