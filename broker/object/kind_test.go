package object

import (
	"os"
	"regexp"
	"slices"
	"testing"
)

func TestEveryKindHasARow(t *testing.T) {
	source, err := os.ReadFile("kind.go")
	if err != nil {
		t.Fatal(err)
	}
	var declared []Kind
	for _, m := range regexp.MustCompile(`\bKind = "(\w+)"`).FindAllSubmatch(source, -1) {
		declared = append(declared, Kind(m[1]))
	}
	if !slices.Equal(declared, AllKinds) {
		t.Errorf("the constants are %v, and kindRows has %v: give each kind one row, in the same order", declared, AllKinds)
	}
}
