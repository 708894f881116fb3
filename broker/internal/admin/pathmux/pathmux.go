// Package pathmux finds the route of a request in the table of another product's API. Its paths are lists of segments, so a segment may
// have a slash, and no path is cleaned: "." and ".." are names. Package deviceapi and the packages below compat call it.
package pathmux

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/go-chi/chi/v5"
)

// Segments returns the decoded segments of a request's path.
func Segments(u *url.URL) []string {
	// EscapedPath ignores a RawPath with a character that the client should have escaped, and would lose every %2F with it.
	return split(strings.TrimPrefix(cmp.Or(u.RawPath, u.EscapedPath()), "/"))
}

func split(escaped string) []string {
	segments := strings.Split(escaped, "/")
	for i, s := range segments {
		segments[i], _ = url.PathUnescape(s) // net/http has checked the path
	}
	return segments
}

// TrimSlash returns a path without the empty segment that follows a final slash.
func TrimSlash(path []string) []string {
	if n := len(path) - 1; n >= 0 && path[n] == "" {
		return path[:n]
	}
	return path
}

// A Mux is a table of routes. It is safe for concurrent use.
type Mux[R any] struct {
	tree   *chi.Mux
	routes map[string]Match[R] // by the method and chi's pattern
	list   []string
}

// A Match is the route of a request.
type Match[R any] struct {
	Route   R
	Pattern string
	// Args are the segments that stand for the variables of the folder and the pattern. They may be empty.
	Args  []string
	Names []string // of the variables
}

// New returns the table of some routes below a folder, which begins and ends with a slash. A pattern is a method and a path, such as
// "GET feeds/*/data". In it, * and {NAME} stand for one segment, and a final ** for the rest. A fixed segment wins over a variable.
func New[R any](folder string, routes map[string]R) *Mux[R] {
	m := &Mux[R]{tree: chi.NewMux(), routes: make(map[string]Match[R])}
	for pattern, route := range routes {
		method, path, _ := strings.Cut(pattern, " ")
		m.list = append(m.list, method+" "+folder+path)
		segments := strings.Split(folder+path, "/")
		for i, s := range segments {
			switch s {
			case "*":
				segments[i] = "{" + strconv.Itoa(i) + "}"
			case "**":
				segments[i] = "*"
			}
		}
		path = strings.Join(segments, "/")
		m.tree.Method(method, path, http.NotFoundHandler()) // chi finds only a path with a handler
		m.routes[method+" "+path] = Match[R]{Route: route, Pattern: pattern}
	}
	return m
}

// Find returns the route for a method and a whole path; nil if there is none.
func (m *Mux[R]) Find(method string, path []string) *Match[R] {
	var escaped strings.Builder
	for _, s := range path {
		escaped.WriteString("/" + url.PathEscape(s))
	}
	found := chi.NewRouteContext()
	match, ok := m.routes[method+" "+m.tree.Find(found, method, escaped.String())]
	if !ok {
		return nil
	}
	match.Names = found.URLParams.Keys
	for _, value := range found.URLParams.Values {
		match.Args = append(match.Args, split(value)...)
	}
	return &match
}

// List returns the method and the whole path of each route, in no order.
func (m *Mux[R]) List() []string { return slices.Clone(m.list) }
