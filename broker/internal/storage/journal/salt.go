package journal

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
)

// A salt is a random number that the Batch and LooseBatch records of a segment have as their term. Behind the end of the log lie the
// bodies of a torn commit or of an earlier use of the file. Their publishers can imitate every part of a record except the salt.
//
// A segment has the salt of its first commit, and passes it on to the next segment. Older versions write zero, and ignore the salt.
type salt uint64

func newSalt() salt {
	var b [8]byte
	rand.Read(b[:])
	return salt(binary.LittleEndian.Uint64(b[:]) | 1)
}

// findSalt returns the salt of a segment, or zero. If its first commit is missing or damaged, the segment before decides.
func findSalt(segments map[uint64]*segment, sequence uint64) salt {
	for _, s := range []*segment{segments[sequence], segments[sequence-1]} {
		if s == nil {
			continue
		}
		if r, err := s.read(headerSize, nil); err == nil {
			return salt(r.Term)
		}
	}
	return 0
}

// laterBatch finds a Batch record behind an offset. It proves that everything before it was durable.
func (s salt) laterBatch(data []byte, after int64, sequence uint64) (int64, bool) {
	return s.nextBatch(data, after, sequence, Batch)
}

// nextBatch finds a Batch or a LooseBatch record behind an offset. The record must have the salt, unless that is zero.
func (s salt) nextBatch(data []byte, after int64, sequence uint64, kind Type) (int64, bool) {
	// Length, type, group and sequence number: the content of a body cannot make this slow.
	pattern := []byte{batchData, 0, 0, 0, byte(kind), 0, 0, 0, 0, 0, 0, 0}
	pattern = binary.LittleEndian.AppendUint64(pattern, sequence)
	for at := after + 1; ; at++ {
		n := bytes.Index(data[min(at+4, int64(len(data))):], pattern) // the length is at 4
		if n < 0 {
			return 0, false
		}
		at += int64(n)
		if r, _, err := decodeRecord(data[at:], sequence); err == nil && (s == 0 || salt(r.Term) == s) {
			if _, err := decodeBatch(r.Data, at); err == nil {
				return at, true
			}
		}
	}
}
