// Package bucket is an object store on loopback for the tests of backups. It has one bucket, and checks no signature.
package bucket

import (
	"bufio"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Name is the name of the bucket.
const Name = "backups"

// A Store serves the bucket. Its methods are safe for concurrent use.
type Store struct {
	*httptest.Server

	mu      sync.Mutex
	objects map[string]*object
	uploads map[string]*object
}

type object struct {
	content []byte
	owner   string
}

const ownerHeader = "X-Amz-Meta-Owner"

// Start returns a store that runs until Close.
func Start() *Store {
	s := &Store{objects: map[string]*object{}, uploads: map[string]*object{}}
	s.Server = httptest.NewServer(s)
	return s
}

// Keys returns the sorted keys of the objects.
func (s *Store) Keys() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.objects))
}

func (s *Store) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body := bodyOf(r)
	bucket, key, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	query := r.URL.Query()
	s.mu.Lock()
	defer s.mu.Unlock()
	w.Header().Set("ETag", `"e"`)
	switch {
	case bucket != Name:
		refuse(w, "NoSuchBucket")
	case key == "":
		s.listLocked(w, query.Get("prefix"))
	case query.Has("uploads"):
		s.uploads[key] = &object{owner: r.Header.Get(ownerHeader)}
		fmt.Fprint(w, "<InitiateMultipartUploadResult><UploadId>u</UploadId></InitiateMultipartUploadResult>")
	case r.Method == http.MethodPut && query.Has("uploadId"):
		s.uploads[key].content = append(s.uploads[key].content, body...)
	case r.Method == http.MethodPut:
		s.objects[key] = &object{content: body}
	case r.Method == http.MethodPost:
		s.objects[key] = s.uploads[key]
		fmt.Fprintf(w, "<CompleteMultipartUploadResult><Bucket>%s</Bucket></CompleteMultipartUploadResult>", Name)
	case r.Method == http.MethodDelete:
		delete(s.objects, key)
		w.WriteHeader(http.StatusNoContent)
	case s.objects[key] == nil:
		refuse(w, "NoSuchKey")
	default:
		w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
		w.Header().Set("Content-Length", strconv.Itoa(len(s.objects[key].content)))
		w.Header().Set(ownerHeader, s.objects[key].owner)
		w.Write(s.objects[key].content) //nolint:errcheck // the client notices
	}
}

func (s *Store) listLocked(w io.Writer, prefix string) {
	fmt.Fprintf(w, "<ListBucketResult><Name>%s</Name>", Name)
	for key, o := range s.objects {
		if strings.HasPrefix(key, prefix) {
			fmt.Fprintf(w, "<Contents><Key>%s</Key><Size>%d</Size></Contents>", key, len(o.content))
		}
	}
	fmt.Fprint(w, "</ListBucketResult>")
}

func refuse(w http.ResponseWriter, code string) {
	w.WriteHeader(http.StatusNotFound)
	fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
}

// bodyOf returns the content of a request. Without TLS, clients send it in signed chunks.
func bodyOf(r *http.Request) (body []byte) {
	if !strings.HasPrefix(r.Header.Get("X-Amz-Content-Sha256"), "STREAMING-") {
		body, _ = io.ReadAll(r.Body)
		return body
	}
	for from := bufio.NewReader(r.Body); ; {
		line, _ := from.ReadString('\n')
		digits, _, _ := strings.Cut(line, ";")
		size, _ := strconv.ParseInt(digits, 16, 32)
		chunk := make([]byte, size+int64(len("\r\n")))
		if _, err := io.ReadFull(from, chunk); err != nil || size == 0 {
			return body
		}
		body = append(body, chunk[:size]...)
	}
}
