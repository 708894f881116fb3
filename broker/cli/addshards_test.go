package cli

import (
	"bytes"
	"os"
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
	add("32", 0, "has 32 shards instead of")
	files, err := filepath.Glob(filepath.Join(dir, "journal", "*.s[ep]*"))
	if err != nil {
		t.Fatal(err)
	}
	size := func(name string) int64 {
		info, err := os.Stat(name)
		if err != nil {
			t.Fatal(err)
		}
		return info.Size()
	}
	if i := slices.IndexFunc(files, func(name string) bool { return size(name) != size(files[0]) }); i >= 0 {
		t.Errorf("%s has another size than the segments of the broker", files[i])
	}
	if os.Geteuid() == 0 { // only root can give a directory away
		for _, user := range []int{65534, 0} {
			if err := os.Chown(filepath.Join(dir, "journal"), user, 0); err != nil {
				t.Fatal(err)
			}
			if user != 0 {
				add("33", exitFailed, "run the command as that user")
			}
		}
	}
	add("32", 0, "nothing to do")
	add("31", exitFailed, "shards cannot be removed")
	p = serveSmall(t, dir)
	if !slices.ContainsFunc(p.past, func(line map[string]any) bool { return line["shards of this directory"] == 32.0 }) {
		t.Errorf("the log does not name the new number of shards: %v", p.past)
	}
	p.stop()
}
