package pathmux

import (
	"net/url"
	"slices"
	"testing"
)

func TestFindPrefersFixedSegments(t *testing.T) {
	m := New("/api/", map[string]bool{
		"GET feeds": true, "GET feeds/*/data/chart": true, "GET feeds/*/data/*": true, "PUT feeds/{name}": true, "GET feeds/all": true,
		"GET a:b": true, "POST topics/**": true,
	})
	for _, c := range []struct {
		method, path, want string
		args               []string
	}{
		{"GET", "feeds", "GET feeds", nil},
		{"GET", "feeds/a/data/chart", "GET feeds/*/data/chart", []string{"a"}},
		{"GET", "feeds/a/data/last", "GET feeds/*/data/*", []string{"a", "last"}},
		{"GET", "feeds//data/..", "GET feeds/*/data/*", []string{"", ".."}},
		{"GET", "feeds/all/data/charts", "GET feeds/*/data/*", []string{"all", "charts"}},
		{"PUT", "feeds/all", "PUT feeds/{name}", []string{"all"}},
		{"PUT", "feeds/a%2Fb|%25", "PUT feeds/{name}", []string{"a/b|%"}},
		{"GET", "a%3Ab", "GET a:b", nil},
		{"POST", "topics/a%2Fb//c", "POST topics/**", []string{"a/b", "", "c"}},
		{"PUT", "feeds/", "", nil},
		{"PUT", "feeds%2Fa", "", nil},
		{"GET", "feeds/a", "", nil},
		{"GET", "feeds/a/other/last", "", nil},
		{"PUT", "feeds/a/data", "", nil},
		{"DANCE", "feeds", "", nil},
	} {
		u, err := url.ParseRequestURI("/api/" + c.path)
		if err != nil {
			t.Fatal(err)
		}
		var got Match[bool]
		if found := m.Find(c.method, Segments(u)); found != nil {
			got = *found
		}
		if got.Pattern != c.want || !slices.Equal(got.Args, c.args) {
			t.Errorf("%s %s fits %q with %q, want %q with %q", c.method, c.path, got.Pattern, got.Args, c.want, c.args)
		}
	}
}
