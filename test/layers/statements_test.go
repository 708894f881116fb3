package layers_test

import (
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

// exemptions has a line "COUNT FILE" for each file of 82005d6c that still has hidden statements. A count only falls.
const exemptions = "testdata/hidden-statements.txt"

var update = flag.Bool("update", false, "lower the counts in "+exemptions)

// A statement at the start of an if runs always, but looks conditional. That is plain only if the condition tests its result.
func TestIfHidesNoStatement(t *testing.T) {
	text := testfile.Read(t, exemptions)
	allowed := make(map[string]int)
	for line := range strings.Lines(string(text)) {
		var path string
		var count int
		if _, err := fmt.Sscan(line, &count, &path); err != nil {
			t.Fatalf("%s: %q: %v", exemptions, line, err)
		}
		allowed[path] = count
	}
	left := make(map[string]int)
	for _, f := range sources(t) {
		found := hiddenStatements(f.parse(t, parser.SkipObjectResolution))
		if len(found) > allowed[f.path] {
			t.Errorf("%s may have %d, but has %d statements that belong on a line before their if: %s", f.path, allowed[f.path], len(found), strings.Join(found, "; "))
		}
		if count := min(len(found), allowed[f.path]); count > 0 {
			left[f.path] = count
		}
	}
	var lowered strings.Builder
	for _, path := range slices.Sorted(maps.Keys(left)) {
		fmt.Fprintln(&lowered, left[path], path)
	}
	if *update {
		if err := os.WriteFile(exemptions, []byte(lowered.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if lowered.String() != string(text) {
		t.Errorf("%s allows more than the files have: correct the paths of moved files, and run this test with -update", exemptions)
	}
}

// hiddenStatements returns the conditions of the ifs that begin with a call, or with an assignment that the condition does not mention.
func hiddenStatements(f *ast.File) (conditions []string) {
	ast.Inspect(f, func(n ast.Node) bool {
		if s, ok := n.(*ast.IfStmt); ok && s.Init != nil && !mentions(s.Cond, assigned(s.Init)) {
			conditions = append(conditions, "if …; "+types.ExprString(s.Cond))
		}
		return true
	})
	return conditions
}

// assigned returns the texts of the variables that a statement sets.
func assigned(s ast.Stmt) (variables []string) {
	switch s := s.(type) {
	case *ast.AssignStmt:
		for _, target := range s.Lhs {
			variables = append(variables, types.ExprString(target))
		}
	case *ast.IncDecStmt:
		variables = append(variables, types.ExprString(s.X))
	}
	return variables
}

func mentions(condition ast.Expr, variables []string) bool {
	for n := range ast.Preorder(condition) {
		if e, ok := n.(ast.Expr); ok && slices.Contains(variables, types.ExprString(e)) {
			return true
		}
	}
	return false
}

func TestHiddenStatementsAreFound(t *testing.T) {
	for statement, want := range map[string]int{
		"if f(); ok {}": 1, "if a.b = true; err == nil {}": 1, "if n++; ok {}": 1, "if ok {} else if c <- 1; ok {}": 1,
		"if err := f(); err != nil {}": 0, "if a.b, err = f(); err != nil {}": 0, "if a[i]++; a[i] > 1 {}": 0, "if f() {}": 0,
	} {
		f, err := parser.ParseFile(token.NewFileSet(), "", "package p; func _() {"+statement+"}", 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(hiddenStatements(f)); got != want {
			t.Errorf("%s hides %d statements, want %d", statement, got, want)
		}
	}
}
