package panics

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/crash"
)

// silent is an owner that logs nothing.
type silent struct{}

func (silent) Stop(error) {}

func provoke() { crash.Each(silent{}, func() { panic("a bug") }) }

// watched is a test that keeps its errors.
type watched struct {
	end    func()
	errors string
}

func (w *watched) Cleanup(f func())  { w.end = f }
func (w *watched) Error(args ...any) { w.errors += fmt.Sprint(args...) }

func TestWatch(t *testing.T) {
	const asChild = "TEST_PANICS_AS_CHILD"
	if os.Getenv(asChild) != "" {
		provoke()
		return
	}
	defer func(before string) { file = before }(file)
	file = filepath.Join(t.TempDir(), "panics")
	t.Setenv(crash.FileVariable, file)
	for _, c := range []struct {
		name  string
		run   func(*testing.T)
		fails bool
	}{
		{"in this process", func(*testing.T) { provoke() }, true},
		{"before the test", func(*testing.T) {}, false},
		{"in a child", func(t *testing.T) {
			t.Setenv(asChild, "1")
			if out, err := exec.Command(os.Args[0], "-test.run=^TestWatch$").CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
		}, true},
		{"on purpose", func(t *testing.T) {
			Expect(t)
			provoke()
		}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			var w watched
			Watch(&w)
			c.run(t)
			w.end()
			if strings.Contains(w.errors, "panics.provoke") != c.fails {
				t.Errorf("the test has the errors %q", w.errors)
			}
		})
	}
}
