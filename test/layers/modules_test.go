package layers_test

import (
	"path/filepath"
	"regexp"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

// With another version of one library, the tests would not see the product that is released, and would compile all of it again.
func TestBothModulesHaveTheSameVersions(t *testing.T) {
	product := requirements(t, "go.mod")
	for library, version := range requirements(t, "test/go.mod") {
		if own, ok := product[library]; ok && own != version {
			t.Errorf("the product has %s %s, and its tests have %s: run go get %[1]s@%[3]s", library, own, version)
		}
	}
}

// requirements returns the versions in a go.mod file, by module.
func requirements(t *testing.T, name string) map[string]string {
	text := testfile.Read(t, filepath.Join(root, name))
	versions := make(map[string]string)
	for _, m := range regexp.MustCompile(`(?m)^\t(\S+) (v\S+)`).FindAllStringSubmatch(string(text), -1) {
		versions[m[1]] = m[2]
	}
	return versions
}
