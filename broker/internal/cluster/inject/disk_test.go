//go:build faults

package inject

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

func TestPowerLossKeepsOnlySyncedWritesForCertain(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	seen := map[string]bool{}
	for seed := range uint64(20) {
		root := t.TempDir()
		name := filepath.Join(root, "journal", "file")
		check(errors.Join(os.Mkdir(filepath.Dir(name), 0o700), os.WriteFile(name, []byte("old ... ..."), 0o600)))
		d, err := openDisk(vfs.OS, root)
		check(err)
		f, err := d.Open(name)
		check(err)
		_, err = f.WriteAt([]byte("one"), 4)
		check(errors.Join(err, f.Sync()))
		_, err = f.WriteAt([]byte("two"), 8)
		check(errors.Join(err, d.losePower(seed), f.Close()))
		left, err := os.ReadFile(name)
		check(err)
		seen[string(left)] = true
	}
	if len(seen) != 2 || !seen["old one ..."] || !seen["old one two"] {
		t.Errorf("power losses left %v, want the file with and without its last write", seen)
	}
}

func TestDiskKnowsItsSpace(t *testing.T) {
	root := t.TempDir()
	d, err := openDisk(vfs.OS, root)
	if err != nil {
		t.Fatal(err)
	}
	if s, err := vfs.SpaceOf(d, root); err != nil || s.Size == 0 {
		t.Errorf("got %+v and %v", s, err)
	}
}
