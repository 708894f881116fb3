package wildcard

import "testing"

func TestMatches(t *testing.T) {
	for _, x := range []struct {
		pattern, name string
		want          bool
	}{
		{"a.b", "a.b", true}, {"a.b", "a", false}, {"a", "a.b", false}, {"a.*", "a.b", true}, {"a.*", "a", false}, {"a.*", "a.b.c", false},
		{"a.>", "a", true}, {"a.>", "a.b.c", true}, {"a.>", "ab", false}, {">", "a", true}, {"*.b.>", "a.c.d", false}, {"a*", "ab", false},
		{"Consumer.*.", "Consumer.x.", true}, {"Consumer.*.", "Other.x.", false},
	} {
		if got := Matches(x.pattern, x.name); got != x.want {
			t.Errorf("Matches(%q, %q) = %v", x.pattern, x.name, got)
		}
	}
}
