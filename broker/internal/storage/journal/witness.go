package journal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"path/filepath"

	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

// A witness says how far the journal was durable at some time. No segment can show that it is an older copy of itself, or that it
// has lost whole commits to zeros, so this is a file of its own:
//
//	0       4         12       16             20
//	| magic | segment | offset | crc of tail | owner … | crc |
//
// The journal only grows, so an old witness is still true. One that is missing or torn says nothing.
type witness struct {
	end   Position
	tail  uint32 // CRC of the last tailBytes before the end
	owner string
}

const (
	witnessFile  = "end"
	witnessMagic = 0x454e5354 // "TSNE"
	witnessFixed = 20
	maxWitness   = 512
	tailBytes    = 4096
)

func (w witness) append(dst []byte) []byte {
	dst = binary.LittleEndian.AppendUint32(dst, witnessMagic)
	dst = binary.LittleEndian.AppendUint64(dst, w.end.Segment)
	dst = binary.LittleEndian.AppendUint32(dst, w.end.Offset)
	dst = append(binary.LittleEndian.AppendUint32(dst, w.tail), w.owner...)
	return binary.LittleEndian.AppendUint32(dst, crc32.Checksum(dst, castagnoli))
}

// decodeWitness returns the zero witness for anything else than a whole one.
func decodeWitness(src []byte) witness {
	n := len(src) - crc32.Size
	if n < witnessFixed || binary.LittleEndian.Uint32(src) != witnessMagic || crc32.Checksum(src[:n], castagnoli) != binary.LittleEndian.Uint32(src[n:]) {
		return witness{}
	}
	return witness{
		end:  Position{Segment: binary.LittleEndian.Uint64(src[4:]), Offset: binary.LittleEndian.Uint32(src[12:])},
		tail: binary.LittleEndian.Uint32(src[16:]), owner: string(src[witnessFixed:n]),
	}
}

func readWitness(files vfs.FS, dir string) witness {
	f, err := files.Open(filepath.Join(dir, witnessFile))
	if err != nil {
		return witness{}
	}
	defer f.Close()
	content := make([]byte, maxWitness)
	n, _ := f.ReadAt(content, 0) // the file is shorter, and its checksum decides
	return decodeWitness(content[:n])
}

// Owner returns the owner that RecordEnd has recorded in a directory; it is empty if there is none.
func Owner(files vfs.FS, dir string) string { return readWitness(files, dir).owner }

// RecordEnd records End in a file beside the segments, with the name of the journal's owner. From then on Open refuses a journal that
// ends earlier. It may be called after Close.
func (j *Journal) RecordEnd(owner string) error {
	j.witnessing.Lock()
	defer j.witnessing.Unlock()
	w := witness{end: j.End(), owner: owner}
	if w.end == j.witnessed {
		return nil
	}
	tail := make([]byte, min(tailBytes, w.end.Offset))
	segment, err := j.fs.Open(segmentName(j.dir, w.end.Segment))
	if err == nil {
		// One read is no reason to end the direct writes. It delays at most one commit.
		j.direct.between(func() { _, err = segment.ReadAt(tail, int64(w.end.Offset)-int64(len(tail))) })
		err = errors.Join(err, segment.Close())
	}
	if w.tail = crc32.Checksum(tail, castagnoli); err == nil {
		err = j.writeWitness(w.append(nil))
	}
	if err != nil {
		return fmt.Errorf("record the end of the journal: %w", err)
	}
	j.witnessed = w.end
	return nil
}

// writeWitness overwrites the file in place, which needs no space on a full disk.
func (j *Journal) writeWitness(content []byte) error {
	name := filepath.Join(j.dir, witnessFile)
	f, err := j.fs.Open(name)
	if err == nil {
		if size, failed := f.Size(); failed == nil && size == int64(len(content)) {
			_, err = f.WriteAt(content, 0)
			return errors.Join(err, f.Sync(), f.Close())
		}
		err = errors.Join(f.Close(), j.fs.Remove(name))
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if f, err = j.fs.Create(name); err != nil {
		return err
	}
	_, err = f.WriteAt(content, 0)
	return errors.Join(err, f.Sync(), f.Close(), j.fs.SyncDir(j.dir))
}

// check returns the damage of a journal whose newest segment has some data, with whole records up to an end.
func (w witness) check(dir string, end Position, data []byte) error {
	name := segmentName(dir, w.end.Segment)
	switch {
	case w.end.Segment < end.Segment || w.end == Position{}:
		return nil
	case w.end.Segment > end.Segment:
		return &DamageError{File: name, What: "the file is missing"}
	case w.end.Offset > end.Offset:
		return &DamageError{File: name, Offset: int64(end.Offset), What: fmt.Sprintf("the records end here and once reached offset %d: the file is an older copy, or has lost its end", w.end.Offset)}
	case crc32.Checksum(data[w.end.Offset-min(tailBytes, w.end.Offset):w.end.Offset], castagnoli) != w.tail:
		return &DamageError{File: name, What: "the file is not the one that was written here"}
	}
	return nil
}
