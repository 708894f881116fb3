package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

// TestBackupOfDamagedData: the backup is saved beside the earlier one, and neither it nor its restore passes for intact.
func TestBackupOfDamagedData(t *testing.T) {
	dir := t.TempDir()
	p := serveSmall(t, dir)
	file := backupOf(t, p)
	earlier, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	segment, err := os.OpenFile(filepath.Join(dir, "journal", "0000000000000001.seg"), os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer segment.Close()
	if _, err := segment.WriteAt([]byte("damage"), 100); err != nil {
		t.Fatal(err)
	}
	expect(t, exitDamaged, file+".damaged has a backup of damaged data", "backup", "--url", "http://"+p.address("http"), "--user", "root:secret", file)
	if now, err := os.ReadFile(file); err != nil || !bytes.Equal(now, earlier) {
		t.Errorf("the earlier backup was replaced: %v", err)
	}
	expect(t, exitFailed, "the data was damaged when the backup was made", "restore", "--verify", "--data", t.TempDir(), file+".damaged")
}
