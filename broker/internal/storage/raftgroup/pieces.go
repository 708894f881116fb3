package raftgroup

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sort"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/collector"
)

// The data of a Relocation or Received record are the live pieces of an entry, each with its offset in the whole entry, in
// rising order, and at the end a list of them:
//
//	piece … | count × (inside u32 | offset of the piece u32) | count u32
const (
	movedPiece = 8
	movedCount = 4
)

// packPieces returns the data of a record with the pieces of an entry at some offsets, in rising order. It leaves out those that
// were released: a follower refers to them until it has applied their settlement.
func packPieces(from Body, pieces []uint32, length func([]byte) (int, error)) ([]byte, error) {
	var packed, list []byte
	for _, at := range pieces {
		piece, err := from.At(at)
		if errors.Is(err, ErrReleased) {
			continue
		}
		n := 0
		if err == nil {
			n, err = length(piece)
		}
		if err != nil {
			return nil, fmt.Errorf("piece at %d: %w", at, err)
		}
		collector.MakeRoom(n)
		list = binary.LittleEndian.AppendUint32(list, at)
		list = binary.LittleEndian.AppendUint32(list, uint32(len(packed)))
		packed = append(packed, piece[:n]...)
	}
	return binary.LittleEndian.AppendUint32(append(packed, list...), uint32(len(list)/movedPiece)), nil
}

var errPieces = fmt.Errorf("a relocated entry has no list of its pieces: %w", ErrDamaged)

// splitMoved returns the pieces of a relocated entry, and their list.
func splitMoved(data []byte) (pieces, list []byte, err error) {
	if len(data) < movedCount {
		return nil, nil, errPieces
	}
	end := uint64(len(data) - movedCount)
	size := uint64(binary.LittleEndian.Uint32(data[end:])) * movedPiece
	if size > end {
		return nil, nil, errPieces
	}
	return data[:end-size], data[end-size : end], nil
}

// findMoved returns the piece that began at an offset of the whole entry.
func findMoved(data []byte, at uint32) ([]byte, error) {
	pieces, list, err := splitMoved(data)
	if err != nil {
		return nil, err
	}
	n := len(list) / movedPiece
	i, found := sort.Find(n, func(i int) int { return cmp.Compare(at, binary.LittleEndian.Uint32(list[i*movedPiece:])) })
	if !found {
		return nil, fmt.Errorf("piece at %d of a relocated entry: %w", at, ErrReleased)
	}
	from, to := uint64(binary.LittleEndian.Uint32(list[i*movedPiece+4:])), uint64(len(pieces))
	if i+1 < n {
		to = uint64(binary.LittleEndian.Uint32(list[(i+1)*movedPiece+4:]))
	}
	if from > to || to > uint64(len(pieces)) {
		return nil, errPieces
	}
	return pieces[from:to], nil
}

// Pieces reads an entry, and returns a function that reports whether it has the piece at an offset.
func (es *Entries) Pieces(index uint64) (has func(at uint32) bool, err error) {
	body, err := es.Read(index)
	if err != nil || !body.place.moved() {
		return func(uint32) bool { return err == nil }, err
	}
	offsets, _, err := listPieces(body.data)
	return func(at uint32) bool {
		_, found := slices.BinarySearch(offsets, at)
		return found
	}, err
}
