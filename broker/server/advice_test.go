package server

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestAdviceForALostIdentity: --join alone cannot help, so the refusal names the remedy for a member.
func TestAdviceForALostIdentity(t *testing.T) {
	s, dir := newSite(t, false), t.TempDir()
	s.check(s.run(dir, func(*managed) {}))
	for _, content := range []string{"", `{"format":1,"id":"another"}`, "missing"} {
		path := filepath.Join(dir, identityFile)
		if s.check(os.WriteFile(path, []byte(content), 0o600)); content == "missing" {
			s.check(os.Remove(path))
		}
		if _, err := ownIdentity(dir, true); err == nil || !strings.Contains(err.Error(), "empty directory and --join") {
			t.Errorf("%s is %q: %v", identityFile, content, err)
		}
	}
}
