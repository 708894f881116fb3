package floor

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
)

// logBytes is the size of the log's file, which is written in a circle.
const logBytes = 64 << 20

// A log writes all packets that wait with one write and one fsync, and then passes them on. Its file was written before, which makes
// the fsync as cheap as it can be. Nothing ever reads it.
type log struct {
	dir     string
	opened  atomic.Bool // from the first persistent session on
	opening sync.Mutex
	batches chan batch
	running sync.WaitGroup
}

// A batch has the packets of one read.
type batch struct {
	deliveries []pending
	acks       pending
}

func newLog(dir string) *log { return &log{dir: dir, batches: make(chan batch, 1024)} }

func (l *log) isOpen() bool { return l.opened.Load() }

// open makes the file, unless it exists.
func (l *log) open() error {
	l.opening.Lock()
	defer l.opening.Unlock()
	if l.isOpen() {
		return nil
	}
	f, err := os.Create(filepath.Join(l.dir, "log"))
	if err != nil {
		return err
	}
	zeros := make([]byte, 16<<10)
	for written := 0; written < logBytes && err == nil; written += len(zeros) {
		_, err = f.WriteAt(zeros, int64(written))
	}
	if err = cmp.Or(err, f.Sync()); err != nil {
		return errors.Join(err, f.Close())
	}
	l.opened.Store(true)
	l.running.Go(func() { l.run(f) }) // ends with close
	return nil
}

func (l *log) append(deliveries []pending, acks pending) { l.batches <- batch{deliveries, acks} }

func (l *log) run(f *os.File) {
	defer f.Close() //nolint:errcheck // nothing reads it
	var group []batch
	var data []byte
	at := 0
	for first := range l.batches {
		for group = append(group[:0], first); len(l.batches) > 0; {
			group = append(group, <-l.batches)
		}
		data = data[:0]
		for _, b := range group {
			data = append(data, b.deliveries[0].bytes...)
		}
		if at+len(data) > logBytes {
			at = 0
		}
		_, err := f.WriteAt(data, int64(at))
		if at += len(data); cmp.Or(err, syscall.Fdatasync(int(f.Fd()))) != nil {
			continue // the publishers get no acknowledgement, and the measurement fails
		}
		for _, b := range group {
			b.acks.write()
			for _, p := range b.deliveries {
				p.write()
			}
		}
	}
}

// close follows the last append.
func (l *log) close() {
	close(l.batches)
	l.running.Wait()
}
