package journal

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

// SetAside moves the files of a closed journal's directory into another directory of the same file system, and removes its spare
// files. Segments move last, the oldest first: after a crash the journal is whole, damaged or empty, and never an older one.
func SetAside(fs vfs.FS, dir, to string) error {
	names, err := fs.List(dir)
	if err == nil {
		err = fs.MkdirAll(to)
	}
	segments := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !isSegment(name) })
	for _, name := range append(slices.DeleteFunc(names, isSegment), segments...) {
		switch from := filepath.Join(dir, name); {
		case err != nil:
		case strings.HasSuffix(name, spareSuffix), name == ballastFile:
			err = fs.Remove(from)
		default:
			err = fs.Rename(from, filepath.Join(to, name))
		}
	}
	if err == nil {
		err = errors.Join(fs.SyncDir(to), fs.SyncDir(dir))
	}
	if err != nil {
		return fmt.Errorf("move the journal in %s to %s: %w", dir, to, err)
	}
	return nil
}

func isSegment(name string) bool { return strings.HasSuffix(name, segmentSuffix) }

// NewestSegmentBytes returns the size of the newest segment in a directory; zero if it has none.
func NewestSegmentBytes(fs vfs.FS, dir string) (int64, error) {
	names, err := fs.List(dir)
	if names = slices.DeleteFunc(names, func(name string) bool { return !isSegment(name) }); err != nil || len(names) == 0 {
		return 0, err
	}
	f, err := fs.Open(filepath.Join(dir, names[len(names)-1]))
	if err != nil {
		return 0, err
	}
	size, err := f.Size()
	return size, errors.Join(err, f.Close())
}

// Exists reports whether a directory has a journal, or the witness of one.
func Exists(fs vfs.FS, dir string) (bool, error) {
	if err := fs.MkdirAll(dir); err != nil {
		return false, fmt.Errorf("journal directory: %w", err)
	}
	names, err := fs.List(dir)
	return slices.ContainsFunc(names, isSegment) || slices.Contains(names, witnessFile), err
}
