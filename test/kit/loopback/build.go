package loopback

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

const product = "github.com/turnstone-mq/turnstone"

// Build compiles the broker with build tags into a directory, and returns the program's path. Without tags, GOFLAGS decides.
//
// All suites share one program in .build/brokers for each set of tags and flags, which the go command links only if it is out of date.
// The caller gets a copy, so that a later build cannot change the program in the middle of a test.
func Build(ctx context.Context, dir, tags string) (string, error) {
	root, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}", product).Output()
	if err != nil {
		return "", fmt.Errorf("find the module %s: %w", product, err)
	}
	variant := sha256.Sum256(fmt.Appendln(nil, tags, os.Getenv("GOFLAGS"), os.Getenv("CGO_ENABLED")))
	shared := filepath.Join(strings.TrimSpace(string(root)), ".build", "brokers", fmt.Sprintf("%x", variant[:4]))
	if err := os.MkdirAll(shared, 0o755); err != nil {
		return "", err
	}
	lock, err := os.Open(shared)
	if err != nil {
		return "", err
	}
	defer lock.Close() //nolint:errcheck // releases the lock
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX); err != nil {
		return "", fmt.Errorf("lock %s: %w", shared, err)
	}
	built, program := filepath.Join(shared, "turnstone"), filepath.Join(dir, "turnstone")
	build := []string{"go", "build", "-o", built, product + "/broker"}
	if tags != "" {
		build = slices.Insert(build, 2, "-tags", tags)
	}
	// Another process copies the file. A child of this process could inherit the open file, and Linux runs no file that is open for writing.
	for _, command := range [][]string{build, {"cp", built, program}} {
		if out, err := exec.CommandContext(ctx, command[0], command[1:]...).CombinedOutput(); err != nil {
			return "", fmt.Errorf("build the broker: %w\n%s", err, out)
		}
	}
	return program, nil
}

// Program returns the path of a broker with build tags, which exists until the test ends.
func Program(t testing.TB, tags string) string {
	t.Helper()
	program, err := Build(t.Context(), t.TempDir(), tags)
	if err != nil {
		t.Fatal(err)
	}
	return program
}
