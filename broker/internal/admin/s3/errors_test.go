package s3

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/minio/minio-go/v7"
)

// answering returns a place in a store that answers every request with the same bytes.
func answering(t *testing.T, address, response string) *Place {
	t.Helper()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
			fmt.Fprint(conn, response)
			conn.Close() //nolint:errcheck // the response is complete
		}
	}))
	t.Cleanup(s.Close)
	retries := minio.MaxRetry
	minio.MaxRetry = 1
	t.Cleanup(func() { minio.MaxRetry = retries })
	p, err := Open(address, variables{"AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_ENDPOINT_URL": s.URL}.get)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestErrorsDoNotQuoteTheStore(t *testing.T) {
	for response, want := range map[string]string{
		"HTTP/1.0 403 private\r\n\r\n<Error><Code>AccessDenied</Code><Message>private</Message></Error>": "the store answers AccessDenied",
		"HTTP/1.0 403 private\r\n\r\n<Error><Code>private text</Code></Error>":                           "the store answers HTTP 403",
		"HTTP/1.0 400 private\r\n\r\nprivate":                                                            "the store answers HTTP 400",
		"HTTP/1.0 200 OK\r\n\r\n<private></text>":                                                        errResponse.Error(),
		"SSH-2.0-private\r\n": errResponse.Error(),
	} {
		p := answering(t, "s3://bucket/a", response)
		if _, err := p.List(t.Context()); err == nil || err.Error() != "list s3://bucket/a/: "+want {
			t.Errorf("%q: %v, want %s", response, err, want)
		}
		if _, err := p.Put(t.Context(), Object{Name: "name"}, strings.NewReader("x"), 1); err == nil || strings.Contains(err.Error(), "private") {
			t.Errorf("%q: %v", response, err)
		}
	}
}

func TestDownloadsDoNotQuoteTheStore(t *testing.T) {
	p := answering(t, "s3://bucket/turnstone-20261218T030000.000Z.tar.zst",
		"HTTP/1.1 200 OK\r\nLast-Modified: Fri, 18 Dec 2026 03:00:00 GMT\r\nTransfer-Encoding: chunked\r\n\r\n0\r\nprivate\r\n\r\n")
	_, from, err := p.Get(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer from.Close()
	if _, err := io.ReadAll(from); !errors.Is(err, errResponse) {
		t.Errorf("error %v", err)
	}
}

func TestLocalErrorsKeepTheirText(t *testing.T) {
	const started = "HTTP/1.0 200 OK\r\n\r\n<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>"
	broken := errors.New("the broker has stopped")
	if _, err := answering(t, "s3://bucket", started).Put(t.Context(), Object{Name: "name"}, iotest.ErrReader(broken), 1); !errors.Is(err, broken) {
		t.Errorf("error %v", err)
	}
	if _, err := answering(t, "s3://b", "").List(t.Context()); err == nil || !strings.Contains(err.Error(), "shorter than 3 characters") {
		t.Errorf("error %v", err)
	}
}
