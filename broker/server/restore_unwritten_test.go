package server

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

func TestRestoreRemovesOnlyItsOwnUnwrittenRecords(t *testing.T) {
	dir := t.TempDir()
	stays := map[string]bool{partialPrefix + restoreFile + "123": false, restoreFile + ".123": false, restoreFile: true, "my-" + restoreFile + ".txt": true}
	for name := range stays {
		testfile.Write(t, filepath.Join(dir, name), "{}")
	}
	if err := removeUnwritten(dir); err != nil {
		t.Fatal(err)
	}
	for name, want := range stays {
		if _, err := os.Stat(filepath.Join(dir, name)); (err == nil) != want {
			t.Errorf("%s: %v; want it to stay: %t", name, err, want)
		}
	}
}
