package panics

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/crash"
)

// file gets the panics of this process, and of the processes that inherit its environment. It exists only after a panic.
var file = chooseFile()

func chooseFile() string {
	if inherited := os.Getenv(crash.FileVariable); inherited != "" {
		return inherited
	}
	path := filepath.Join(os.TempDir(), "turnstone-panics-"+rand.Text())
	os.Setenv(crash.FileVariable, path) //nolint:errcheck // the name is valid
	return path
}

// Environment returns the variable that a broker needs if it does not inherit the environment.
func Environment() string { return crash.FileVariable + "=" + file }

// Begin returns a function whose error has the panics that brokers have recovered since the call of Begin.
func Begin() (check func() error) {
	before, _ := os.ReadFile(file) // check reports a file that cannot be read
	return func() error {
		text, err := os.ReadFile(file)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil
		case err != nil || len(text) <= len(before):
			return err
		}
		return fmt.Errorf("a broker has recovered from a panic; %s has all reports:\n%.8000s", file, text[len(before):])
	}
}

// A Test is a test of package testing, or of Ginkgo.
type Test interface {
	Cleanup(func())
	Error(...any)
}

// Watch fails a test if a broker recovers from a panic before the test ends, in this process or in one that it has started. Call it
// before the broker starts, so that it also sees the stop. Tests that run at the same time fail together.
func Watch(t Test) {
	check := Begin()
	t.Cleanup(func() {
		if err := check(); err != nil {
			t.Error(err)
		}
	})
}

// Expect hides the panics that a test provokes on purpose from Watch. The test cannot be a parallel one.
func Expect(t testing.TB) { t.Setenv(crash.FileVariable, os.DevNull) }
