package server

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/config"
)

// Other programs' files on the same file system do not count as the broker's.
func TestStorageCountsTheDataDirectory(t *testing.T) {
	s := &Server{options: Options{Config: config.Config{DataDir: filepath.Join(t.TempDir(), "data")}}}
	s.volume = newVolume(s.options.Config.DataDir)
	write := func(path string, bytes int) {
		t.Helper()
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		content := make([]byte, bytes)
		for i := range content {
			content[i] = byte(i) // a file of zeros may take no room
		}
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const large = 4 << 20
	write(filepath.Join(s.options.Config.DataDir, "journal", "1"), large)
	write(filepath.Join(filepath.Dir(s.options.Config.DataDir), "another"), 2*large)
	used, size := s.storage()
	if used < large/2 || used >= 2*large || size < used {
		t.Errorf("%d of %d bytes are used, wanted about %d", used, size, large)
	}
	s.options.Config.DataDir = filepath.Join(t.TempDir(), "none")
	s.volume = newVolume(s.options.Config.DataDir)
	if used, size := s.storage(); used != 0 || size != 0 {
		t.Errorf("a directory that does not exist uses %d of %d bytes", used, size)
	}
}
