// Package layers_test holds the rules of the project's structure: which package may import which, and why. The rules read
// the source files; nothing is compiled.
package layers_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const module = "github.com/turnstone-mq/turnstone"

const internal = "broker/internal/"

// layers are the folders of broker/internal, from the top. A package imports from its own layer and from the layers below it.
var layers = []string{"compat", "admin", "service", "protocol", "hub", "engine", "cluster", "storage", "auth", "model", "platform"}

// assembly are the packages that put the layers together. No layer imports them.
var assembly = []string{"broker/cli", "broker/server", "broker/brokertest"}

// inside returns the folders of broker/internal with the given names.
func inside(names ...string) []string {
	folders := make([]string, len(names))
	for i, name := range names {
		folders[i] = internal + name
	}
	return folders
}

// ours returns the import paths of folders.
func ours(folders ...string) []string {
	paths := make([]string, len(folders))
	for i, folder := range folders {
		paths[i] = module + "/" + folder
	}
	return paths
}

var codecs = []string{"broker/mqtt/packet", "broker/amqp091/frame", "broker/amqp10/frame", "broker/stomp/frame", "broker/openwire/command"}

// rule forbids imports. A package is ruled when it is one of in or lies below one of them; every import that starts with
// one of not is a violation, unless it starts with one of but.
type rule struct {
	in  []string
	not []string
	but []string
	why string
}

var rules = []rule{{
	in:  inside("hub", "engine", "cluster", "storage"),
	not: ours(codecs...),
	why: "the hub is the broker without a protocol: protocol-specific functions are passed to it",
}, {
	in:  append(inside("protocol", "service", "admin", "compat"), "broker/server"),
	not: ours(inside("engine/shard", "engine/lifecycle", "engine/record", "engine/node", "storage/commit", "hub/session", "hub/publish", "hub/transaction")...),
	why: "front ends know names and permissions; message storage is behind the hub",
}, {
	in:  inside("admin/management"),
	not: []string{"net", "github.com/coder/websocket"},
	why: "one service decides for every HTTP API; their handlers are above it",
}, {
	in:  inside("engine/shard", "engine/checkpoint", "storage/commit", "hub/publish/batch", "hub/transaction"),
	not: ours(inside("model/policy", "model/catalog", "model/topic")...),
	why: "a shard knows ids, positions, bytes and time; names, permissions and connections are above it",
}, {
	in:  []string{"broker"},
	not: []string{"k8s.io/", "sigs.k8s.io/"},
	but: []string{"sigs.k8s.io/yaml"},
	why: "the broker runs without Kubernetes, and its binary stays small",
}, {
	in:  []string{"broker", "internal"},
	not: ours("controllers", "api", "test"),
	why: "the operator knows the broker, never the other way round",
}, {
	in:  codecs,
	not: []string{module + "/"},
	but: ours(codecs...),
	why: "a codec is pure: bytes to a packet and back; a packet's meaning is decided above it",
}, {
	in:  codecs,
	not: []string{"net", "os", "log", "sync"},
	why: "a codec has no I/O, no pool and no log",
}, {
	in:  inside("model/selector"),
	not: []string{module + "/", "net", "os", "log", "sync", "time", "regexp"},
	why: "a selector is asked about any message by any protocol, and nothing in it goes back or waits",
}, {
	in:  inside("storage/journal", "storage/raftgroup"),
	not: ours(append(inside("model/message", "model/topic"), "broker/object")...),
	why: "the log and its replication know bytes and positions; everything above is an encoding",
}, {
	in: append(inside("engine/record", "engine/checkpoint", "engine/shard/state", "engine/shard/dedup", "model/router", "model/queue", "model/retain",
		"model/policy", "platform/schedule"), "broker/definitions"),
	not: []string{"net", "os", "log", "math/rand", "io/fs"},
	but: []string{"net/url"},
	why: "a state machine has input and effects, no I/O and no chance, so that every replica computes the same",
}, {
	in:  []string{"broker/admin/client"},
	not: []string{module + "/"},
	but: ours("broker/object", "broker/admin/client"),
	why: "external users of the admin API import the client and the objects, not the broker",
}, {
	in:  []string{"controllers", "api", "main.go"},
	not: ours("broker"),
	but: ours("broker/config", "broker/admin/client", "broker/object"),
	why: "the operator renders the broker's configuration and talks to its API; it never is the broker",
}, {
	in:  []string{"api"},
	not: []string{module + "/"},
	but: ours("api"),
	why: "an importer of the Go types of the CRDs gets the types alone",
}, {
	in:  []string{"plugin", "cmd/kubectl-turnstone"},
	not: ours("broker"),
	but: ours("broker/admin/client", "broker/object", "broker/definitions"),
	why: "the kubectl plugin talks to brokers like any client: by their API and their protocols",
}, {
	in:  []string{"internal"},
	not: ours("broker"),
	but: ours("broker/admin/client", "broker/object"),
	why: "management commands are clients of the admin API, and the kubectl plugin shares them without linking the broker",
}, {
	in:  []string{"plugin/messages", "plugin/difference", "plugin/logline", "plugin/loopback"},
	not: append(ours("api", "controllers"), "k8s.io/", "sigs.k8s.io/"),
	why: "code that sends, computes and formats needs no Kubernetes, and no cluster to be tested",
}, {
	in:  []string{"broker", "internal", "controllers", "api", "main.go"},
	not: ours("plugin", "cmd"),
	why: "the plugin knows broker and operator, never the other way round",
}, {
	in:  []string{"test"},
	not: []string{module + "/"},
	but: ours("api", "broker/admin/client", "broker/object", "broker/amqp10/frame", "broker/mqtt/packet", "test", "internal"),
	why: "test/ holds black-box tests: they have the user's view; frames that no client library sends are written with the codec",
}, {
	in: []string{"broker", "internal", "controllers", "api", "main.go"},
	not: append(ours(fixtures...), "testing", "github.com/onsi/", "github.com/eclipse/", "github.com/rabbitmq/", "github.com/Azure/",
		"sigs.k8s.io/controller-runtime/pkg/envtest"),
	why: "fixtures and the clients of tests stay out of the product",
}}

// fixtures are the packages that exist for tests. No release contains them, and no rule applies to them.
var fixtures = append(inside("engine/shard/check", "cluster/inject", "cluster/memnet", "cluster/sim", "hub/hubtest", "protocol/jms/jmstest"), "internal/testkit", "broker/brokertest",
	"broker/journal/vfs/vfstest")

func TestImportsFollowTheRules(t *testing.T) {
	files := production(sources(t))
	for _, r := range rules {
		for _, f := range files {
			if !slices.ContainsFunc(r.in, f.within) || slices.ContainsFunc(fixtures, f.within) {
				continue
			}
			for _, imported := range f.imports {
				if matches(r.not, imported) && !matches(r.but, imported) && !f.injectsFaults(t) {
					t.Errorf("%s imports %q: %s", f.path, imported, r.why)
				}
			}
		}
	}
}

func TestImportsPointDownwards(t *testing.T) {
	for _, f := range production(sources(t)) {
		if !strings.HasPrefix(f.path, internal) {
			continue
		}
		from := layer(f.folder())
		if from < 0 {
			t.Errorf("%s is in none of the layers %v", f.path, layers)
		}
		for _, imported := range f.imports {
			target := strings.TrimPrefix(imported, module+"/")
			if to := layer(target); to >= 0 && to < from || matches(assembly, target) {
				t.Errorf("%s imports %s, which is above it", f.path, target)
			}
		}
	}
}

func TestStateMachinesHaveNoGoroutineAndNoClock(t *testing.T) {
	machines := append(inside("model/router", "model/queue", "model/retain", "model/selector", "engine/record", "engine/shard/state"), codecs...)
	clock := []string{"Now", "Since", "Until", "Sleep", "After", "AfterFunc", "Tick", "NewTimer", "NewTicker"}
	for _, f := range production(sources(t)) {
		if !slices.ContainsFunc(machines, f.within) {
			continue
		}
		ast.Inspect(f.parse(t, parser.SkipObjectResolution), func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.GoStmt:
				t.Errorf("%s starts a goroutine: a state machine or codec is fed by the one that owns it", f.path)
			case *ast.SelectorExpr:
				if x, ok := n.X.(*ast.Ident); ok && x.Name == "time" && slices.Contains(clock, n.Sel.Name) {
					t.Errorf("%s uses time.%s: time is an argument, so that a replay computes the same", f.path, n.Sel.Name)
				}
			}
			return true
		})
	}
}

// A standalone node and a member differ in the transport. Only the code that chooses a transport, or is part of it, can tell them apart.
func TestCallersDoNotAskForPeers(t *testing.T) {
	callers := inside("protocol", "service", "hub", "engine/shard")
	transports := inside("hub/member", "hub/offline", "engine/shard/client", "engine/shard/service")
	choosers := inside("hub/hub.go", "engine/shard/store.go", "engine/shard/host.go")
	for _, f := range production(sources(t)) {
		if !slices.ContainsFunc(callers, f.within) || slices.ContainsFunc(transports, f.within) || slices.Contains(choosers, f.path) {
			continue
		}
		ast.Inspect(f.parse(t, parser.SkipObjectResolution), func(n ast.Node) bool {
			if call, ok := n.(*ast.CallExpr); ok && len(call.Args) == 0 {
				if s, ok := call.Fun.(*ast.SelectorExpr); ok && slices.Contains([]string{"Replication", "Member", "Alone"}, s.Sel.Name) {
					t.Errorf("%s calls %s: give the request to member.Node or to a handle of package client, which work on any node", f.path, s.Sel.Name)
				}
			}
			return true
		})
	}
}

// The import rules see the broker's own files; this one sees its transitive dependencies.
func TestBrokerBinaryHoldsNoKubernetes(t *testing.T) {
	list := exec.Command("go", "list", "-deps", "./broker")
	list.Dir = root
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		t.Fatalf("go list -deps ./broker: %v", err)
	}
	for _, p := range strings.Fields(string(out)) {
		if matches([]string{"k8s.io/", "sigs.k8s.io/"}, p) && !matches([]string{"sigs.k8s.io/yaml"}, p) {
			t.Errorf("the broker's binary holds %s", p)
		}
	}
}

func TestEveryPackageHasAComment(t *testing.T) {
	for folder, files := range packages(sources(t)) {
		f := opening(t, folder, files)
		if f == nil {
			t.Errorf("%s has no file %s.go, where its package comment belongs", folder, path.Base(folder))
			continue
		}
		if doc := f.parse(t, parser.PackageClauseOnly|parser.ParseComments).Doc; doc == nil || len(doc.Text()) < 40 {
			t.Errorf("%s lacks a package comment: its purpose, its limits and its callers", f.path)
		}
	}
}

// The map in broker/main.go names files and functions in a comment, which no compiler checks.
func TestMapOfTheCodeIsCurrent(t *testing.T) {
	doc := file{path: "broker/main.go"}.parse(t, parser.PackageClauseOnly|parser.ParseComments).Doc.Text()
	steps := regexp.MustCompile(`(?m)^\t(\S+\.go) +(?:\w+\.)?(\w+) `).FindAllStringSubmatch(doc, -1)
	if len(steps) == 0 {
		t.Fatal("the map has no steps")
	}
	for _, step := range steps {
		declarations := file{path: internal + step[1]}.parse(t, parser.SkipObjectResolution).Decls
		if !slices.ContainsFunc(declarations, func(d ast.Decl) bool { f, ok := d.(*ast.FuncDecl); return ok && f.Name.Name == step[2] }) {
			t.Errorf("%s has no function %s", step[1], step[2])
		}
	}
}

// opening is the file that carries the package comment: the one named like the folder, main.go of a command,
// controller.go of a reconciler, groupversion_info.go of an API version, and any file where all are tests.
func opening(t *testing.T, folder string, files []file) *file {
	t.Helper()
	names := []string{path.Base(folder) + ".go", "main.go", "controller.go", "groupversion_info.go"}
	if len(production(files)) == 0 {
		i := slices.IndexFunc(files, func(f file) bool { return f.parse(t, parser.PackageClauseOnly|parser.ParseComments).Doc != nil })
		return &files[max(i, 0)]
	}
	for _, name := range names {
		if i := slices.IndexFunc(files, func(f file) bool { return path.Base(f.path) == name }); i >= 0 {
			return &files[i]
		}
	}
	return nil
}

func TestNoPackageIsCalledNothing(t *testing.T) {
	nothing := []string{"util", "utils", "common", "helper", "helpers", "types", "interfaces", "misc", "base", "shared", "lib"}
	for folder := range packages(sources(t)) {
		if slices.Contains(nothing, path.Base(folder)) {
			t.Errorf("%s: the thing inside has not been named yet", folder)
		}
	}
}

// The rules themselves are wrong if they name a path that no longer exists.
func TestRulesNameFoldersThatExist(t *testing.T) {
	for _, r := range rules {
		if r.why == "" || len(r.in) == 0 || len(r.not) == 0 {
			t.Errorf("rule %v is incomplete", r)
		}
		for _, b := range r.but {
			if !matches(r.not, b) {
				t.Errorf("rule %q excepts %s, which it does not forbid", r.why, b)
			}
		}
		for _, name := range slices.Concat(r.in, r.not, r.but) {
			folder, isOurs := strings.CutPrefix(name, module+"/")
			if _, err := os.Stat(filepath.Join(root, folder)); err != nil && (isOurs || slices.Contains(r.in, name)) {
				t.Errorf("rule %q names %s, which does not exist", r.why, name)
			}
		}
	}
	if len(sources(t)) == 0 {
		t.Error("no source file was found")
	}
}

// root is the project's folder, seen from this test's.
const root = "../.."

// file is a Go source file of the project.
type file struct {
	path    string   // from the root, with slashes
	imports []string // as written
}

func (f file) folder() string { return path.Dir(f.path) }

// within: f is the file of that name, or lies in or below the folder of that name.
func (f file) within(name string) bool { return f.path == name || strings.HasPrefix(f.path, name+"/") }

func (f file) parse(t *testing.T, mode parser.Mode) *ast.File {
	t.Helper()
	parsed, err := parser.ParseFile(token.NewFileSet(), filepath.Join(root, filepath.FromSlash(f.path)), nil, mode)
	if err != nil {
		t.Fatal(err)
	}
	return parsed
}

// sources are the Go files of the product and of test/; other folders with a go.mod are tools.
func sources(t *testing.T) []file {
	t.Helper()
	var found []file
	err := filepath.WalkDir(root, func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(root, name)
		if err != nil {
			return err
		}
		if d.IsDir() {
			return skip(name, rel)
		}
		if strings.HasSuffix(name, ".go") {
			f := file{path: filepath.ToSlash(rel)}
			for _, i := range f.parse(t, parser.ImportsOnly).Imports {
				imported, err := strconv.Unquote(i.Path.Value)
				if err != nil {
					return err
				}
				f.imports = append(f.imports, imported)
			}
			found = append(found, f)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

func skip(name, rel string) error {
	if rel == "." {
		return nil
	}
	base := filepath.Base(rel)
	if strings.HasPrefix(base, ".") || base == "testdata" || base == "bin" || base == "data" || base == "node_modules" {
		return filepath.SkipDir
	}
	if _, err := os.Stat(filepath.Join(name, "go.mod")); err == nil && rel != "test" {
		return filepath.SkipDir
	}
	return nil
}

func production(files []file) []file {
	return slices.DeleteFunc(slices.Clone(files), func(f file) bool { return strings.HasSuffix(f.path, "_test.go") })
}

func packages(files []file) map[string][]file {
	out := map[string][]file{}
	for _, f := range files {
		out[f.folder()] = append(out[f.folder()], f)
	}
	return out
}

// matches: the import path is one of the names, or lies below one. A name that ends in a slash is only a prefix.
func matches(names []string, imported string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		return imported == name || strings.HasPrefix(imported, strings.TrimSuffix(name, "/")+"/")
	})
}

// layer returns the index in layers of a folder, or -1.
func layer(folder string) int {
	return slices.IndexFunc(layers, func(name string) bool { return matches([]string{internal + name}, folder) })
}

// injectsFaults reports whether the file is compiled only with the build tag faults or invariants, which no release has.
func (f file) injectsFaults(t *testing.T) bool {
	t.Helper()
	comments := f.parse(t, parser.PackageClauseOnly|parser.ParseComments).Comments
	return len(comments) > 0 && strings.HasPrefix(comments[0].List[0].Text, "//go:build faults")
}
