package cli

import (
	"os"
	"path/filepath"
	"testing"
)

func TestCheckDataExitCodes(t *testing.T) {
	m := newMembers(t, "a")[0]
	m.launchAlone().await("ready")
	expect(t, exitFailed, "is in use", "check-data", m.data)
	m.kill()
	expect(t, 0, "is intact", "check-data", m.data)
	if err := os.Truncate(filepath.Join(m.data, "journal", "0000000000000001.seg"), 200); err != nil {
		t.Fatal(err)
	}
	expect(t, exitDamaged, "--salvage NEWDIR", "check-data", m.data)
	salvaged := m.data + "-salvaged"
	expect(t, 0, "lost: the records in", "check-data", m.data, "--salvage", salvaged)
	expect(t, 0, "is intact", "check-data", salvaged)
	expect(t, exitUsage, "accepts 1 arg", "check-data")
}
