package server

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/offline"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

// CheckOptions of CheckData.
type CheckOptions struct {
	Dir string // the data directory of a stopped broker
	// Salvage is an empty or new directory that gets what is left; empty for none.
	Salvage string
	// Progress is called now and then with the current step; nil is allowed.
	Progress func(step string)
}

// Checked is the result of CheckData.
type Checked struct {
	Damage []string // one line for each finding; none if the directory is intact
	Lost   []string // one line for each loss
	// NoJournal means that the journal's folder is missing, so that nothing can be salvaged.
	NoJournal bool
	// Recovers means that the journal can be recovered as it is. Otherwise only a salvage counts and names all losses.
	Recovers                    bool
	Objects, Messages, Retained int // that can be read, or were salvaged
}

// CheckData reads all of a data directory, and changes nothing in it. Its error is not about damage: the directory is in use, or
// was written by a newer version, or the salvage has failed.
func CheckData(o CheckOptions) (c Checked, err error) {
	if o.Progress == nil {
		o.Progress = func(string) {}
	}
	if _, err := os.Stat(filepath.Join(o.Dir, journalFolder)); errors.Is(err, fs.ErrNotExist) {
		if _, err := os.Stat(filepath.Join(o.Dir, identityFile)); err != nil {
			return c, fmt.Errorf("%s has no folder %s: name the directory that the broker has as --data", o.Dir, journalFolder)
		}
		if o.Salvage != "" {
			return c, fmt.Errorf("%s has no folder %s, so it has nothing to salvage: mount its volume, or restore a backup; %s", o.Dir, journalFolder, JoinAdvice)
		}
		c.NoJournal = true
		return c, c.note(requireJournal(o.Dir))
	}
	release, err := share(o.Dir)
	if err != nil {
		return c, err
	}
	defer func() { err = errors.Join(err, release()) }()
	if err := c.checkFiles(o.Dir); err != nil {
		return c, err
	}
	source := readOnly(o.Dir)
	survey, err := journal.NewSurvey(source.FS, source.Dir, func(done, all int) { o.Progress(fmt.Sprintf("read %d of %d segments", done, all)) })
	if err != nil {
		return c, err
	}
	defer func() { err = errors.Join(err, survey.Close()) }()
	if err := c.checkJournal(o, survey, source); err != nil || o.Salvage == "" {
		return c, err
	}
	o.Progress("copying what is left to " + o.Salvage)
	x, err := salvage(o, survey, source)
	if err != nil {
		return c, fmt.Errorf("salvage into %s: %w", o.Salvage, err)
	}
	c.take(x, survey)
	return c, nil
}

// share keeps brokers out of a data directory, without writing to it.
func share(dir string) (release func() error, err error) {
	f, err := os.Open(filepath.Join(dir, lockFile))
	if errors.Is(err, fs.ErrNotExist) {
		return func() error { return nil }, nil
	} else if err != nil {
		return nil, fmt.Errorf("lock data directory: %w", err)
	}
	switch err := syscall.Flock(int(f.Fd()), syscall.LOCK_SH|syscall.LOCK_NB); {
	case errors.Is(err, syscall.EWOULDBLOCK):
		return nil, errors.Join(fmt.Errorf("data directory %s is in use%s: stop that broker first", dir, heldBy(f)), f.Close())
	case err != nil:
		return nil, errors.Join(fmt.Errorf("lock data directory %s: %w", dir, err), f.Close())
	}
	return f.Close, nil
}

// readOnly returns the options for a journal whose changes stay in memory.
func readOnly(dir string) hub.Options {
	return hub.Options{Config: config.Default(), FS: vfs.NewBounded(vfs.NewOverlay(), shareFiles().journal), Dir: filepath.Join(dir, journalFolder)}
}

// note records damage, and returns the errors that are none.
func (c *Checked) note(err error) error {
	if err == nil || errors.Is(err, feature.ErrNewer) || errors.Is(err, fs.ErrPermission) {
		return err
	}
	c.Damage = append(c.Damage, err.Error())
	return nil
}

// checkFiles checks the files beside the journal.
func (c *Checked) checkFiles(dir string) error {
	_, err := ownIdentity(dir, false) // it makes none, since there is a journal
	_, passwords := readPasswordRecord(dir)
	return errors.Join(c.note(err), c.note(passwords))
}

func (c *Checked) checkJournal(o CheckOptions, survey *journal.Survey, source hub.Options) error {
	before := len(c.Damage)
	for _, f := range survey.Faults {
		c.Damage = append(c.Damage, f.String())
	}
	for _, damage := range raftgroup.CheckCheckpoints(survey, source.FS, source.Dir) {
		if err := c.note(damage); err != nil {
			return err
		}
	}
	o.Progress("replaying the log and reading the messages")
	x, err := offline.Examine(readOnly(o.Dir))
	if c.Recovers = err == nil; !c.Recovers {
		x = offline.Examination{}
	}
	if c.take(x, survey); len(c.Damage) == before || errors.Is(err, feature.ErrNewer) { // otherwise it repeats a finding
		if err == nil && len(x.Lost) > 0 {
			err = errors.New("the journal lacks the bodies of some messages")
		}
		return c.note(err)
	}
	return nil
}

// take sets the counts and losses. A journal that recovers needs no damaged record but for the messages that it names.
func (c *Checked) take(x offline.Examination, survey *journal.Survey) {
	c.Objects, c.Messages, c.Retained, c.Lost = x.Objects, x.Messages, x.Retained, x.Lost
	for _, f := range survey.Faults {
		if f.Loses && !c.Recovers {
			c.Lost = append(c.Lost, "the records in "+f.String())
		}
	}
}

// salvage fills the new directory. Its identity is written last, so that no broker starts in an unfinished one.
func salvage(o CheckOptions, survey *journal.Survey, source hub.Options) (x offline.Examination, err error) {
	if err := requireOutside(o.Salvage, o.Dir); err != nil {
		return x, err
	}
	if entries, _ := os.ReadDir(o.Salvage); len(entries) > 1 || len(entries) == 1 && entries[0].Name() != "lost+found" { // MkdirAll reports it
		return x, errors.New("the directory is not empty: name a new one")
	}
	if err := os.MkdirAll(o.Salvage, 0o700); err != nil {
		return x, err
	}
	settings := config.Default()
	settings.DataDir = o.Salvage
	if x, err = offline.Salvage(survey, source, offlineOptions(settings)); err == nil {
		if _, err = force(offlineOptions(settings)); errors.Is(err, replication.ErrNoMember) {
			err = nil
		}
	}
	if err != nil {
		return x, errors.Join(err, os.RemoveAll(filepath.Join(o.Salvage, journalFolder)))
	}
	if r, unusable := readPasswordRecord(o.Dir); unusable == nil && len(r.Taken) > 0 {
		err = r.write(o.Salvage)
	}
	if r, unusable := readRestoreRecord(o.Dir); unusable == nil && r.Finished {
		err = errors.Join(err, r.write(o.Salvage))
	}
	if err = errors.Join(err, copyKeyFiles(o.Dir, o.Salvage), rewind{To: time.Now()}.write(o.Salvage)); err != nil {
		return x, err
	}
	return x, node{Format: nodeFormat, ID: newID(), HasJournal: true}.write(o.Salvage)
}

// requireOutside returns an error if a path is a directory, or below it.
func requireOutside(path, dir string) error {
	outer, err := os.Stat(dir)
	if err != nil {
		return err
	}
	if path, err = filepath.Abs(path); err != nil {
		return err
	}
	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		if info, err := os.Stat(path); err == nil && os.SameFile(info, outer) {
			return fmt.Errorf("the directory is within %s, which must not be changed: name one outside of it", dir)
		}
	}
	return nil
}
