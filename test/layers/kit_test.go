package layers_test

import (
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

// TestOnlyLoopbackBuildsAndStartsBrokers keeps one way to build the broker and one way to run it: a suite needs the package's path to
// build the broker, and the word serve to start it.
func TestOnlyLoopbackBuildsAndStartsBrokers(t *testing.T) {
	for pattern, home := range map[string]string{`"go", "(build|install|run)".*/broker"`: "test/kit/loopback/build.go", `"serve"`: "test/kit/loopback/process.go"} {
		var found []string
		for _, f := range sources(t) {
			if !f.within("test") || f.within("test/layers") {
				continue
			}
			text := testfile.Read(t, filepath.Join(root, f.path))
			for range regexp.MustCompile(pattern).FindAll(text, -1) {
				found = append(found, f.path)
			}
		}
		if !slices.Equal(found, []string{home}) {
			t.Errorf("%s occurs in %v, want it once in %s: call loopback.Build, or loopback.Serve and loopback.Run", pattern, found, home)
		}
	}
}
