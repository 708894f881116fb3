// Package audit writes the audit log: JSON lines about logins, refusals, administrative changes and the topology that clients change.
// Package server opens the Log, and the front ends and package management record through an Actor. docs/security/audit.md has the format.
//
// A caller only appends to a buffer, and never waits for the output. Each category has its own buffer, writer and files, so the records
// that strangers can cause displace no change there; only standard output is shared. A record that finds no room is counted, and its
// category later says how many it lacks.
package audit

import (
	"cmp"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

const (
	defaultFileBytes = 32 << 20
	defaultOldFiles  = 4
	// closeTimeout is how long Close waits for an output that hangs.
	closeTimeout = 2 * time.Second
)

// Options of Open.
type Options struct {
	Config config.Audit
	Node   string
	Stdout io.Writer // must be safe for concurrent use
	Logger *slog.Logger
}

// A Log is an open audit log. It is safe for concurrent use. A nil Log records nothing.
type Log struct {
	streams   map[string]*stream // by category, and the stream overflowName; immutable
	refusals  quota
	visits    visits
	delegated allowance

	closeOnce sync.Once
	stop      chan struct{}
}

// Open opens the audit log of a valid configuration; nil if that has none.
func Open(o Options) (*Log, error) {
	c := o.Config
	if !c.Enabled() {
		return nil, nil
	}
	l := &Log{streams: make(map[string]*stream), stop: make(chan struct{})}
	for _, category := range []string{config.AuditLogins, config.AuditRefusals, config.AuditChanges, config.AuditTopology} {
		if !c.Has(category) {
			continue
		}
		s, f := newStreamTo(category, category, o)
		if f != nil {
			if err := f.open(); err != nil {
				l.Close()
				return nil, fmt.Errorf("open the audit log: %w: set audit.directory to a directory in which the broker may write", err)
			}
		}
		s.add(Actor{}, "log opened")
		l.start(category, s)
	}
	if c.Has(config.AuditChanges) {
		l.delegated.maxBytes = int(min(cmp.Or(c.FileBytes, defaultFileBytes)/allowanceFraction, maxWaitingBytes/2))
		s, _ := newStreamTo(overflowName, config.AuditChanges, o) // its first record creates the file
		s.isOverflow = true
		l.start(overflowName, s)
	}
	return l, nil
}

// newStreamTo returns a stream of a category with its file, which is not open yet; nil for standard output.
func newStreamTo(name, category string, o Options) (*stream, *file) {
	c, s := o.Config, newStream(category, o)
	if c.Directory == "" {
		return s, nil
	}
	f := &file{
		path: filepath.Join(c.Directory, name+".jsonl"), maxBytes: cmp.Or(c.FileBytes, defaultFileBytes),
		oldFiles: cmp.Or(c.OldFiles, defaultOldFiles), durable: category == config.AuditChanges,
		onDiscard: func() { s.add(Actor{}, "oldest file deleted") },
	}
	s.out = f
	return s, f
}

func (l *Log) start(name string, s *stream) {
	l.streams[name] = s
	crash.Go(func() { s.run(l.stop) }) // ends after Close, or with the process if its output hangs
}

// Close writes the waiting records, unless the output fails or hangs. It is idempotent.
func (l *Log) Close() {
	if l == nil {
		return
	}
	l.closeOnce.Do(func() {
		close(l.stop)
		deadline := time.Now().Add(closeTimeout)
		for _, s := range l.streams {
			select {
			case <-s.ended:
			case <-time.After(time.Until(deadline)):
			}
			if c := s.counts(); c.WaitingBytes > 0 {
				s.logger.Error("the audit log ends without its last records", "bytes", c.WaitingBytes)
			}
		}
	})
}

// stream returns nil for a category that is not written.
func (l *Log) stream(category string) *stream {
	if l == nil {
		return nil
	}
	return l.streams[category]
}

// Counts describe one category.
type Counts struct {
	Category      string
	Written, Lost uint64 // records
	Failures      uint64 // of the output
	WaitingBytes  int
}

// Counts returns the counts of each category that is written.
func (l *Log) Counts() (all []Counts) {
	if l == nil {
		return nil
	}
	for name, s := range l.streams {
		if name == overflowName {
			continue
		}
		c := s.counts()
		overflow := l.streams[overflowName]
		if name == config.AuditChanges {
			more := overflow.counts()
			c.Written, c.Lost, c.Failures, c.WaitingBytes = c.Written+more.Written, c.Lost+more.Lost, c.Failures+more.Failures, c.WaitingBytes+more.WaitingBytes
		}
		all = append(all, c)
	}
	return all
}
