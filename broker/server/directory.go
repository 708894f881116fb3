package server

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/moby/sys/atomicwriter"

	"github.com/turnstone-mq/turnstone/broker/backup"
	"github.com/turnstone-mq/turnstone/broker/internal/compat"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/listener"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

// The contents of a data directory.
const (
	lockFile      = "LOCK"
	identityFile  = "node.json"
	journalFolder = backup.JournalFolder
	passwordsFile = "passwords.json"
	restoreFile   = "restore.json"
	rewindFile    = "rewind.json"
	erasureFile   = "erasure.json"

	encryptionKeyFile = "encryption.key"
	selfSignedFile    = "servicebus.crt"
	selfSignedKeyFile = "servicebus.key"

	authorityFile    = "authority.crt"
	authorityKeyFile = "authority.key"
	issuedFile       = "server.crt"
	issuedKeyFile    = "server.key"
)

// holder is the process that uses a data directory; it is the content of the lock file.
type holder struct {
	PID     int       `json:"pid"`
	Host    string    `json:"host"`
	Started time.Time `json:"started"`
}

// takeDirectory makes the data directory if need be and locks it for this process.
func (s *Server) takeDirectory(context.Context) error {
	dir := s.options.Config.DataDir
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return owned(fmt.Errorf("make data directory: %w", err))
	}
	release, err := lock(dir)
	if err != nil {
		return owned(err)
	}
	s.onStop(release)
	s.logger.Info("starting", "version", s.options.Version, "commit", s.options.Commit, "data", dir)
	return nil
}

// owned adds to an error for lack of a permission whose the directory must be: a container has another user than the host.
func owned(err error) error {
	if !errors.Is(err, fs.ErrPermission) {
		return err
	}
	return fmt.Errorf("%w: the directory must belong to user %d, as which the broker runs", err, os.Geteuid())
}

// lock takes the directory's lock, which ends with the process however that ends. The file stays: removing it would let
// two processes lock two files of the same name.
func lock(dir string) (release func() error, err error) {
	f, err := os.OpenFile(filepath.Join(dir, lockFile), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("lock data directory: %w", err)
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		defer f.Close() //nolint:errcheck // nothing was written
		if !errors.Is(err, syscall.EWOULDBLOCK) {
			return nil, fmt.Errorf("lock data directory %s: %w", dir, err)
		}
		return nil, fmt.Errorf("data directory %s is in use%s: stop that broker, or give this one another directory with --data", dir, heldBy(f))
	}
	if err := sign(f); err != nil && !vfs.IsFull(err) { // a broker on a full disk has to start: consumers make room
		return nil, errors.Join(fmt.Errorf("lock data directory %s: %w", dir, err), f.Close())
	}
	return f.Close, nil
}

func sign(f *os.File) error {
	host, _ := os.Hostname() // empty after an error
	if err := f.Truncate(0); err != nil {
		return err
	}
	return json.NewEncoder(f).Encode(holder{os.Getpid(), cmp.Or(host, "unknown"), time.Now().UTC().Truncate(time.Second)})
}

// heldBy returns a description of the process that holds a lock file. One that has just taken the lock may not have written
// to it yet.
func heldBy(f *os.File) string {
	const maxBytes = 4096
	var h holder
	b, err := io.ReadAll(io.LimitReader(f, maxBytes))
	if err != nil || json.Unmarshal(b, &h) != nil || h.PID == 0 {
		return " by another process"
	}
	return fmt.Sprintf(" by process %d on host %s since %s", h.PID, h.Host, h.Started.Format(time.RFC3339))
}

// node is the identity of a data directory.
type node struct {
	Format int    `json:"format"`
	ID     string `json:"id"` // random, made once and never used again
	// HasJournal is set by the first start that opens the journal. From then on a directory without one has lost it.
	HasJournal bool `json:"hasJournal,omitempty"`
}

const nodeFormat = 1

// identity reads the directory's identity, and makes it if the directory is new. It is there before the journal is, so a
// journal without it means that the file was lost.
func identity(dir string) (string, error) {
	if r, err := readRestoreRecord(dir); err != nil {
		return "", err
	} else if r.Source != "" && !r.Finished {
		return "", fmt.Errorf("data directory %s has a part of a backup: restore %s again, or empty the directory to begin anew", dir, r.Source)
	}
	n, err := readNode(dir)
	if !errors.Is(err, fs.ErrNotExist) {
		return n.ID, err
	}
	if _, err := os.Stat(filepath.Join(dir, journalFolder)); err == nil {
		return "", fmt.Errorf("data directory %s has a journal but no %s: restore that file from a copy, or %s", dir, identityFile, salvageAdvice(dir))
	}
	return makeIdentity(dir)
}

func readNode(dir string) (n node, err error) {
	path := filepath.Join(dir, identityFile)
	b, err := os.ReadFile(path)
	if err != nil {
		return n, fmt.Errorf("read identity: %w", err)
	}
	switch err := json.Unmarshal(b, &n); {
	case n.Format > nodeFormat:
		return node{}, fmt.Errorf("%s has format %d, this version reads %d: %w", path, n.Format, nodeFormat, feature.ErrNewer)
	case err != nil || n.ID == "" || n.Format != nodeFormat:
		return node{}, fmt.Errorf("%s is damaged: restore it from a copy, or %s", path, salvageAdvice(dir))
	}
	return n, nil
}

func salvageAdvice(dir string) string {
	return fmt.Sprintf("run turnstone check-data %s --salvage NEWDIR, which copies the data into a directory with a new identity; %s", dir, JoinAdvice)
}

// JoinAdvice is the remedy for any damage to the data directory of a member.
const JoinAdvice = "for a member of a cluster whose other members work, start the node with an empty directory and --join instead, which loses nothing"

func (n node) write(dir string) error {
	if err := writeRecord(dir, identityFile, n); err != nil {
		return fmt.Errorf("write identity: %w", err)
	}
	return nil
}

// newID returns a random id for a data directory or a cluster.
func newID() string {
	var random [16]byte
	rand.Read(random[:])
	return hex.EncodeToString(random[:])
}

func makeIdentity(dir string) (string, error) {
	n := node{Format: nodeFormat, ID: newID()}
	return n.ID, n.write(dir)
}

// readRecord decodes a file of JSON, and reports whether the file exists.
func readRecord(path string, record any) (exists bool, err error) {
	content, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(content, record)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return true, fmt.Errorf("read %s: %w", path, err)
	}
	return err == nil, nil
}

// writeRecord puts a file of JSON into place whole, or not at all.
func writeRecord(dir, name string, record any) error {
	content, err := json.Marshal(record)
	if err != nil {
		return err
	}
	return writeFile(dir, name, append(content, '\n'), compat.PrivateFile)
}

// partialPrefix begins the name that atomicwriter gives to a file until it is whole.
const partialPrefix = ".tmp-"

// writeFile puts a file into place whole, or not at all.
func writeFile(dir, name string, content []byte, mode fs.FileMode) error {
	path := filepath.Join(dir, name)
	if _, err := os.Readlink(path); err == nil { // atomicwriter replaces no symbolic link
		if err := os.Remove(path); err != nil {
			return err
		}
	}
	if err := atomicwriter.WriteFile(path, content, mode); err != nil {
		return err
	}
	return vfs.OS.SyncDir(dir)
}

// files is how the process shares the files that it may have open. Connections get the rest, so that the log can always
// continue.
type files struct {
	journal     int   // segments of the log, which are opened again when they are needed
	connections int64 // the rest, except for listener.AdminReserve, listeners, checkpoints, configuration and files that the process opens for a moment
}

// The shares of the log and of the process's other files: an eighth of the files each, within these bounds.
const (
	fewestFiles       = 16
	maxJournalFiles   = 96
	maxOtherFiles     = 64
	shareOfEveryOther = 8
)

// shareFiles reads the limit of open files, which the Go runtime has raised to the hard one.
func shareFiles() files {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil || limit.Cur > math.MaxInt32 {
		return files{maxJournalFiles, math.MaxInt32}
	}
	return filesOf(int64(limit.Cur))
}

func filesOf(limit int64) files {
	share := func(maxShare int64) int64 { return min(max(limit/shareOfEveryOther, fewestFiles), maxShare) }
	journal := share(maxJournalFiles)
	return files{int(journal), max(limit-journal-share(maxOtherFiles)-listener.AdminReserve, 1)}
}
