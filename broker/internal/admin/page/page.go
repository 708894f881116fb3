// Package page serves the management web page at / and /ui/. It has static files only: the page logs in and gets its data
// through /v1 of package httpapi.
//
// The sources are in the folder ui of the repository, and "make ui" writes the folder built from them.
package page

import (
	"embed"
	"fmt"
	"io/fs"
	"net/http"
	"strings"
	"sync"
)

//go:embed built
var built embed.FS

// contentSecurityPolicy allows the page's own files and requests to its own origin. Trusted types make the browser refuse
// every assignment of text as HTML.
const contentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// files returns the files by the path of their URL. A broker whose page is never opened does not load them.
var files = sync.OnceValue(func() map[string]*file {
	byPath := make(map[string]*file)
	err := fs.WalkDir(built, "built", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := built.ReadFile(name)
		path := "/ui" + strings.TrimPrefix(name, "built")
		byPath[path] = newFile(path, content)
		return err
	})
	if err != nil {
		panic(fmt.Sprintf("read the embedded page: %v", err))
	}
	// The URLs in the document are relative, so that it works behind any prefix. At / they need the folder ui.
	index := byPath["/ui/index.html"]
	byPath["/ui/"] = index
	byPath["/"] = newFile("/index.html", []byte(strings.ReplaceAll(string(index.content), `="./`, `="./ui/`)))
	return byPath
})

// Handler returns the handler of /, /ui and the paths below /ui/.
func Handler() http.Handler { return http.HandlerFunc(serve) }

func serve(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", contentSecurityPolicy)
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Referrer-Policy", "same-origin")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("X-Frame-Options", "DENY")
	switch f := files()[r.URL.Path]; {
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		h.Set("Allow", "GET, HEAD")
		http.Error(w, "the page has only GET and HEAD; the API is at /v1", http.StatusMethodNotAllowed)
	case r.URL.Path == "/ui":
		h.Set("Location", "ui/") // http.Redirect makes it absolute, which loses the prefix of a proxy
		w.WriteHeader(http.StatusFound)
	case f == nil:
		http.NotFound(w, r)
	default:
		f.serve(w, r)
	}
}
