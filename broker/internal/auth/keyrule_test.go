package auth

import "testing"

func TestExpressionAllowsAllTopicsOfAFilter(t *testing.T) {
	for _, c := range []struct {
		pattern, filter string
		want            bool
	}{
		{`.*`, "#", true},
		{`^.*$`, "#", true},
		{`^dev\..*$`, "dev/+/a", true},
		{`^dev\.a$`, "dev/a", true},
		{`^dev\.`, "#", false},
		{`^dev\.*$`, "dev/#", false},
		{`^[^p]`, "#", false},
		{`^($|[^p])`, "#", false},
		{`^.{0,8}$`, "#", false},
	} {
		if got := newKeyExpression(c.pattern, "u", "/").allowsAll(c.filter, ""); got != c.want {
			t.Errorf("%s allows all of %s: %v, want %v", c.pattern, c.filter, got, c.want)
		}
	}
}
