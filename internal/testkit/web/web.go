// Package web sends the HTTP requests of tests, and reads their whole responses.
package web

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"
)

const timeout = 20 * time.Second

// A Response is a response with its whole body.
type Response struct {
	Status int
	Header http.Header
	Body   string
}

// Call sends a request with the content type of JSON, after the edits have changed it. It ends the test unless a whole response arrives
// within 20 seconds. A user and a password in the URL are sent in the header Authorization.
func Call(t testing.TB, method, url, body string, edits ...func(*http.Request)) Response {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/json")
	for _, edit := range edits {
		edit(r)
	}
	response, err := (&http.Client{Timeout: timeout}).Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatalf("%s %s: %v", method, r.URL.Path, err)
	}
	return Response{response.StatusCode, response.Header, string(text)}
}

// As returns an edit that logs a user in. It does nothing for an empty name.
func As(user, password string) func(*http.Request) {
	return func(r *http.Request) {
		if user != "" {
			r.SetBasicAuth(user, password)
		}
	}
}
