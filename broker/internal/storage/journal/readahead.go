package journal

import (
	"bytes"
	"encoding/binary"
	"sync"
)

// ReadAhead reads records one after another. Where they follow one another in a segment with small gaps, it also reads the bytes
// behind a record, so that a backlog of small records does not cost a system call for each. It reads ahead by a quarter of what such a
// run has covered so far, so the bytes that it reads stay in proportion to those that it returns. It belongs to one goroutine.
type ReadAhead struct {
	journal *Journal
	window  *[]byte // nil until the first read; from windows
	segment uint64
	from    uint32 // the window has the bytes of the segment from from to to
	to      uint32

	end   Position // behind the previous record
	size  int64    // of the previous record
	run   int64    // bytes that the run covers, with its gaps
	slack int64    // bytes that further gaps may have before the run ends
}

const (
	windowBytes = 256 << 10
	// maxAhead is the largest size of records that are read ahead: larger ones are worth a call of their own.
	maxAhead = windowBytes / 8
)

var windows = sync.Pool{New: func() any { return new(make([]byte, windowBytes)) }}

// NewReadAhead returns a ReadAhead for the journal.
func (j *Journal) NewReadAhead() *ReadAhead { return &ReadAhead{journal: j} }

// Read returns the record at a position, as Journal.Read does. Its data belong to the caller.
func (a *ReadAhead) Read(p Position) (Record, error) {
	if gap := int64(p.Offset) - int64(a.end.Offset); p.Segment == a.end.Segment && gap >= 0 && gap <= a.slack {
		a.run, a.slack = a.run+gap, a.slack-gap
	} else {
		a.run, a.slack = 0, 0
	}
	r, err := a.read(p)
	if err != nil {
		return Record{}, err
	}
	a.size = int64(recordHeader + len(r.Data))
	a.end = Position{Segment: p.Segment, Offset: p.Offset + uint32(a.size)}
	a.run, a.slack = a.run+a.size, min(a.slack+a.size/2+batchRecord, windowBytes)
	return r, nil
}

func (a *ReadAhead) read(p Position) (Record, error) {
	if r, ok := a.held(p); ok {
		return r, nil
	}
	if ahead := min(a.run/4, windowBytes); ahead >= 2*a.size && ahead > 0 && a.size <= maxAhead {
		if err := a.fill(p, ahead); err != nil {
			return Record{}, err
		}
		if r, ok := a.held(p); ok {
			return r, nil
		}
	}
	return a.journal.Read(p, make([]byte, min(a.size+recordHeader, readAhead))) // it is probably about as large as the previous one
}

// held returns the record if all of it is in the window, and it is small enough to be copied.
func (a *ReadAhead) held(p Position) (Record, bool) {
	if a.window == nil || p.Segment != a.segment || p.Offset < a.from || p.Offset+recordHeader > a.to {
		return Record{}, false
	}
	src := (*a.window)[p.Offset-a.from : a.to-a.from]
	if binary.LittleEndian.Uint32(src[4:]) > maxAhead {
		return Record{}, false
	}
	r, _, err := decodeRecord(src, p.Segment)
	if err != nil {
		return Record{}, false // Read returns the error
	}
	r.Data = bytes.Clone(r.Data)
	return r, true
}

// fill reads a window of some bytes that begins at a position.
func (a *ReadAhead) fill(p Position, size int64) error {
	s, err := a.journal.hold(p.Segment)
	if err != nil {
		return err
	}
	defer a.journal.letGo(s)
	if a.window == nil {
		a.window = windows.Get().(*[]byte)
	}
	n := min(size, s.size-int64(p.Offset))
	a.segment, a.from, a.to = p.Segment, p.Offset, p.Offset
	if n < recordHeader {
		return nil
	}
	if err := s.readAt((*a.window)[:n], int64(p.Offset)); err != nil {
		return a.journal.suspect(s, err)
	}
	a.to += uint32(n)
	return nil
}

// Done frees the window. The next Read starts a new one.
func (a *ReadAhead) Done() {
	if a.window != nil {
		windows.Put(a.window)
		a.window = nil
	}
	a.end = Position{}
}

// ReadPart fills buf with the data of the record at a position, from an offset of the data on. It cannot verify the record's checksum:
// the caller must have its own, from an earlier Read. It is safe for concurrent use.
func (j *Journal) ReadPart(p Position, offset uint32, buf []byte) error {
	s, err := j.hold(p.Segment)
	if err != nil {
		return err
	}
	defer j.letGo(s)
	return j.suspect(s, s.readAt(buf, int64(p.Offset)+recordHeader+int64(offset)))
}
