// Package golden compares the output of tests with files, which the flag -update rewrites.
package golden

import (
	"bytes"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write the golden files of the tests that run")

// Equal compares a file with the output of a test.
func Equal(t *testing.T, file string, got []byte) {
	t.Helper()
	if *update {
		if err := os.WriteFile(file, got, 0o644); err != nil { //nolint:gosec // it is a source file
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, want) {
		t.Errorf("%s differs (run with -update and look at the difference); got\n%s", file, got)
	}
}

// Scenarios runs each file testdata/*.txt as a test of its own. Blank lines separate its blocks: commands, a line "----" and their
// answer. A line that begins with '#' is a comment. Start returns the function that runs the blocks of one file.
func Scenarios(t *testing.T, start func(t *testing.T) (run func(commands string) string)) {
	t.Helper()
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no scenarios: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) { runScenario(t, file, start(t)) })
	}
}

func runScenario(t *testing.T, file string, run func(commands string) string) {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	blocks := strings.Split(strings.TrimSpace(string(text)), "\n\n")
	for i, block := range blocks {
		commands, want, answered := strings.Cut(block+"\n", "\n----\n")
		if len(Lines(commands)) == 0 {
			continue // a comment
		}
		if !answered && !*update {
			t.Fatalf("a block has no answer:\n%s", block)
		}
		got := strings.TrimSpace(run(commands))
		if *update {
			blocks[i] = strings.TrimSpace(strings.TrimSpace(commands) + "\n----\n" + got)
		} else if got != strings.TrimSpace(want) {
			t.Errorf("%s\nanswers\n%s\nwant\n%s", commands, got, want)
		}
	}
	if *update {
		if err := os.WriteFile(file, []byte(strings.Join(blocks, "\n\n")+"\n"), 0o644); err != nil { //nolint:gosec // it is a source file
			t.Fatal(err)
		}
	}
}

// Lines returns the commands of a block without comments.
func Lines(commands string) (lines []string) {
	for line := range strings.Lines(commands) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			lines = append(lines, line)
		}
	}
	return lines
}
