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
	"slices"
	"strconv"
	"strings"
	"testing"
)

const module = "github.com/turnstone-mq/turnstone"

// levels is DESIGN's picture of the broker, top to bottom: a package imports only from lines below its own. A package that
// is not listed has the level of the nearest listed folder above it. A package may always import from its own folder.
var levels = [][]string{
	{"broker"},
	{"broker/cli"},
	{"broker/cli/manage", "broker/cli/rabbitctl"},
	{"broker/cli/remote", "internal/console/top"},
	{"internal/console"},
	{"broker/server", "broker/internal/admin/rabbitmq"},
	{"broker/internal/admin/rabbitapi"},
	{"broker/internal/protocol/mqtt", "broker/internal/protocol/amqp091", "broker/internal/protocol/amqp10", "broker/internal/admin/httpapi"},
	{"broker/internal/admin/management", "broker/internal/admin/exporter", "broker/internal/protocol/amqp10/filter", "broker/internal/protocol/amqp10/management", "broker/internal/protocol/amqp10/subscription", "broker/internal/protocol/amqp10/terminus"},
	{"broker/internal/protocol/amqp10/address", "broker/internal/protocol/amqp10/section", "broker/internal/protocol/amqp10/dedup", "broker/internal/protocol/amqp10/sasl"},
	{"broker/internal/protocol/amqp10/fault", "broker/internal/protocol/amqp10/smallmap", "broker/internal/protocol/unacked"},
	{"broker/internal/hub", "broker/internal/protocol/endpoint", "broker/internal/cluster/sim", "broker/internal/admin/s3"},
	{"broker/internal/engine/metadata/metarpc", "broker/internal/hub/publish", "broker/internal/hub/migration"},
	{"broker/internal/hub/session", "broker/internal/hub/session/producer", "broker/internal/hub/publish/batch"},
	{"broker/internal/hub/transaction", "broker/internal/engine/metadata/liveness"},
	{"broker/internal/engine/shard", "broker/internal/engine/metadata", "broker/internal/hub/quota"},
	{"broker/internal/engine/shard/direct", "broker/internal/engine/shard/divergence", "broker/internal/engine/shard/shardrpc", "broker/internal/cluster/inject"},
	{"broker/internal/engine/checkpoint", "broker/internal/engine/shard/body", "broker/internal/engine/shard/dedup", "broker/internal/engine/shard/deadletter", "broker/internal/engine/shard/delay", "broker/internal/engine/node", "broker/internal/cluster/transport", "broker/internal/cluster/barrier", "broker/internal/engine/shard/claim"},
	{"broker/internal/cluster/replication", "broker/internal/storage/scrub"},
	{"broker/internal/cluster/membership", "broker/internal/engine/record", "broker/internal/storage/commit", "broker/internal/storage/compaction", "broker/internal/storage/alarm", "broker/internal/engine/node/shutdown", "broker/internal/engine/arguments", "broker/internal/hub/publish/throttle"},
	{"broker/internal/model/router", "broker/internal/model/queue", "broker/internal/platform/schedule", "broker/internal/model/retain", "broker/internal/auth", "broker/internal/model/policy", "broker/definitions", "broker/internal/admin/mosquitto", "broker/internal/storage/raftgroup", "broker/internal/protocol/mapping", "broker/backup"},
	{"broker/internal/model/catalog", "broker/internal/model/events", "broker/internal/storage/journal", "broker/internal/model/message", "broker/config", "broker/internal/admin/metrics", "broker/admin/client"},
	{"broker/object", "broker/internal/platform/watchdog", "broker/internal/platform/counters", "broker/internal/engine/shard/lease", "broker/internal/platform/syncs", "broker/internal/platform/rate", "broker/internal/protocol/endpoint/outbox", "broker/internal/model/topic", "broker/internal/model/selector", "broker/mqtt/packet", "broker/amqp091/frame", "broker/amqp10/frame", "broker/journal/vfs", "broker/internal/protocol/endpoint/idle", "broker/internal/platform/cgroup", "internal/textfile"},
	{"broker/internal/platform/budget", "broker/internal/platform/pattern"},
	{"broker/internal/protocol/endpoint/socket", "internal/crash", "broker/internal/platform/errcode", "broker/internal/admin/page", "broker/internal/platform/bugs", "broker/internal/platform/syncs", "broker/internal/platform/feature", "broker/internal/cluster/slot", "broker/internal/cluster/sequence", "broker/internal/cluster/scatter", "broker/internal/cluster/visibility", "broker/internal/platform/turn"},
	{"broker/internal/platform/capacity", "broker/internal/model/ignored"},
}

// sideways are the imports inside a level, each with its reason.
var sideways = map[string]string{}

// rule forbids imports. A package is ruled when it is one of in or lies below one of them; every import that starts with
// one of not is a violation, unless it starts with one of but.
type rule struct {
	in  []string
	not []string
	but []string
	why string
}

var rules = []rule{{
	in:  []string{"broker/internal/hub", "broker/internal/hub/publish"},
	not: []string{module + "/broker/internal/protocol/mqtt", module + "/broker/internal/protocol/amqp091", module + "/broker/internal/protocol/amqp10"},
	why: "the hub is the broker without a protocol: protocol-specific functions are passed to it",
}, {
	in: []string{"broker/internal/protocol/mqtt", "broker/internal/protocol/amqp091", "broker/internal/protocol/amqp10", "broker/internal/admin/httpapi", "broker/internal/admin/management", "broker/server"},
	not: []string{module + "/broker/internal/engine/shard", module + "/broker/internal/hub/session", module + "/broker/internal/storage/commit", module + "/broker/internal/engine/record",
		module + "/broker/internal/hub/publish", module + "/broker/internal/hub/publish/batch", module + "/broker/internal/hub/transaction", module + "/broker/internal/hub/session/producer", module + "/broker/internal/engine/node"},
	why: "endpoints know names and permissions; message storage is behind the hub",
}, {
	in:  []string{"broker/internal/admin/management"},
	not: []string{"net", "github.com/coder/websocket"},
	why: "one service decides for every HTTP API; their handlers are above it",
}, {
	in:  []string{"broker/internal/engine/shard", "broker/internal/storage/commit", "broker/internal/hub/publish/batch", "broker/internal/hub/transaction", "broker/internal/engine/checkpoint", "broker/internal/engine/shard/dedup"},
	not: []string{module + "/broker/internal/model/policy", module + "/broker/internal/model/catalog", module + "/broker/internal/model/topic"},
	why: "a shard knows ids, positions, bytes and time; names, permissions and connections are above it",
}, {
	in:  []string{"broker"},
	not: []string{"k8s.io/", "sigs.k8s.io/"},
	but: []string{"sigs.k8s.io/yaml"},
	why: "the broker runs without Kubernetes, and its binary stays small",
}, {
	in:  []string{"broker"},
	not: []string{module + "/controllers", module + "/api", module + "/test"},
	why: "the operator knows the broker, never the other way round",
}, {
	in:  []string{"broker/mqtt/packet", "broker/amqp091/frame", "broker/amqp10/frame"},
	not: []string{module + "/"},
	but: []string{module + "/broker/mqtt/packet", module + "/broker/amqp091/frame", module + "/broker/amqp10/frame"},
	why: "a codec is pure: bytes to a packet and back; a packet's meaning is decided above it",
}, {
	in:  []string{"broker/mqtt/packet", "broker/amqp091/frame", "broker/amqp10/frame"},
	not: []string{"net", "os", "log", "sync"},
	why: "a codec has no I/O, no pool and no log",
}, {
	in:  []string{"broker/internal/model/selector"},
	not: []string{module + "/", "net", "os", "log", "sync", "time", "regexp"},
	why: "a selector is asked about any message by any protocol, and nothing in it goes back or waits",
}, {
	in:  []string{"broker/internal/storage/journal", "broker/internal/storage/raftgroup"},
	not: []string{module + "/broker/internal/model/message", module + "/broker/object", module + "/broker/internal/model/topic"},
	why: "the log and its replication know bytes and positions; everything above is an encoding",
}, {
	in:  []string{"broker/internal/engine/record", "broker/internal/engine/checkpoint", "broker/internal/engine/shard/dedup", "broker/internal/model/router", "broker/internal/model/queue", "broker/internal/platform/schedule", "broker/internal/model/retain", "broker/internal/model/policy", "broker/definitions"},
	not: []string{"net", "os", "log", "math/rand", "io/fs"},
	why: "a state machine has input and effects, no I/O and no chance, so that every replica computes the same",
}, {
	in:  []string{"broker/admin/client"},
	not: []string{module + "/"},
	but: []string{module + "/broker/object", module + "/broker/admin/client"},
	why: "external users of the admin API import the client and the objects, not the broker",
}, {
	in:  []string{"controllers", "api", "main.go"},
	not: []string{module + "/broker"},
	but: []string{module + "/broker/config", module + "/broker/admin/client", module + "/broker/object", module + "/internal/textfile"},
	why: "the operator renders the broker's configuration, reads texts of people as it does and talks to its API; it never is the broker",
}, {
	in:  []string{"api"},
	not: []string{module + "/"},
	but: []string{module + "/api"},
	why: "an importer of the Go types of the CRDs gets the types alone",
}, {
	in:  []string{"plugin", "cmd/kubectl-turnstone"},
	not: []string{module + "/broker"},
	but: []string{module + "/broker/admin/client", module + "/broker/object", module + "/broker/definitions", module + "/internal/textfile", module + "/internal/console"},
	why: "the kubectl plugin talks to brokers like any client: by their API and their protocols",
}, {
	in:  []string{"internal/console", "broker/cli/manage", "broker/cli/remote"},
	not: []string{module + "/"},
	but: []string{module + "/broker/admin/client", module + "/broker/object", module + "/internal/textfile", module + "/internal/crash", module + "/internal/console", module + "/broker/cli/remote"},
	why: "management commands are clients of the admin API, and the kubectl plugin shares their output without linking the broker",
}, {
	in:  []string{"plugin/messages", "plugin/difference", "plugin/logline", "plugin/loopback"},
	not: []string{"k8s.io/", "sigs.k8s.io/", module + "/api", module + "/controllers"},
	why: "code that sends, computes and formats needs no Kubernetes, and no cluster to be tested",
}, {
	in:  []string{"broker", "controllers", "api", "main.go"},
	not: []string{module + "/plugin", module + "/cmd"},
	why: "the plugin knows broker and operator, never the other way round",
}, {
	in:  []string{"test"},
	not: []string{module + "/"},
	but: []string{module + "/api", module + "/broker/admin/client", module + "/broker/object", module + "/broker/amqp10/frame", module + "/broker/mqtt/packet", module + "/test", module + "/internal"},
	why: "test/ holds black-box tests: they have the user's view; frames that no client library sends are written with the codec",
}, {
	in:  []string{"broker", "controllers", "api", "main.go"},
	not: []string{module + "/internal", "testing", "github.com/onsi/", "github.com/eclipse/", "github.com/rabbitmq/", "github.com/Azure/", "sigs.k8s.io/controller-runtime/pkg/envtest"},
	why: "fixtures and the clients of tests stay out of the product",
}}

func TestImportsFollowTheRules(t *testing.T) {
	files := production(sources(t))
	for _, r := range rules {
		for _, f := range files {
			if !slices.ContainsFunc(r.in, f.within) {
				continue
			}
			for _, imported := range f.imports {
				if matches(r.not, imported) && !matches(r.but, imported) {
					t.Errorf("%s imports %q: %s", f.path, imported, r.why)
				}
			}
		}
	}
}

func TestImportsPointDownwards(t *testing.T) {
	for _, f := range production(sources(t)) {
		from, listed := level(f.folder())
		if !listed {
			continue
		}
		for _, imported := range f.imports {
			target, ours := strings.CutPrefix(imported, module+"/")
			to, listed := level(target)
			if !ours || !listed || ownFolder(f.folder(), target) {
				continue
			}
			if _, excepted := sideways[f.folder()+" → "+target]; to == from && excepted {
				continue
			}
			if to <= from {
				t.Errorf("%s imports %s, which is not below it (broker levels %d and %d from the top)", f.path, target, from, to)
			}
		}
	}
}

// ownFolder: target lies in the package's folder. The root folder of the broker holds everything, so it does not count.
func ownFolder(folder, target string) bool {
	return folder != "broker" && strings.HasPrefix(target, folder+"/")
}

func TestStateMachinesHaveNoGoroutineAndNoClock(t *testing.T) {
	machines := []string{"broker/internal/model/router", "broker/internal/model/queue", "broker/internal/engine/record", "broker/internal/model/retain", "broker/internal/model/selector", "broker/mqtt/packet", "broker/amqp091/frame", "broker/amqp10/frame"}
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
func TestRulesNameFoldersThatMayExist(t *testing.T) {
	for _, r := range rules {
		if r.why == "" || len(r.in) == 0 || len(r.not) == 0 {
			t.Errorf("rule %v is incomplete", r)
		}
		for _, b := range r.but {
			if !matches(r.not, b) {
				t.Errorf("rule %q excepts %s, which it does not forbid", r.why, b)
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

// level of a folder, counted from the top, by its nearest listed ancestor.
func level(folder string) (int, bool) {
	for ; folder != "." && folder != "/"; folder = path.Dir(folder) {
		for i, names := range levels {
			if slices.Contains(names, folder) {
				return i, true
			}
		}
	}
	return 0, false
}
