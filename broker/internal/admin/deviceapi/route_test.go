package deviceapi

import (
	"slices"
	"strings"
	"testing"
)

func TestFindTakesTheFirstRouteThatFits(t *testing.T) {
	routes := []Pattern{"GET feeds", "GET feeds/*/data/chart", "GET feeds/*/data/*", "PUT feeds/*"}
	for _, c := range []struct {
		method, path string
		want         Pattern
		args         []string
	}{
		{"GET", "feeds", "GET feeds", nil},
		{"GET", "feeds/a/data/chart", "GET feeds/*/data/chart", []string{"a"}},
		{"GET", "feeds/a/data/last", "GET feeds/*/data/*", []string{"a", "last"}},
		{"PUT", "feeds/", "PUT feeds/*", []string{""}},
		{"GET", "feeds/a", "", nil},
		{"GET", "feeds/a/other/last", "", nil},
		{"PUT", "feeds/a/data", "", nil},
	} {
		var got Pattern
		found, args := Find(routes, c.method, strings.Split(c.path, "/"))
		if found != nil {
			got = *found
		}
		if got != c.want || !slices.Equal(args, c.args) {
			t.Errorf("%s %s fits %q with %q, want %q with %q", c.method, c.path, got, args, c.want, c.args)
		}
	}
}
