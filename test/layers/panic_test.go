package layers_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

// The scope of a panic, by how its goroutine was started. internal/crash has the policy.
const (
	endsProcess    = "the process"
	endsConnection = "its connection"
	endsRequest    = "its request"
)

// groups are the types with a method Go, and the scope of a panic in their goroutines; that of a sync.WaitGroup is up to the
// function.
var groups = map[string]string{
	"crash.Group":    endsProcess,
	"*crash.Group":   endsProcess,
	"*Endpoint":      endsProcess, // of package endpoint, or of a front end that embeds it
	"sync.WaitGroup": "",
}

// TestEveryPanicHasAnEnd lists the places that start goroutines in the broker (run it with -v) and fails for those that
// leave a panic to the runtime.
func TestEveryPanicHasAnEnd(t *testing.T) {
	for folder, files := range packages(production(sources(t))) {
		if !matches([]string{"broker", "internal"}, folder) || matches([]string{"internal/crash", "internal/testkit", internal + "cluster/sim", internal + "cluster/memnet", internal + "hub/hubtest"}, folder) {
			continue
		}
		p := newStarts(t, files)
		for _, f := range p.files {
			ast.Inspect(f, p.visit)
		}
	}
}

// starts finds the places that start goroutines in one package.
type starts struct {
	*testing.T
	positions *token.FileSet
	files     []*ast.File
	types     map[string]string         // of fields and variables, by name
	functions map[string]*ast.BlockStmt // bodies, by name
}

func newStarts(t *testing.T, files []file) *starts {
	p := &starts{T: t, positions: token.NewFileSet(), types: make(map[string]string), functions: make(map[string]*ast.BlockStmt)}
	for _, f := range files {
		parsed, err := parser.ParseFile(p.positions, filepath.Join(root, filepath.FromSlash(f.path)), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		p.files = append(p.files, parsed)
		ast.Inspect(parsed, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.Field:
				p.declare(n.Names, n.Type)
			case *ast.ValueSpec:
				p.declare(n.Names, n.Type)
			case *ast.FuncDecl:
				p.functions[n.Name.Name] = n.Body
			}
			return true
		})
	}
	return p
}

func (p *starts) declare(names []*ast.Ident, kind ast.Expr) {
	if kind == nil {
		return
	}
	if _, isGroup := groups[types.ExprString(kind)]; isGroup {
		for _, name := range names {
			p.types[name.Name] = types.ExprString(kind)
		}
	}
}

func (p *starts) visit(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.GoStmt:
		p.found(n, n.Call.Fun, p.containedBy(n.Call.Fun))
	case *ast.CompositeLit:
		if types.ExprString(n.Type) == "http.Server" {
			p.found(n, n.Type, p.handler(n))
		}
	case *ast.FuncDecl:
		p.callback(n)
	case *ast.CallExpr:
		called, ok := n.Fun.(*ast.SelectorExpr)
		if !ok {
			return true
		}
		name := types.ExprString(called)
		switch {
		case name == "crash.Go", name == "crash.AfterFunc":
			p.found(n, called, endsProcess)
		case called.Sel.Name == "AfterFunc":
			p.found(n, called, "")
		case strings.HasSuffix(name, ".Running().Go"): // the crash.Group of the node
			p.found(n, called, endsProcess)
		case called.Sel.Name == "Go":
			end, known := groups[p.types[last(called.X)]]
			if known && end == "" {
				end = p.containedBy(n.Args[0])
			}
			p.found(n, called, end)
		}
	}
	return true
}

func (p *starts) found(at ast.Node, what ast.Expr, end string) {
	place := p.positions.Position(at.Pos())
	if end == "" {
		p.Errorf("%s: %s leaves a panic to the runtime: use internal/crash, or defer crash.Contain at the beginning", place, types.ExprString(what))
		return
	}
	p.Logf("%s: a panic in %s ends %s", place, types.ExprString(what), end)
}

// containedBy returns the scope of a panic in a function that defers crash.Contain first; empty for any other.
func (p *starts) containedBy(f ast.Expr) string {
	body := p.functions[last(f)]
	if literal, ok := f.(*ast.FuncLit); ok {
		body = literal.Body
	}
	if body != nil && len(body.List) > 0 && defers(body.List[0], "crash.Contain") {
		return endsConnection
	}
	return ""
}

func (p *starts) handler(server *ast.CompositeLit) string {
	for _, e := range server.Elts {
		if kv, ok := e.(*ast.KeyValueExpr); ok && last(kv.Key) == "Handler" {
			if call, ok := kv.Value.(*ast.CallExpr); ok && last(call.Fun) == "containRequests" {
				return endsRequest
			}
		}
	}
	return ""
}

// callback checks the methods of endpoints that the hub calls with its locks held.
func (p *starts) callback(f *ast.FuncDecl) {
	sink := []string{"Deliver", "Credit", "Cancelled", "Displaced"}
	if f.Recv == nil || !slices.Contains(sink, f.Name.Name) || len(f.Body.List) == 0 {
		return
	}
	if name := p.files[0].Name.Name; slices.Contains([]string{"migration", "session", "client", "service", "terminus"}, name) { // their own sinks run no code of a connection
		return
	}
	end := ""
	if slices.ContainsFunc(f.Body.List, func(s ast.Stmt) bool { return defers(s, "crash.ContainCallback") }) {
		end = endsConnection
	}
	p.found(f, f.Name, end)
}

func defers(s ast.Stmt, name string) bool {
	d, ok := s.(*ast.DeferStmt)
	return ok && types.ExprString(d.Call.Fun) == name
}

// last is the last name of an expression like a.b.c; empty for others.
func last(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.SelectorExpr:
		return e.Sel.Name
	case *ast.Ident:
		return e.Name
	}
	return ""
}

// startsBroker matches code that starts a broker, in its process or as a program, and watches matches code that notices its panics.
var (
	startsBroker = regexp.MustCompile(`\b(hub\.Open|server\.Run|loopback\.(Start|Serve))\(|\[\]string\{"serve", "--`)
	watches      = regexp.MustCompile(`\b(panics\.(Watch|Begin|Environment)|digests\.Logger|hubtest\.Open)\(`)
)

// TestPanicsFailTests: each package of tests that starts a broker fails for the panics that the broker recovers from.
func TestPanicsFailTests(t *testing.T) {
	for folder, files := range packages(sources(t)) {
		if matches([]string{"test/bench", "test/layers", "test/kit/loopback"}, folder) {
			continue
		}
		var text []byte
		for _, f := range files {
			if !strings.HasSuffix(f.path, "_test.go") && !f.within("test") && !matches(fixtures, folder) {
				continue
			}
			content := testfile.Read(t, filepath.Join(root, filepath.FromSlash(f.path)))
			text = append(text, content...)
		}
		if startsBroker.Match(text) && !watches.Match(text) {
			t.Errorf("%s starts a broker, and would miss its panics: call panics.Watch first", folder)
		}
	}
}
