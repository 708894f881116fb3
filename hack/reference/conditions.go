package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"strconv"
	"strings"
)

// group is one declaration of constants, with the comment above it.
type group struct {
	title     string
	constants []constant
}

type constant struct{ value, meaning string }

// readConstants reads the string constants of a package, in their groups.
func readConstants(dir string) ([]group, error) {
	files, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil {
		return nil, err
	}
	var out []group
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		groups, err := constantsOf(file)
		if err != nil {
			return nil, err
		}
		out = append(out, groups...)
	}
	if len(out) == 0 {
		return nil, fmt.Errorf("no constant in %s", dir)
	}
	return out, nil
}

func constantsOf(path string) ([]group, error) {
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments)
	if err != nil {
		return nil, err
	}
	var out []group
	for _, d := range file.Decls {
		g, ok := d.(*ast.GenDecl)
		if !ok || g.Tok != token.CONST {
			continue
		}
		list := group{title: sentence(g.Doc.Text())}
		for _, s := range g.Specs {
			v := s.(*ast.ValueSpec)
			literal, ok := v.Values[0].(*ast.BasicLit)
			if !ok {
				continue
			}
			value, err := strconv.Unquote(literal.Value)
			if err != nil {
				return nil, fmt.Errorf("%s: %s: %w", path, v.Names[0].Name, err)
			}
			list.constants = append(list.constants, constant{value, sentence(v.Comment.Text())})
		}
		out = append(out, list)
	}
	return out, nil
}

func conditionsPage(groups []group) string {
	var b strings.Builder
	b.WriteString(generated + `# Conditions

Every object reports in ` + "`status.conditions`" + ` its state, following kstatus, so that Flux, Argo CD and ` + "`kubectl wait`" + `
understand it:

- **Ready** is True while the actual state matches the spec, and False with a reason otherwise. It is always present once the
  operator has reconciled the object.
- **Reconciling** is present, and True, while the operator works towards it or waits for a temporary problem to clear.
- **Stalled** is present, and True, while waiting does not help: manual action is required.

Each has the ` + "`observedGeneration`" + ` that it refers to. An object whose generation is higher was changed and not reconciled since.

`)
	for _, g := range groups {
		if len(g.constants) == 0 || g.constants[0].meaning == "" {
			continue
		}
		fmt.Fprintf(&b, "## %s\n\n| name | meaning |\n|---|---|\n", strings.TrimSuffix(g.title, "."))
		for _, c := range g.constants {
			fmt.Fprintf(&b, "| `%s` | %s |\n", c.value, cell(c.meaning))
		}
		b.WriteString("\n")
	}
	return b.String()
}
