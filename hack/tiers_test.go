// Package hack_test tests the script that runs the tiers of tests.
package hack_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

const exampleTiers = `
tier_broken() { beside lane-fails lane-passes; run fails passes; }
tier_sound() { beside lane-passes; run passes; }
step_passes() { echo "output of a sound step"; }
step_fails() { echo "the cause"; false; echo "after the failure"; }
step_lane-fails() { exit 3; }
step_lane-passes() { true; }
`

// run runs hack/test with the example's tiers, and returns its output and its exit code.
func run(t *testing.T, args ...string) (string, int) {
	t.Helper()
	dir := t.TempDir()
	tiers := filepath.Join(dir, "tiers.sh")
	testfile.Write(t, tiers, exampleTiers)
	c := exec.CommandContext(t.Context(), "./test", args...)
	c.Env = append(os.Environ(), "TEST_TIERS="+tiers, "TEST_LOGS="+dir, "TEST_SEED=7")
	out, err := c.CombinedOutput()
	if c.ProcessState == nil {
		t.Fatal(err)
	}
	return string(out), c.ProcessState.ExitCode()
}

func TestRuns(t *testing.T) {
	for _, c := range []struct {
		name        string
		code        int
		has, hasNot []string
	}{
		{"broken", 1, []string{
			`(?m)^fails +FAILED +\d+ +\d+$`, `(?m)^passes +ok`, `(?m)^lane-fails +FAILED`, `(?m)^lane-passes +ok`,
			"the cause", "TEST_SEED=7 hack/test .*fails", "2 passed, 2 failed\n$",
		}, []string{"after the failure", "output of a sound step"}},
		{"sound", 0, []string{"2 passed, 0 failed\n$"}, []string{"FAILED"}},
		{"passes", 0, []string{"output of a sound step", "1 passed, 0 failed\n$"}, nil},
		{"fails", 1, []string{"the cause", "0 passed, 1 failed\n$"}, []string{"after the failure"}},
		{"unknown", 2, []string{"hack/test list"}, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			out, code := run(t, c.name)
			if code != c.code {
				t.Errorf("exit code %d, want %d", code, c.code)
			}
			for _, pattern := range slices.Concat(c.has, c.hasNot) {
				if want := slices.Contains(c.has, pattern); regexp.MustCompile(pattern).MatchString(out) != want {
					t.Errorf("the output matches %q: %t, want %t\n%s", pattern, !want, want, out)
				}
			}
		})
	}
}

// A step that no tier names would never run, and a name without a step would be noticed only by the long tier.
func TestTiersAndStepsAgree(t *testing.T) {
	text := testfile.Read(t, "tiers.sh")
	var defined, named []string
	for _, m := range regexp.MustCompile(`(?m)^step_([a-z0-9-]+)\(\) \{ ## `).FindAllStringSubmatch(string(text), -1) {
		defined = append(defined, m[1])
	}
	for _, m := range regexp.MustCompile(`(?m)(?:^ +|[{;] )(?:run|beside|with_new_seed) ([a-z0-9 -]+)`).FindAllStringSubmatch(string(text), -1) {
		named = append(named, strings.Fields(m[1])...)
	}
	slices.Sort(defined)
	slices.Sort(named)
	if named = slices.Compact(named); !slices.Equal(defined, named) {
		t.Errorf("the steps are\n%v\nand the tiers name\n%v", defined, named)
	}
}
