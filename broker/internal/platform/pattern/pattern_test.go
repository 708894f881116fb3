package pattern

import (
	"regexp"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/heap"
)

func TestLargeProgramsAreNotCompiled(t *testing.T) {
	for _, text := range []string{"(?:" + strings.Repeat("a", 3000) + "){1000}", strings.Repeat("(.?)", 1000), "(?:(?:" + strings.Repeat("ab", 50) + "){30}){30}"} {
		var err error
		spent := heap.Allocated(func() { _, err = Compile(text) })
		if err == nil || spent > maxSize {
			t.Errorf("%.30s: error %v after %d bytes", text, err, spent)
		}
		if _, err := CompileExpanded(text); err == nil || Check(text) == nil {
			t.Errorf("%.30s passes another way", text)
		}
	}
	if text := "^b$|(?:" + strings.Repeat("a", 30) + "){1000}"; Check(text) == nil || !Stored(text).Match("b") {
		t.Errorf("%s does not work when it is stored", text)
	}
}

func TestSizeCoversTheProgram(t *testing.T) {
	var optional strings.Builder
	for r := rune(0x2200); r < 0x2200+200; r++ {
		optional.WriteString(string(r) + "?")
	}
	for _, text := range []string{
		"", ".*", `^orders\.`, `^(orders|billing)\..*$`, `^[a-z0-9._-]{1,255}$`, `^[\pL\d]{1,255}$`, `^\pL+$`, `(?i)^amq\.gen-.*|events$`,
		"^" + optional.String() + `\pL$`, strings.Repeat("a", MaxLength), strings.Repeat("a*", MaxLength/2), "(?:abcdefgh){1000}",
	} {
		var kept [8]*Pattern
		before := heap.Live()
		for i := range kept {
			var err error
			if kept[i], err = Compile(text); err != nil {
				t.Fatalf("%.30s: %v", text, err)
			}
		}
		if held := (heap.Live() - before) / int64(len(kept)); held > kept[0].Size() {
			t.Errorf("%.30s holds %d bytes, and counts as %d", text, held, kept[0].Size())
		}
	}
}

func FuzzMatch(f *testing.F) {
	for _, text := range []string{`^a[.]b`, `^(ab|ac)d`, `(?i)^ab`, `x(ab)+c?`, `^a*b`, `(?m)^ab`, `^\x{fffd}`, `a|^b`, `^(a)?b`, `(ab){0,2}c`, `(?i)^\pL{1,9}$|b`} {
		for _, name := range []string{"", "a.b", "acd", "AB", "xab", "b", "x\nab", "\xff", "c"} {
			f.Add(text, name)
		}
	}
	f.Fuzz(func(t *testing.T, text, name string) {
		if p, err := Compile(text); err == nil && p.Match(name) != regexp.MustCompile(text).MatchString(name) {
			t.Errorf("%q with prefix %q and part %q is wrong about %q", text, p.prefix, p.part, name)
		}
	})
}

func TestStepsOf(t *testing.T) {
	for text, want := range map[string]int64{
		`^orders$`:          8,
		`orders`:            6 * positions,
		`^amq\..*`:          5 + 2*positions,
		`^(orders|billing)`: 17 + positions,
		`^a?bc`:             3 + 2*positions,
		`^[a-z]{100}`:       1 + 102*positions,
	} {
		if got := StepsOf(text); got != want {
			t.Errorf("%s needs %d steps, want %d", text, got, want)
		}
	}
}
