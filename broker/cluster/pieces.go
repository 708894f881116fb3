package cluster

import (
	"encoding/binary"
	"errors"
	"fmt"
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
		list = binary.LittleEndian.AppendUint32(list, at)
		list = binary.LittleEndian.AppendUint32(list, uint32(len(packed)))
		packed = append(packed, piece[:n]...)
	}
	return binary.LittleEndian.AppendUint32(append(packed, list...), uint32(len(list)/movedPiece)), nil
}

var errPieces = fmt.Errorf("a relocated entry has no list of its pieces: %w", ErrDamaged)

// findMoved returns the piece that began at an offset of the whole entry.
func findMoved(data []byte, at uint32) ([]byte, error) {
	if len(data) < movedCount {
		return nil, errPieces
	}
	n := uint64(binary.LittleEndian.Uint32(data[len(data)-movedCount:]))
	if n*movedPiece > uint64(len(data)-movedCount) {
		return nil, errPieces
	}
	pieces, list := data[:uint64(len(data)-movedCount)-n*movedPiece], data[uint64(len(data)-movedCount)-n*movedPiece:]
	low, high := uint64(0), n
	for low < high { // the first piece that does not begin before at
		if mid := (low + high) / 2; binary.LittleEndian.Uint32(list[mid*movedPiece:]) < at {
			low = mid + 1
		} else {
			high = mid
		}
	}
	if low == n || binary.LittleEndian.Uint32(list[low*movedPiece:]) != at {
		return nil, fmt.Errorf("piece at %d of a relocated entry: %w", at, ErrReleased)
	}
	from, to := uint64(binary.LittleEndian.Uint32(list[low*movedPiece+4:])), uint64(len(pieces))
	if low+1 < n {
		to = uint64(binary.LittleEndian.Uint32(list[(low+1)*movedPiece+4:]))
	}
	if from > to || to > uint64(len(pieces)) {
		return nil, errPieces
	}
	return pieces[from:to], nil
}
