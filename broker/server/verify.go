package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Contents is the numbers of objects in a backup.
type Contents struct {
	VirtualHosts, Users, Exchanges, Queues int
	Messages                               int // that wait in queues and sessions
	Sessions, Retained                     int
	Documents                              int // of fleets: devices, their credentials, states and jobs, and the entries of their indexes
}

// Verify restores a backup into a directory of its own below o.Dir, reads all of it as a broker does that starts, and removes it. Fatal
// ends the process, as that of Options.
func Verify(ctx context.Context, o RestoreOptions, logTo io.Writer, fatal func()) (r Restored, c Contents, err error) {
	if err := os.MkdirAll(o.Dir, 0o700); err != nil {
		return r, c, fmt.Errorf("make directory: %w", err)
	}
	if o.Dir, err = os.MkdirTemp(o.Dir, "turnstone-verify-"); err != nil {
		return r, c, fmt.Errorf("make directory: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(o.Dir)) }()
	if r, err = Restore(o); err != nil {
		return r, c, err
	}
	if err := readJournal(filepath.Join(o.Dir, journalFolder)); err != nil {
		return r, c, err
	}
	settings := config.DefaultHere()
	settings.DataDir, settings.Log.Level = o.Dir, "warn"
	s := newServer(Options{Config: settings, LogTo: logTo, Fatal: fatal})
	if err = s.openHub(ctx); err == nil {
		c = s.contents()
	}
	return r, c, errors.Join(err, s.stop())
}

// readJournal verifies every record, also those that a start does not read.
func readJournal(dir string) error {
	j, err := journal.Open(journal.Options{Dir: dir, Manual: true})
	if err != nil {
		return err
	}
	return errors.Join(j.Replay(0, func(journal.Record, journal.Position) error { return nil }), j.Close())
}

func (s *Server) contents() Contents {
	count := func(k object.Kind) int {
		all, _ := s.hub.Catalog().List("", k)
		return len(all)
	}
	t := s.hub.Totals()
	return Contents{
		VirtualHosts: count(object.KindVirtualHost), Users: count(object.KindUser), Exchanges: count(object.KindExchange), Queues: count(object.KindQueue),
		Messages: t.Ready + t.Unacked + t.DeadLetters, Sessions: s.hub.SessionCount(), Retained: s.hub.RetainedCount(), Documents: s.documentCount(),
	}
}

func (c Contents) String() string {
	return fmt.Sprintf("virtual hosts: %d, users: %d, exchanges: %d, queues: %d, sessions: %d, messages: %d, retained messages: %d, documents of fleets: %d",
		c.VirtualHosts, c.Users, c.Exchanges, c.Queues, c.Sessions, c.Messages, c.Retained, c.Documents)
}
