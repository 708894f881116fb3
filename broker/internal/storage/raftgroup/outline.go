package raftgroup

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
)

// An Outline divides an entry that was read, and whose checksum was right, into numbered parts with checksums of their own. With it a
// part can be read and verified without the rest. It is in memory only, so it serves the data of every version.
type Outline struct {
	place place
	marks []mark   // the beginning of each part, and the end of the last one
	moved []uint32 // of a relocated entry: where each part began in the whole entry
}

// A mark is an offset in the data of a record, with the checksum of the bytes before it. Two marks verify all that is between them.
type mark struct{ offset, crc uint32 }

// Outline returns the outline of the body; nil if it has no parts. A relocated entry has its pieces as parts. A whole one is cut at the
// rising offsets that boundaries returns.
func (b Body) Outline(boundaries func(entry []byte) []uint32) *Outline {
	o := &Outline{place: b.place}
	var offsets []uint32
	if b.place.moved() {
		o.moved, offsets, _ = listPieces(b.data) // there are none then
	} else {
		offsets = boundaries(b.data)
	}
	if len(offsets) < 2 || !slices.IsSorted(offsets) || int(offsets[len(offsets)-1]) > len(b.data) {
		return nil
	}
	o.marks = make([]mark, len(offsets))
	var last mark
	for i, offset := range offsets {
		last = mark{offset, crc32.Update(last.crc, castagnoli, b.data[last.offset:offset])}
		o.marks[i] = last
	}
	return o
}

// listPieces returns where the pieces of a relocated entry began in the whole entry, and their boundaries in data.
func listPieces(data []byte) (began, boundaries []uint32, err error) {
	pieces, list, err := splitMoved(data)
	if err != nil {
		return nil, nil, err
	}
	began = make([]uint32, 0, len(list)/movedPiece)
	for item := range slices.Chunk(list, movedPiece) {
		began, boundaries = append(began, binary.LittleEndian.Uint32(item)), append(boundaries, binary.LittleEndian.Uint32(item[4:]))
	}
	return began, append(boundaries, uint32(len(pieces))), nil
}

// Bytes returns about how much memory the outline takes.
func (o *Outline) Bytes() int64 { return int64(64 + 8*len(o.marks) + 4*len(o.moved)) }

// Len returns how many parts there are.
func (o *Outline) Len() int { return len(o.marks) - 1 }

// Distance returns how many bytes the parts from first to before end have.
func (o *Outline) Distance(first, end int) int {
	return int(o.marks[end].offset - o.marks[first].offset)
}

// Find returns the number of the part that begins at an offset of the whole entry.
func (o *Outline) Find(at uint32) (part int, ok bool) {
	if o.place.moved() {
		return slices.BinarySearch(o.moved, at)
	}
	return slices.BinarySearchFunc(o.marks[:o.Len()], at, func(m mark, at uint32) int { return cmp.Compare(m.offset, at) })
}

// Describes reports whether an entry is still where it was when its outline was made.
func (es *Entries) Describes(o *Outline, index uint64) bool {
	return es.g.log.places.get(index) == o.place
}

// ReadParts reads and verifies the parts from first to before end of an outline that Describes its entry. After an error, Read decides
// whether the entry is damaged.
func (es *Entries) ReadParts(o *Outline, first, end int) ([]byte, error) {
	es.g.CountStep()
	data := make([]byte, o.Distance(first, end))
	if err := es.g.store.journal.ReadPart(o.place.position(), o.marks[first].offset, data); err != nil {
		return nil, err
	}
	if crc32.Update(o.marks[first].crc, castagnoli, data) != o.marks[end].crc {
		return nil, fmt.Errorf("group %d: the record at %v has changed: %w", es.g.id, o.place.position(), ErrDamaged)
	}
	return data, nil
}
