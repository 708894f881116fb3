package s3

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/signer"
)

// A recorder answers the requests for any host from a store, without a network.
type recorder struct {
	store
	requests  []*http.Request
	uploaded  bytes.Buffer
	hasFailed bool
}

func (s *recorder) RoundTrip(r *http.Request) (*http.Response, error) {
	s.requests = append(s.requests, r.Clone(r.Context()))
	r = r.Clone(r.Context())
	if r.Body == nil {
		r.Body = http.NoBody
	}
	if r.Method == http.MethodPut && !s.hasFailed { // the first upload fails after its last byte
		s.hasFailed = true
		_, err := io.Copy(io.Discard, r.Body)
		return &http.Response{StatusCode: http.StatusServiceUnavailable, Header: http.Header{}, Body: http.NoBody}, err
	}
	if r.Method == http.MethodPut {
		r.Body = io.NopCloser(io.TeeReader(r.Body, &s.uploaded))
	}
	w := httptest.NewRecorder()
	s.ServeHTTP(w, r)
	return w.Result(), nil
}

func TestBackupsReachTheEndpointOfTheirStore(t *testing.T) {
	for host, given := range map[string]variables{
		"storage.googleapis.com":                       {"AWS_ENDPOINT_URL": "https://storage.googleapis.com", "AWS_REGION": "auto"},
		"bucket.s3.dualstack.eu-west-1.amazonaws.com":  {"AWS_REGION": "eu-west-1"},
		"bucket.s3.dualstack.xx-north-9.amazonaws.com": {"AWS_REGION": "xx-north-9"},
		"s3.xx-north-9.amazonaws.com":                  {"AWS_ENDPOINT_URL": "https://s3.xx-north-9.amazonaws.com"},
	} {
		endpoint, o, err := options(func(name string) string { return credentialsOnly[name] + given[name] })
		if err != nil {
			t.Fatal(err)
		}
		s := new(recorder)
		o.Transport = inRegion(s, endpoint, o)
		client, err := minio.New(endpoint, o)
		if err != nil {
			t.Fatal(err)
		}
		p := &Place{client: minio.Core{Client: client}, bucket: "bucket"}
		stored, err := p.Put(t.Context(), Object{Name: nameIn(2030)}, bytes.NewReader(content), int64(len(content)))
		if err != nil || stored.Bytes != int64(len(content)) || !slices.Equal(s.uploaded.Bytes(), content) {
			t.Errorf("%s: got %+v with %d bytes, %v", host, stored, s.uploaded.Len(), err)
		}
		for _, r := range s.requests {
			if r.URL.Host != host || !strings.Contains(r.Header.Get("Authorization"), "/"+o.Region+"/s3/") {
				t.Errorf("%s: a request goes to %s with %s", host, r.URL.Host, r.Header.Get("Authorization"))
			}
			again := signer.SignV4(*r.Clone(t.Context()), "key", "secret", "", o.Region).Header
			if again.Get("X-Amz-Date") == r.Header.Get("X-Amz-Date") && again.Get("Authorization") != r.Header.Get("Authorization") {
				t.Errorf("%s: the signature is for another request", host)
			}
		}
	}
}
