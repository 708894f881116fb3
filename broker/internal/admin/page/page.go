// Package page serves the management web page at / and /ui/. It has static files only: the page logs in and gets its data
// through /v1 of package httpapi.
//
// The sources are in the folder ui of the repository, and "make ui" writes the folder built from them.
package page

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"strconv"
	"strings"
	"sync"
	"time"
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
		url := "/ui" + strings.TrimPrefix(name, "built")
		byPath[url] = newFile(url, content)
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

// contentTypes replaces package mime, whose answers depend on the machine.
var contentTypes = map[string]string{
	".css":  "text/css; charset=utf-8",
	".html": "text/html; charset=utf-8",
	".js":   "text/javascript; charset=utf-8",
	".svg":  "image/svg+xml",
}

// A file is an immutable response in two encodings.
type file struct {
	content, compressed       []byte
	contentType, cacheControl string
	digest                    string
}

func newFile(name string, content []byte) *file {
	sum := sha256.Sum256(content)
	f := &file{
		content: content, compressed: compress(content), digest: hex.EncodeToString(sum[:12]),
		contentType: cmp.Or(contentTypes[path.Ext(name)], "text/plain; charset=utf-8"), cacheControl: "no-cache",
	}
	if path.Dir(name) == "/ui/assets" { // these names contain a hash of the content
		f.cacheControl = "public, max-age=31536000, immutable"
	}
	return f
}

func compress(content []byte) []byte {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	w.Write(content) //nolint:errcheck // a buffer does not fail
	w.Close()        //nolint:errcheck // likewise
	return out.Bytes()
}

func (f *file) serve(w http.ResponseWriter, r *http.Request) {
	h, body, tag := w.Header(), f.content, f.digest
	if acceptsGzip(r.Header.Get("Accept-Encoding")) {
		body, tag = f.compressed, tag+"-gzip"
		h.Set("Content-Encoding", "gzip")
	}
	h.Set("Cache-Control", f.cacheControl)
	h.Set("Content-Type", f.contentType)
	h.Set("ETag", `"`+tag+`"`)
	h.Set("Vary", "Accept-Encoding")
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(body))
}

// acceptsGzip reports whether a header Accept-Encoding lists gzip with a weight above zero (RFC 9110 §12.5.3).
func acceptsGzip(header string) bool {
	for item := range strings.SplitSeq(strings.ToLower(header), ",") {
		coding, parameter, _ := strings.Cut(item, ";")
		if strings.TrimSpace(coding) == "gzip" {
			weight, err := strconv.ParseFloat(strings.TrimPrefix(strings.TrimSpace(parameter), "q="), 64)
			return err != nil || weight > 0
		}
	}
	return false
}
