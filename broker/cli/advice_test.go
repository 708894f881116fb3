package cli

import (
	"os"
	"path/filepath"
	"testing"
)

func TestAdviceOfCheckData(t *testing.T) {
	dir := t.TempDir()
	serveSmall(t, dir).stop()
	expectAfter := func(err error, want string) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		expect(t, exitDamaged, want, "check-data", dir)
	}
	segment := filepath.Join(dir, "journal", "0000000000000001.seg")
	expectAfter(os.Truncate(segment, 100), "empty directory and --join")
	expectAfter(os.RemoveAll(filepath.Dir(segment)), "has nothing to salvage")
	expect(t, exitFailed, "has nothing to salvage", "check-data", dir, "--salvage", t.TempDir())
}
