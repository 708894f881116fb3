package s3

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/turnstone-mq/turnstone/broker/backup"
)

// A store is a bucket behind pipes, so that tests can use the clock of synctest.
type store struct {
	conns  chan net.Conn
	closed chan struct{}
	pause  time.Duration // after every 32 KiB of a part or a download

	mu      sync.Mutex
	objects []string
	sums    []string // of the parts
}

func (s *store) Accept() (net.Conn, error) {
	select {
	case conn := <-s.conns:
		return conn, nil
	case <-s.closed:
		return nil, net.ErrClosed
	}
}

func (s *store) Close() error   { close(s.closed); return nil }
func (s *store) Addr() net.Addr { return &net.TCPAddr{} }

func (s *store) wait() {
	select {
	case <-time.After(s.pause):
	case <-s.closed:
	}
}

var content = bytes.Repeat([]byte("x"), 256<<10)

func (s *store) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name := strings.TrimPrefix(r.URL.Path, "/bucket/")
	for r.Method == http.MethodPut {
		if _, err := io.CopyN(io.Discard, r.Body, 32<<10); err != nil {
			break
		}
		s.wait()
	}
	w.Header().Set("ETag", `"e"`)
	if r.Method == http.MethodGet && name != "" {
		w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
		for piece := range slices.Chunk(content, 32<<10) {
			fmt.Fprintf(w, "%s", piece)
			s.wait()
		}
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case r.Method == http.MethodPut:
		s.sums = append(s.sums, r.Header.Get("Content-MD5"))
		if !r.URL.Query().Has("uploadId") {
			s.objects = append(s.objects, name)
		}
	case r.URL.Query().Has("uploads"):
		fmt.Fprint(w, "<InitiateMultipartUploadResult><UploadId>u</UploadId></InitiateMultipartUploadResult>")
	case r.Method == http.MethodPost:
		s.objects = append(s.objects, name)
		fmt.Fprint(w, "<CompleteMultipartUploadResult><Bucket>bucket</Bucket></CompleteMultipartUploadResult>")
	case r.Method == http.MethodDelete:
		s.objects = slices.DeleteFunc(s.objects, func(o string) bool { return o == name })
		w.WriteHeader(http.StatusNoContent)
	default:
		fmt.Fprintf(w, "<ListBucketResult><Contents><Key>%s</Key></Contents></ListBucketResult>", strings.Join(s.objects, "</Key></Contents><Contents><Key>"))
	}
}

// withStore runs a test with a place in a store.
func withStore(t *testing.T, s *store, test func(*testing.T, *Place)) {
	synctest.Test(t, func(t *testing.T) {
		s.conns, s.closed = make(chan net.Conn), make(chan struct{})
		defer time.Sleep(time.Second) // of the bubble's clock; the server lingers after an unread request
		server := &http.Server{Handler: s}
		go server.Serve(s)   //nolint:errcheck // it ends with Close
		defer server.Close() //nolint:errcheck // a test's
		endpoint, o, err := options(variables{"AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_ENDPOINT_URL": "http://127.0.0.1:1"}.get)
		if err != nil {
			t.Fatal(err)
		}
		o.Transport = watch(&http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
			near, far := net.Pipe()
			s.conns <- far
			return near, nil
		}})
		client, err := minio.New(endpoint, o)
		if err != nil {
			t.Fatal(err)
		}
		test(t, &Place{client: minio.Core{Client: client}, bucket: "bucket"})
	})
}

func nameIn(year int) string {
	return backup.NameAt(time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC), "data")
}

func TestTrimKeepsNewAndLaterBackups(t *testing.T) {
	s := &store{objects: []string{nameIn(2021), nameIn(2022), nameIn(2098), nameIn(2099)}}
	withStore(t, s, func(t *testing.T, p *Place) {
		_, err := p.Put(t.Context(), Object{Name: nameIn(2023)}, bytes.NewReader(content), 0)
		if err = errors.Join(err, p.Trim(t.Context(), "data", 2)); err != nil {
			t.Fatal(err)
		}
	})
	if want := []string{nameIn(2022), nameIn(2098), nameIn(2099), nameIn(2023)}; !slices.Equal(s.objects, want) {
		t.Errorf("the bucket has %v, want %v", s.objects, want)
	}
	if sum := md5.Sum(content); !slices.Equal(s.sums, []string{base64.StdEncoding.EncodeToString(sum[:])}) {
		t.Errorf("the checksums of the parts are %q", s.sums)
	}
}

func TestSlowTransfersSucceedAndStalledOnesEnd(t *testing.T) {
	for pause, want := range map[time.Duration]error{stallTimeout / 3: nil, time.Hour: errStalled} {
		withStore(t, &store{pause: pause, objects: []string{nameIn(2021)}}, func(t *testing.T, p *Place) {
			began := time.Now()
			_, from, err := p.Get(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			defer from.Close()
			if _, err := io.Copy(io.Discard, from); !errors.Is(err, want) {
				t.Errorf("download with pauses of %v: %v", pause, err)
			}
			if _, err := p.Put(t.Context(), Object{Name: nameIn(2022)}, bytes.NewReader(content), 0); !errors.Is(err, want) {
				t.Errorf("upload with pauses of %v: %v", pause, err)
			}
			if took := time.Since(began); want != nil && took > (2+maxStalls)*stallTimeout {
				t.Errorf("the stalled transfers took %v", took)
			}
		})
	}
}
