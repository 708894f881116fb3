package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

// ShutdownMarker is the file that an orderly stop leaves. Deliveries are not in the log: when the process is killed, any
// message of a queue may have been delivered, so after a start without the file all waiting messages count as
// redelivered. Deliveries that an orderly stop takes back are in the log.
type ShutdownMarker struct {
	fs   vfs.FS
	path string
	// Unsure has, by queue id, the first item that was surely not delivered before an earlier kill.
	Unsure map[uint64]uint64 `json:"unsure,omitempty"`
}

const shutdownFile = "stopped.json"

// NewShutdownMarker returns the marker of a data directory.
func NewShutdownMarker(files vfs.FS, dir string) ShutdownMarker {
	return ShutdownMarker{fs: files, path: filepath.Join(dir, shutdownFile)}
}

// Take reads and removes the file, and reports whether the broker was stopped in order.
func (m *ShutdownMarker) Take() (orderly bool, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("%s: %w", m.path, err)
		}
	}()
	f, err := m.fs.Open(m.path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	size, err := f.Size()
	if err != nil {
		return false, errors.Join(err, f.Close())
	}
	content, err := io.ReadAll(io.NewSectionReader(f, 0, size))
	if err := errors.Join(err, f.Close(), m.fs.Remove(m.path), m.fs.SyncDir(filepath.Dir(m.path))); err != nil {
		return false, err
	}
	return json.Unmarshal(content, m) == nil, nil // a truncated file counts as none
}

// Write writes the file. The journal is closed by then.
func (m *ShutdownMarker) Write() error {
	content, err := json.Marshal(m)
	if err != nil {
		return err
	}
	f, err := m.fs.Create(m.path)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(content, 0)
	return errors.Join(err, f.Sync(), f.Close(), m.fs.SyncDir(filepath.Dir(m.path)))
}
