package livesdk_test

import (
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/test/kit/process"
)

const (
	sdkModule = "github.com/Azure/azure-sdk-for-go/sdk/messaging/azservicebus" // in the version of go.mod
	sdkFolder = "azservicebus"
	// tokenVariable has the token of the credential in the copy.
	tokenVariable = "TURNSTONE_TEST_TOKEN"
)

// confinement is a file for the SDK's package of test helpers. It has the credential that replaces Azure's default credential chain.
// It also switches DNS off, so that no test can find a host that /etc/hosts lacks.
const confinement = `package test

import (
	"context"
	"errors"
	"net"
	"os"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
)

func init() {
	net.DefaultResolver.PreferGo = true
	net.DefaultResolver.Dial = func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("DNS is off in this test") }
}

type fixedToken struct{}

func newFixedToken() (azcore.TokenCredential, error) { return fixedToken{}, nil }

func (fixedToken) GetToken(context.Context, policy.TokenRequestOptions) (azcore.AccessToken, error) {
	return azcore.AccessToken{Token: os.Getenv("` + tokenVariable + `"), ExpiresOn: time.Now().Add(time.Hour)}, nil
}
`

// A liveTest is a test of the SDK that needs a namespace.
type liveTest struct{ dir, name string }

func (l liveTest) String() string { return filepath.Base(l.dir) + "." + l.name }

func (l liveTest) program() string { return filepath.Join(l.dir, "live.test") }

// copySDK copies the SDK into a directory, replaces its credential, and returns its live tests.
func copySDK(t *testing.T, dir string) (tests []liveTest) {
	out, err := exec.CommandContext(t.Context(), "go", "mod", "download", "-json", sdkModule).Output()
	if err != nil {
		t.Fatalf("download %s: %v\n%s", sdkModule, err, out)
	}
	var module struct{ Dir string }
	process.Check(t, json.Unmarshal(out, &module))
	root := filepath.Join(dir, sdkFolder)
	process.Check(t, os.RemoveAll(root))
	process.Check(t, os.CopyFS(root, os.DirFS(module.Dir)))

	helpers := filepath.Join(root, "internal", "test", "test_helpers.go")
	text := string(process.Must(os.ReadFile(helpers)))
	for old, replacement := range map[string]string{`"github.com/Azure/azure-sdk-for-go/sdk/internal/test/credential"`: "", "credential.New(nil)": "newFixedToken()"} {
		if strings.Count(text, old) != 1 {
			t.Fatalf("%s does not have %s once: find out how this version of the SDK gets its credential", helpers, old)
		}
		text = strings.Replace(text, old, replacement, 1)
	}
	process.Check(t, os.WriteFile(helpers, []byte(text), 0o600))
	process.Check(t, os.WriteFile(filepath.Join(filepath.Dir(helpers), "confinement.go"), []byte(confinement), 0o600))

	for _, folder := range []string{".", "admin", "internal"} {
		tests = append(tests, liveTestsIn(t, filepath.Join(root, folder))...)
	}
	return tests
}

// namespaceHelpers are the SDK's test helpers that need a namespace.
var namespaceHelpers = []string{"test.GetIdentityVars", "test.GetConnectionString", "test.MustGetEnvVar", "test.NewClient", "test.CreateExpiringQueue"}

// liveTestsIn returns the tests of a package that reach one of namespaceHelpers. It reads the sources, and runs nothing.
func liveTestsIn(t *testing.T, dir string) (tests []liveTest) {
	users := make(map[string][]string) // the functions that mention a name
	for _, name := range process.Must(filepath.Glob(filepath.Join(dir, "*_test.go"))) {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		process.Check(t, err)
		for _, declaration := range file.Decls {
			if f, ok := declaration.(*ast.FuncDecl); ok && f.Recv == nil {
				for _, used := range namesIn(f.Body) {
					users[used] = append(users[used], f.Name.Name)
				}
			}
		}
	}
	live := make(map[string]bool)
	for pending := slices.Clone(namespaceHelpers); len(pending) > 0; pending = pending[1:] {
		if !live[pending[0]] {
			live[pending[0]], pending = true, append(pending, users[pending[0]]...)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(live)) {
		if strings.HasPrefix(name, "Test") {
			tests = append(tests, liveTest{dir, name})
		}
	}
	return tests
}

// namesIn returns the plain and the qualified identifiers in a block.
func namesIn(block *ast.BlockStmt) (names []string) {
	ast.Inspect(block, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.Ident:
			names = append(names, n.Name)
		case *ast.SelectorExpr:
			if owner, ok := n.X.(*ast.Ident); ok {
				names = append(names, owner.Name+"."+n.Sel.Name)
				return false
			}
		}
		return true
	})
	return names
}

// compile builds the programs of some tests, which are sorted by package.
func compile(t *testing.T, tests []liveTest) {
	for _, l := range slices.CompactFunc(slices.Clone(tests), func(a, b liveTest) bool { return a.dir == b.dir }) {
		cmd := exec.CommandContext(t.Context(), "go", "test", "-C", l.dir, "-c", "-vet=off", "-o", l.program())
		cmd.Env = append(os.Environ(), "GOWORK=off")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("compile the tests in %s: %v\n%s", l.dir, err, out)
		}
	}
}
