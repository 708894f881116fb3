package layers_test

import (
	"go/ast"
	"go/parser"
	"go/types"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

// control matches the names that steer the runtime or bypass its scheduler.
var control = regexp.MustCompile(`^(debug\.(Set(GCPercent|MemoryLimit|MaxThreads)|FreeOSMemory)|runtime\.(Gosched|GC|LockOSThread|MemProfileRate)|(syscall|unix)\.(Raw|AllThreads)Syscall\w*)$`)

func TestRuntimeIsControlledOnlyInListedFiles(t *testing.T) {
	const page = "docs/development/performance.md"
	text := testfile.Read(t, filepath.Join(root, page))
	listed := make(map[string]bool) // "FILE NAME"; true when the file has the name
	for _, row := range regexp.MustCompile("(?m)^\\| `(\\S+\\.go)` \\|([^|]+)").FindAllStringSubmatch(string(text), -1) {
		for _, name := range regexp.MustCompile(`\w+`).FindAllString(row[2], -1) {
			listed[row[1]+" "+name] = false
		}
	}
	for _, f := range production(sources(t)) {
		if f.within("test") || slices.ContainsFunc(fixtures, f.within) {
			continue
		}
		for _, name := range controlsIn(f.parse(t, parser.SkipObjectResolution)) {
			if _, ok := listed[f.path+" "+name]; !ok {
				t.Errorf("%s uses %s: use a package of platform, or add a row with the reason to %s", f.path, name, page)
			}
			listed[f.path+" "+name] = true
		}
	}
	for row, found := range listed {
		if !found {
			t.Errorf("%s lists %s, which the file does not use", page, row)
		}
	}
}

// controlsIn returns the controls that a file uses. SetMemoryLimit(ask) only reads the limit.
func controlsIn(f *ast.File) (names []string) {
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.CallExpr:
			return types.ExprString(n) != "debug.SetMemoryLimit(ask)"
		case *ast.SelectorExpr:
			if control.MatchString(types.ExprString(n)) {
				names = append(names, n.Sel.Name)
			}
		}
		return true
	})
	return names
}
