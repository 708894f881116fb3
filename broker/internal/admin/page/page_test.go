package page

import (
	"bytes"
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/klauspost/compress/gzhttp"
)

func request(method, path string, header http.Header) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(method, path, nil)
	r.Header = header
	Handler().ServeHTTP(w, r)
	return w
}

func TestDocumentsReferToCachedFiles(t *testing.T) {
	for _, folder := range []string{"/", "/ui/"} {
		document := request(http.MethodGet, folder, nil)
		if h := document.Header(); h.Get("Cache-Control") != "no-cache" || h.Get("Content-Security-Policy") != contentSecurityPolicy {
			t.Errorf("%s has the headers %v", folder, h)
		}
		references := regexp.MustCompile(`(?:src|href)="([^"]*)"`).FindAllStringSubmatch(document.Body.String(), -1)
		if len(references) == 0 {
			t.Errorf("%s refers to no file", folder)
		}
		for _, reference := range references {
			w := request(http.MethodGet, folder+strings.TrimPrefix(reference[1], "./"), nil)
			if w.Code != http.StatusOK || !strings.Contains(w.Header().Get("Cache-Control"), "immutable") {
				t.Errorf("%s of %s: status %d, headers %v", reference[1], folder, w.Code, w.Header())
			}
		}
	}
}

func TestCompression(t *testing.T) {
	plain := request(http.MethodGet, "/", http.Header{"Accept-Encoding": {"br, gzip;q=0"}})
	compressed := request(http.MethodGet, "/", http.Header{"Accept-Encoding": {"br, gzip"}})
	r, err := gzip.NewReader(compressed.Body)
	if err != nil {
		t.Fatal(err)
	}
	if content, err := io.ReadAll(r); err != nil || !bytes.Equal(content, plain.Body.Bytes()) {
		t.Errorf("the encodings differ in content (error %v)", err)
	}
	if plain.Header().Get("ETag") == compressed.Header().Get("ETag") {
		t.Error("both encodings have the same ETag")
	}
}

func TestStatuses(t *testing.T) {
	cached := http.Header{"If-None-Match": {request(http.MethodGet, "/", nil).Header().Get("ETag")}}
	for _, c := range []struct {
		method, path string
		header       http.Header
		want         int
	}{
		{http.MethodGet, "/", cached, http.StatusNotModified},
		{http.MethodHead, "/ui/licenses.txt", nil, http.StatusOK},
		{http.MethodGet, "/ui", nil, http.StatusFound},
		{http.MethodGet, "/ui/assets/", nil, http.StatusNotFound},
		{http.MethodPost, "/", nil, http.StatusMethodNotAllowed},
	} {
		if got := request(c.method, c.path, c.header).Code; got != c.want {
			t.Errorf("%s %s: status %d, want %d", c.method, c.path, got, c.want)
		}
	}
}

// BenchmarkCompression shows why the page keeps compressed files: anyone may request them without a login.
func BenchmarkCompression(b *testing.B) {
	var largest string
	for name, f := range files() {
		if largest == "" || len(f.content) > len(files()[largest].content) {
			largest = name
		}
	}
	eachTime := gzhttp.GzipHandler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header = nil
		serve(w, r)
	}))
	for name, h := range map[string]http.Handler{"once": Handler(), "gzhttp": eachTime} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				r := httptest.NewRequest(http.MethodGet, largest, nil)
				r.Header.Set("Accept-Encoding", "gzip")
				h.ServeHTTP(httptest.NewRecorder(), r)
			}
		})
	}
}
