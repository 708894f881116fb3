package layers_test

import (
	"go/ast"
	"go/parser"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

// vendorName matches the names of the products that the broker stands in for.
var vendorName = regexp.MustCompile(`(?i:activemq|artemis|adafruit|aws-?iot|azure|dynsec|emqx|mosquitto|rabbit|service-?bus|watson)|AWS|^aws`)

// vendorTable is the one file that may name vendors.
const vendorTable = "broker/server/vendors.go"

// Tests may choose a dialect, and texts may name a key of the configuration.
func TestHubAndServerNameNoVendor(t *testing.T) {
	const remedy = "move the code to its folder below broker/internal/compat, or give the feature a general name"
	for _, folder := range []string{internal + "hub", "broker/server"} {
		err := fs.WalkDir(os.DirFS(root), folder, func(name string, d fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			if vendorName.MatchString(d.Name()) {
				t.Errorf("%s is named after a vendor: %s", name, remedy)
			}
			if !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") || name == vendorTable {
				return nil
			}
			for n := range ast.Preorder(file{path: name}.parse(t, parser.SkipObjectResolution)) {
				if id, ok := n.(*ast.Ident); ok && vendorName.MatchString(id.Name) {
					t.Errorf("%s has the identifier %s: %s", name, id.Name, remedy)
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestOnlyTheTableOfTheServerImportsVendors(t *testing.T) {
	for _, f := range production(sources(t)) {
		for _, imported := range f.imports {
			if f.within("broker/server") && f.path != vendorTable && strings.HasPrefix(imported, module+"/"+internal+"compat/") {
				t.Errorf("%s imports %s: let the vendor's row in %s bring what is needed", f.path, imported, vendorTable)
			}
		}
	}
}
