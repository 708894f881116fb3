package cli

import (
	"bytes"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestAddShards(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	add := func(shards string, code int, want string) {
		t.Helper()
		var said bytes.Buffer
		if got := run(ofTests, []string{"add-shards", "--data", dir, "--shards", shards}, &said, &said); got != code || !strings.Contains(said.String(), want) {
			t.Errorf("%s shards: exit code %d and %q, wanted %d and %q", shards, got, &said, code, want)
		}
	}
	add("32", exitFailed, "is not a data directory")
	p := serveSmall(t, dir)
	add("32", exitFailed, "is in use")
	p.stop()
	add("257", exitUsage, "at most 256")
	add("32", 0, "versions without add-shards cannot open it")
	add("32", 0, "nothing to do")
	add("31", exitFailed, "shards cannot be removed")
	p = serveSmall(t, dir)
	if !slices.ContainsFunc(p.past, func(line map[string]any) bool { return line["shards of this directory"] == 32.0 }) {
		t.Errorf("the log does not name the new number of shards: %v", p.past)
	}
	p.stop()
}
