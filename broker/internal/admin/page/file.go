package page

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"path"
	"strconv"
	"strings"
	"time"
)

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
