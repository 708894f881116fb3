// Command apidiff reports the changes of the promised Go API that would break a program written for an earlier commit.
//
//	go run -C test ./apidiff 82005d6c
//
// It compares the working tree with that commit, so it needs a clone with history.
package main

import (
	"errors"
	"fmt"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

// promised are the folders of the packages whose exported API keeps working.
var promised = []string{"broker/admin/client", "broker/object"}

// announced are the breaking changes since the last release for which the changelog has an upgrade step.
var announced = []string{
	"github.com/turnstone-mq/turnstone/broker/object: (*RuleSpec).BufferArguments: removed",
	"github.com/turnstone-mq/turnstone/broker/object: DefaultRuleQueueBytes: removed",
	"github.com/turnstone-mq/turnstone/broker/object: DefaultRuleQueueLength: removed",
	"github.com/turnstone-mq/turnstone/broker/object: LeastScramIterations: removed",
	"github.com/turnstone-mq/turnstone/broker/object: MostScramIterations: removed",
}

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: apidiff COMMIT")
		os.Exit(2)
	}
	if err := run(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "apidiff:", err)
		os.Exit(1)
	}
}

func run(commit string) error {
	root, err := output(".", "git", "rev-parse", "--show-toplevel")
	if err != nil {
		return err
	}
	earlier, err := os.MkdirTemp("", "turnstone-apidiff-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(earlier) //nolint:errcheck // a temporary directory
	if err := extract(root, commit, earlier); err != nil {
		return err
	}
	changes, err := incompatible(earlier, root, promised)
	if err != nil {
		return err
	}
	changes = slices.DeleteFunc(changes, func(c string) bool { return slices.Contains(announced, c) })
	if len(changes) > 0 {
		return fmt.Errorf("these changes break programs written for %s; keep the old names, or announce an upgrade step in the changelog and in this program:\n\t%s",
			commit, strings.Join(changes, "\n\t"))
	}
	fmt.Printf("the promised packages are compatible with %s\n", commit)
	return nil
}

// extract writes the files of a commit into dir.
func extract(repository, commit, dir string) error {
	archive := filepath.Join(dir, "commit.tar")
	if _, err := output(repository, "git", "archive", "--output", archive, commit); err != nil {
		return fmt.Errorf("%w\na shallow clone needs \"git fetch --unshallow\"", err)
	}
	_, err := output(dir, "tar", "-xf", archive)
	return err
}

// incompatible returns the breaking changes between two copies of a module, in the given folders that the old copy has.
func incompatible(oldRoot, newRoot string, folders []string) ([]string, error) {
	before, err := load(oldRoot, folders)
	if err != nil {
		return nil, err
	}
	after, err := load(newRoot, folders)
	if err != nil {
		return nil, err
	}
	var changes []string
	for path, old := range before {
		if after[path] == nil {
			changes = append(changes, path+": removed")
			continue
		}
		for _, c := range apidiff.Changes(old, after[path]).Changes {
			if !c.Compatible {
				changes = append(changes, path+": "+c.Message)
			}
		}
	}
	slices.Sort(changes)
	return changes, nil
}

// load returns the packages in those folders of a module that exist, by their import paths.
func load(root string, folders []string) (map[string]*types.Package, error) {
	var patterns []string
	for _, folder := range folders {
		if _, err := os.Stat(filepath.Join(root, folder)); err == nil {
			patterns = append(patterns, "./"+folder)
		}
	}
	if len(patterns) == 0 {
		return nil, fmt.Errorf("%s has none of the packages", root)
	}
	// With NeedSyntax and NeedDeps the types come from the sources, which is much quicker than compiling the earlier commit.
	mode := packages.NeedName | packages.NeedTypes | packages.NeedSyntax | packages.NeedImports | packages.NeedDeps
	loaded, err := packages.Load(&packages.Config{Dir: root, Mode: mode}, patterns...)
	if err != nil {
		return nil, fmt.Errorf("load the packages of %s: %w", root, err)
	}
	if packages.PrintErrors(loaded) > 0 {
		return nil, errors.New("the packages do not compile")
	}
	byPath := make(map[string]*types.Package)
	for _, p := range loaded {
		byPath[p.PkgPath] = p.Types
	}
	return byPath, nil
}

func output(dir, program string, args ...string) (string, error) {
	var stderr strings.Builder
	c := exec.Command(program, args...)
	c.Dir, c.Stderr = dir, &stderr
	out, err := c.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w: %s", program, args[0], err, strings.TrimSpace(stderr.String()))
	}
	return strings.TrimSpace(string(out)), nil
}
