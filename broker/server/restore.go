package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/backup"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

// A restore records in restoreFile that it has begun before it writes anything else, and that it has finished at the end.
// In between no broker starts in the directory, and the next restore may remove the files.

// RestoreOptions of Restore.
type RestoreOptions struct {
	Dir string // the data directory
	// Source names the backup. A directory to which it was restored already is left as it is. Empty: every restore is another one.
	Source string
	// Open is called when the directory can take the backup.
	Open func() (io.ReadCloser, error)
	// Describe is called after Open; nil is allowed.
	Describe func() Origin
	// IfEmpty leaves a directory with other data as it is, instead of refusing it.
	IfEmpty bool
	// Progress is called now and then with the bytes that are written; nil is allowed.
	Progress func(m backup.Manifest, written int64)
	// Cluster has the settings of the node that will use the directory.
	Cluster config.Cluster
}

// An Origin is what a store knows of a backup, and what follows from that.
type Origin struct {
	Name  string `json:"name,omitempty"`
	Owner string `json:"owner,omitempty"`
	// HoldLinks has the first start hold all links and rules, so that a copy takes no messages from the peers of the original.
	HoldLinks bool `json:"holdLinks,omitempty"`
}

// Restored is the result of Restore.
type Restored struct {
	backup.Manifest
	Before bool // the directory has had the backup already; of the manifest there is only the time
	// Skipped means that the directory has other data, which stays; see RestoreOptions.IfEmpty.
	Skipped bool
	Origin  Origin
}

// restoreRecord is the content of restoreFile.
type restoreRecord struct {
	Source   string    `json:"source"`
	Finished bool      `json:"finished"`
	Backup   time.Time `json:"backup,omitzero"` // when it was taken
	// Unnamed is set until the first start of a member that the restore has left with the name or the address of the backup.
	Unnamed bool `json:"unnamed,omitempty"`
	// Lacks is backup.Manifest.Lacks.
	Lacks  []string `json:"lacks,omitempty"`
	Origin Origin   `json:"origin,omitzero"`
	// LinksHeld is set when a start has followed Origin.HoldLinks.
	LinksHeld bool `json:"linksHeld,omitempty"`
}

// unnamedSource stands for a backup without a name in restoreFile.
const unnamedSource = "a backup"

func readRestoreRecord(dir string) (r restoreRecord, err error) {
	if _, err := readRecord(filepath.Join(dir, restoreFile), &r); err != nil {
		return r, fmt.Errorf("%w: if the restore has finished, delete %s; otherwise empty the directory and restore again", err, filepath.Join(dir, restoreFile))
	}
	return r, nil
}

func (r restoreRecord) write(dir string) error { return writeRecord(dir, restoreFile, r) }

// NeedsBackup reports whether the directory is one for the backup. All nodes with a cluster.founder may run the same restore before
// each start: only the founder needs it, and only until it has data from a cluster.
func (o RestoreOptions) NeedsBackup() (bool, error) {
	if o.Cluster.Founder == "" {
		return true, nil
	}
	name, err := o.Cluster.NodeName()
	if err != nil || o.Cluster.Joins(name) {
		return false, err
	}
	r, err := readRestoreRecord(o.Dir)
	_, noJournal := os.Stat(filepath.Join(o.Dir, journalFolder))
	return r.Source != "" || noJournal != nil, err
}

// Restore fills an empty data directory from a backup. The directory gets an identity of its own, and that of a member becomes the
// only one of a new cluster.
func Restore(o RestoreOptions) (Restored, error) {
	if err := os.MkdirAll(o.Dir, 0o700); err != nil {
		return Restored{}, fmt.Errorf("make data directory: %w", err)
	}
	if err := vfs.OS.SyncDir(filepath.Join(o.Dir, "..")); err != nil && !errors.Is(err, fs.ErrPermission) { // the parent of a volume may be closed
		return Restored{}, fmt.Errorf("make data directory: %w", err)
	}
	release, err := lock(o.Dir)
	if err != nil {
		return Restored{}, err
	}
	r, err := o.restore()
	return r, errors.Join(err, release())
}

func (o RestoreOptions) restore() (Restored, error) {
	r, err := readRestoreRecord(o.Dir)
	if err != nil {
		return Restored{}, err
	}
	if r.Finished && r.Source == o.Source {
		return Restored{Manifest: backup.Manifest{Time: r.Backup}, Before: true, Origin: r.Origin}, nil
	}
	if r.Source != "" && !r.Finished {
		if err := removeRestored(o.Dir); err != nil {
			return Restored{}, err
		}
	}
	if err := removeUnwritten(o.Dir); err != nil {
		return Restored{}, err
	}
	switch content, err := firstContent(o.Dir); {
	case err != nil:
		return Restored{}, err
	case content != "" && o.IfEmpty:
		return Restored{Skipped: true}, nil
	case content != "":
		return Restored{}, fmt.Errorf("data directory %s is not empty, it has %s: restore into another one with --data, or move it away", o.Dir, content)
	}
	from, err := o.Open()
	if err != nil {
		return Restored{}, err
	}
	var origin Origin
	if o.Describe != nil {
		origin = o.Describe()
	}
	m, err := o.fill(from, origin)
	if err != nil { // the restored part is of no use, and may fill the disk
		err = errors.Join(err, removeRestored(o.Dir))
	}
	return Restored{Manifest: m, Origin: origin}, errors.Join(err, from.Close())
}

// fill writes everything, and at last that it has finished.
func (o RestoreOptions) fill(from io.Reader, origin Origin) (backup.Manifest, error) {
	record := restoreRecord{Source: cmp.Or(o.Source, unnamedSource), Origin: origin}
	if err := record.write(o.Dir); err != nil {
		return backup.Manifest{}, err
	}
	m, err := backup.Extract(from, vfs.OS, o.Dir, o.Progress)
	if vfs.IsFull(err) {
		return m, fmt.Errorf("the disk of %s has no room for the backup, which needs %d MiB: %w", o.Dir, m.Bytes>>20, err)
	}
	if err != nil {
		return m, err
	}
	if err := publishCertificates(o.Dir); err != nil {
		return m, err
	}
	record.Lacks = strings.Fields(m.Lacks)
	passwords, err := readPasswordRecord(o.Dir)
	if err != nil {
		return m, err
	}
	passwords.Restored = true
	if err := passwords.write(o.Dir); err != nil {
		return m, err
	}
	if _, err := makeIdentity(o.Dir); err != nil {
		return m, err
	}
	settings := config.Default()
	settings.DataDir, settings.Cluster = o.Dir, o.Cluster
	if _, err = force(offlineOptions(settings)); err != nil && !errors.Is(err, replication.ErrNoMember) {
		return m, err
	}
	record.Finished, record.Backup, record.Unnamed = true, m.Time, err == nil && o.Cluster.Address == ""
	if err := (rewind{To: m.Time}).write(o.Dir); err != nil {
		return m, err
	}
	return m, record.write(o.Dir)
}

// nameRestored gives a restored member the name and the address of its first start. A restore reads no flags of serve and no
// configuration file. The member has never met a peer, so it can still become another one.
func (s *Server) nameRestored(context.Context) error {
	c := s.options.Config
	r, err := readRestoreRecord(c.DataDir)
	if err != nil || !r.Unnamed {
		return err
	}
	if s.peers != nil {
		c.Cluster.Name, c.Cluster.Address = s.peers.name, s.peers.address
		if _, err := force(offlineOptions(c)); err != nil {
			return err
		}
	}
	r.Unnamed = false
	return r.write(c.DataDir)
}

// holdLinks holds the links and rules at the first start of a restored copy, which is the only member of its cluster then.
func (s *Server) holdLinks(ctx context.Context) error {
	dir := s.options.Config.DataDir
	r, err := readRestoreRecord(dir)
	if err != nil || !r.Origin.HoldLinks || r.LinksHeld {
		return err
	}
	if err := s.hub.HoldLinks(ctx); err != nil {
		return fmt.Errorf("hold the links and rules of the restored copy: %w", err)
	}
	s.logger.Warn("the data is a restored copy: its links and rules are held", "remedy", "turnstone links resume, turnstone rules enable")
	r.LinksHeld = true
	return r.write(dir)
}

// removeUnwritten removes records that a crash kept from getting their name.
func removeUnwritten(dir string) (err error) {
	for _, pattern := range []string{partialPrefix + restoreFile + "*", restoreFile + ".*"} { // the previous release left the second form
		names, globErr := filepath.Glob(filepath.Join(dir, pattern))
		err = errors.Join(err, globErr)
		for _, name := range names {
			err = errors.Join(err, os.Remove(name))
		}
	}
	return err
}

// firstContent returns the name of a file that makes a directory one with data; empty if there is none.
func firstContent(dir string) (string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return "", fmt.Errorf("read data directory: %w", err)
	}
	for _, e := range entries {
		if !slices.Contains([]string{lockFile, "lost+found"}, e.Name()) {
			return e.Name(), nil
		}
	}
	return "", nil
}

// removeRestored removes the files that a restore may have written. Its record goes last: until then the directory counts
// as unfinished.
func removeRestored(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return fmt.Errorf("read data directory: %w", err)
	}
	for _, e := range entries {
		name := e.Name()
		own := []string{identityFile, passwordsFile, rewindFile, partialPrefix}
		if name != journalFolder && !isKeyFile(name) && !slices.ContainsFunc(own, func(prefix string) bool { return strings.HasPrefix(name, prefix) }) {
			continue
		}
		if err := os.RemoveAll(filepath.Join(dir, name)); err != nil {
			return fmt.Errorf("remove a part of a backup: %w", err)
		}
	}
	if err := vfs.OS.SyncDir(dir); err != nil {
		return err
	}
	if err := os.Remove(filepath.Join(dir, restoreFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove a part of a backup: %w", err)
	}
	return nil
}
