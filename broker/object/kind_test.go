package object

import (
	"regexp"
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

func TestEveryKindHasARow(t *testing.T) {
	source := testfile.Read(t, "kind.go")
	var declared []Kind
	for _, m := range regexp.MustCompile(`\bKind = "(\w+)"`).FindAllSubmatch(source, -1) {
		declared = append(declared, Kind(m[1]))
	}
	if !slices.Equal(declared, AllKinds) {
		t.Errorf("the constants are %v, and kindRows has %v: give each kind one row, in the same order", declared, AllKinds)
	}
}
