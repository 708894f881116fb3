package cli

import (
	"path/filepath"
	"testing"
)

// TestRestoredMemberTakesItsName: the restore knows no name, and serve gives it one.
func TestRestoredMemberTakesItsName(t *testing.T) {
	all := newMembers(t, "old", "new")
	old, restored := all[0], all[1]
	old.launch().await("ready")
	archive := filepath.Join(t.TempDir(), "backup.tar.zst")
	expect(t, 0, "has the backup", "backup", "--wait", "1m", "--url", "http://"+old.http, "--user", "guest:guest", archive)
	old.kill()
	expect(t, 0, "has the backup", "restore", "--data", restored.data, archive)
	restored.launch().await("ready")
	restored.expect(0, "new,"+restored.peer, "members", "--columns", "name,address", "-o", "csv")
}
