package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/scrub"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

// The parts of a data directory vouch for each other, so that a broker never takes a remainder for the whole: node.json says that
// there is a journal, and the journal's file "end" names its owner and its end.

// errNoJournal is the error of a data directory whose journal has lost all its segments.
var errNoJournal = errors.New("has lost its journal")

// requireJournal returns an error if a data directory once had a journal, and has no segment of it any more.
func requireJournal(dir string) error {
	n, err := readNode(dir)
	if err != nil {
		return err
	}
	names, err := vfs.OS.List(filepath.Join(dir, journalFolder))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return owned(fmt.Errorf("list journal directory: %w", err))
	}
	has := func(suffix string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(name, suffix) })
	}
	if has(".seg") || !n.HasJournal && !has(".ckpt") && !has("stopped.json") { // older versions leave only these traces
		return nil
	}
	return fmt.Errorf("data directory %s %w: %s has no segments; mount its volume, restore a backup into an empty directory, "+
		"or empty the data directory to begin as another broker (a member of a cluster needs only --join)", dir, errNoJournal, filepath.Join(dir, journalFolder))
}

// requireOwner returns an error if the journal belongs to another data directory.
func requireOwner(dir, id string) error {
	if owner := journal.Owner(vfs.OS, filepath.Join(dir, journalFolder)); owner != "" && owner != id {
		return fmt.Errorf("data directory %s has the id %s in %s, and files of directory %s in its journal: put back the files that belong together; %s",
			dir, id, identityFile, owner, JoinAdvice)
	}
	return nil
}

// ownIdentity returns the id of a data directory whose parts belong together. A node that joins a cluster needs no journal.
func ownIdentity(dir string, joins bool) (string, error) {
	id, err := identity(dir)
	if err == nil {
		err = requireOwner(dir, id)
	}
	if err == nil && !joins {
		err = requireJournal(dir)
	}
	return id, err
}

// refusal returns the error of a start that cannot open the data directory, with the remedies for damage.
func (s *Server) refusal(err error) error {
	dir := s.options.Config.DataDir
	if err = fmt.Errorf("open data directory %s: %w", dir, err); !hub.IsDamage(err) {
		return err
	}
	remedy := "restore a backup"
	if s.peers != nil {
		remedy = "start the node with --join to copy the data from the other members"
	}
	return fmt.Errorf("%w; %s, or run turnstone check-data %s, which shows the damage and can salvage the rest", err, remedy, dir)
}

// witnessInterval is how often the end of the journal is recorded. After a crash, a copy of the newest segment that is at most so
// much older cannot be told from the real one.
const witnessInterval = 5 * time.Second

// guardData begins to look after the open data directory. The returned function ends that; the hub is closed by then.
func (s *Server) guardData() (end func() error, err error) {
	dir := s.options.Config.DataDir
	n, err := readNode(dir)
	if err != nil {
		return nil, err
	}
	if !n.HasJournal {
		n.HasJournal = true
		if err := n.write(dir); err != nil { // a broker on a full disk has to start; the next start tries again
			s.logger.Warn("cannot record that the data directory has a journal", "error", err)
		}
	}
	failed := false
	witness := func() {
		err := s.hub.Storage().RecordEnd(n.ID)
		if err != nil && !failed {
			s.logger.Warn("the next start may not notice if the journal loses its end", "error", err)
		}
		failed = err != nil
	}
	witness()
	endTicks := background(context.Background(), func(ctx context.Context) {
		for syncs.Sleep(witnessInterval, ctx.Done()) {
			witness()
			s.removeSetAside()
		}
	})
	return func() error {
		defer witness()
		return endTicks()
	}, nil
}

// startScrubber begins to check the stored data in the background.
func (s *Server) startScrubber(context.Context) error {
	scrubber := s.hub.Storage().NewScrubber(&s.scrubbed)
	s.runBeforeHubStops(context.Background(), func(ctx context.Context) { scrubber.Run(scrub.Delay, ctx.Done()) })
	return nil
}

// keepSetAside is how long a member keeps the journal that it had before it joined again, if its disk has room.
const keepSetAside = 24 * time.Hour

// removeSetAside deletes the journals that the node had before it joined again, when the cluster does not need them and they
// are old, or in the way.
func (s *Server) removeSetAside() {
	if s.peers == nil || s.hub.Node().Alone() {
		return
	}
	dir, v := s.options.Config.DataDir, s.hub.Node().Members()
	entries, _ := os.ReadDir(dir) // the next call tries again
	for _, e := range entries {
		info, err := e.Info()
		if err != nil || !strings.HasPrefix(e.Name(), journalFolder+"-before-member-") {
			continue
		}
		if !setAsideIsDue(time.Since(info.ModTime()), v.Settled(), s.hub.Node().DiskFull(), v.QuorumWithout(s.hub.Node().Member())) {
			continue
		}
		path := filepath.Join(dir, e.Name())
		if err := os.RemoveAll(path); err != nil {
			s.logger.Warn("cannot delete the data from before the node joined again", "error", err)
			continue
		}
		s.logger.Info("deleted the data from before the node joined again", "directory", path)
	}
}

func setAsideIsDue(age time.Duration, settled, full, othersHaveQuorum bool) bool {
	return settled && age >= keepSetAside || full && othersHaveQuorum
}
