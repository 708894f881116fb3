// Package release_test checks the product as a release builds it, without the tags of the tests. The gate compiles only with those tags.
package release_test

import (
	"testing"

	"golang.org/x/tools/go/packages"
)

func TestTypes(t *testing.T) {
	const fromSources = packages.NeedName | packages.NeedImports | packages.NeedDeps | packages.NeedSyntax | packages.NeedTypes
	programs, err := packages.Load(&packages.Config{Context: t.Context(), Dir: "../..", Mode: fromSources, BuildFlags: []string{"-tags="}}, "./broker", "./cmd/turnstone")
	if err != nil || len(programs) == 0 {
		t.Fatalf("load the broker: %d programs, %v", len(programs), err)
	}
	for p := range packages.Postorder(programs) {
		for _, err := range p.Errors {
			t.Error(err)
		}
	}
}
