package raftgroup

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

var someRanges = truncatedRanges{{1<<32 | 64, 1<<32 | 900}, {2<<32 | 64, 5<<32 | 128}}

func FuzzDecodeTruncated(f *testing.F) {
	f.Add(someRanges.append(nil))
	f.Add([]byte{1, 0x80})
	f.Fuzz(func(t *testing.T, data []byte) {
		ranges, err := decodeTruncated(data)
		if err != nil {
			return
		}
		if again, err := decodeTruncated(ranges.append(nil)); err != nil || !slices.Equal(again, ranges) {
			t.Errorf("%v is read back as %v: %v", ranges, again, err)
		}
	})
}

func FuzzDecodeCheckpoint(f *testing.F) {
	conf := &raftpb.ConfState{Voters: []uint64{1, 2, 3}, Learners: []uint64{4}}
	f.Add(savedCheckpoint{Checkpoint{Size: 100, CRC: 7}, conf, nil}.record(1).Data)
	f.Add(savedCheckpoint{Checkpoint{Size: 100, CRC: 7}, conf, someRanges}.record(1).Data)
	f.Fuzz(func(t *testing.T, data []byte) {
		c, err := decodeCheckpoint(journal.Record{Term: 2, Index: 9, Data: data})
		if err != nil {
			return
		}
		again, err := decodeCheckpoint(c.record(1))
		if err != nil || again.Checkpoint != c.Checkpoint || !proto.Equal(again.conf, c.conf) || !slices.Equal(again.truncated, c.truncated) {
			t.Errorf("%v is read back as %v: %v", c, again, err)
		}
	})
}

func FuzzFindMoved(f *testing.F) {
	packed, err := packPieces(Body{data: []byte("onetwosix")}, []uint32{0, 6}, func([]byte) (int, error) { return 3, nil })
	if err != nil {
		f.Fatal(err)
	}
	for _, at := range []uint32{0, 3, 6} {
		f.Add(packed, at)
	}
	f.Fuzz(func(t *testing.T, data []byte, at uint32) {
		if piece, err := findMoved(data, at); !bytes.Contains(data, piece) || err != nil && !errors.Is(err, ErrDamaged) {
			t.Errorf("got %q: %v", piece, err)
		}
	})
}
