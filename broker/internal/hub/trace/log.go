package trace

import (
	"sync"

	"github.com/turnstone-mq/turnstone/broker/object"
)

const (
	// recordBytes is the memory of a record beside its texts, with the spare room of the log.
	recordBytes = 384
	// maxPageBytes bounds the records of one page.
	maxPageBytes = 256 << 10
)

// A log has the newest records of a trace, within object.MaxTraceBytes. They have the numbers from 0 on.
type log struct {
	mu      sync.Mutex // guards the rest
	records []object.TraceRecord
	first   uint64 // the number of records[0]
	bytes   int
}

func sizeOf(r *object.TraceRecord) int {
	return recordBytes + len(r.ClientID) + len(r.User) + len(r.Address) + len(r.Topic) + len(r.Detail) + len(r.Payload)
}

func (l *log) add(r object.TraceRecord) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.records, l.bytes = append(l.records, r), l.bytes+sizeOf(&r)
	for l.bytes > object.MaxTraceBytes {
		l.bytes -= sizeOf(&l.records[0])
		l.records[0] = object.TraceRecord{}
		l.records, l.first = l.records[1:], l.first+1
	}
}

// A Page is some records of one node that follow each other.
type Page struct {
	Records []object.TraceRecord
	// First is the number of the first of them, or of the next record if there are none. It is higher than the one asked for if records
	// were overwritten, and lower if the node has started again since.
	First uint64
	More  bool
}

func (l *log) read(from uint64) Page {
	l.mu.Lock()
	defer l.mu.Unlock()
	if from < l.first || from > l.first+uint64(len(l.records)) {
		from = l.first
	}
	p, bytes := Page{First: from}, 0
	for _, r := range l.records[from-l.first:] {
		if p.More = bytes > maxPageBytes; p.More {
			break
		}
		p.Records, bytes = append(p.Records, r), bytes+sizeOf(&r)
	}
	return p
}
