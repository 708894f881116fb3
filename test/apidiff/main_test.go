package main

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/fstest"
)

// module writes a module with one file for each package.
func module(t *testing.T, sources map[string]string) string {
	files := fstest.MapFS{"go.mod": {Data: []byte("module example.com/m\n")}}
	for folder, source := range sources {
		files[folder+"/source.go"] = &fstest.MapFile{Data: []byte("package " + folder + "\n" + source)}
	}
	dir := filepath.Join(t.TempDir(), "m")
	if err := os.CopyFS(dir, files); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestOnlyBreakingChangesOfPromisedPackagesAreReported(t *testing.T) {
	before := module(t, map[string]string{
		"config": "type TLS struct{ File string }\nfunc Load() {}", "gone": "const A = 1", "private": "const A = 1",
	})
	after := module(t, map[string]string{
		"config": "type TLS struct{ File string; Names []string }\nfunc Load() {}\nfunc Save() {}", "added": "const A = 1", "private": "const B = 1",
	})
	got, err := incompatible(before, after, []string{"added", "config", "gone"})
	want := []string{"example.com/m/config: TLS: old is comparable, new is not", "example.com/m/gone: removed"}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}
