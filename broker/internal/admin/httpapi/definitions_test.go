package httpapi

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// TestDefinitionsAPI: RabbitMQ's tools find definitions where they look for them, and only administrators get them.
func TestDefinitionsAPI(t *testing.T) {
	a := newAPI(t)
	a.want(t, object.KindVirtualHost, "", "a/b", object.VirtualHostSpec{})
	call := func(user, method, path, body string) (int, string) {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), method, a.url+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		r.SetBasicAuth(user, "pw")
		r.Header.Set("Content-Type", "application/json")
		answer, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer answer.Body.Close()
		b, err := io.ReadAll(answer.Body)
		if err != nil {
			t.Fatal(err)
		}
		return answer.StatusCode, string(b)
	}
	one := `{"queues": [{"name": "q", "durable": true, "auto_delete": false, "arguments": {}}, {"name": "bad", "durable": true, "arguments": {"x-max-length": "many"}}]}`
	for _, c := range []struct {
		user, method, path, body string
		status                   int
		part                     string
	}{
		{"eye", "GET", "/v1/definitions", "", 403, "administrator"},
		{"root", "POST", "/api/definitions/%2F", one, 200, `{"created":1,"updated":0,"unchanged":0,"skipped":[{"what":"queues[1] \"bad\" in \"/\"","why":"argument \"x-max-length\"`},
		{"root", "POST", "/v1/definitions?vhost=/", one, 200, `"unchanged":1`},
		{"root", "POST", "/api/definitions/a%2Fb", one, 200, `"created":1`},
		{"root", "POST", "/v1/definitions?vhost=/&dryRun=true", strings.ReplaceAll(one, `"q"`, `"other"`), 200, `"created":1`},
		{"root", "GET", "/api/definitions/%2F", "", 200, `"name": "q"`},
		{"root", "GET", "/api/definitions", "", 200, `"vhost": "a/b"`},
		{"root", "GET", "/api/definitions", "", 200, `"turnstone_password_hash": "$argon2id$`},
		{"root", "GET", "/api/definitions/nope", "", 404, "nope"},
		{"root", "POST", "/api/definitions/nope", one, 200, `virtual host \"nope\"","why":"it does not exist yet and is created"`},
		{"root", "POST", "/api/definitions", "{", 400, "not JSON"},
		{"root", "DELETE", "/api/definitions", "", 405, "takes GET, POST"},
	} {
		status, got := call(c.user, c.method, c.path, c.body)
		if status != c.status || !strings.Contains(got, c.part) {
			t.Errorf("%s %s: %d %s, want %d with %s", c.method, c.path, status, got, c.status, c.part)
		}
	}
	if _, got := call("root", "GET", "/api/definitions/%2F", ""); strings.Contains(got, "other") || strings.Contains(got, `"vhost"`) {
		t.Errorf("the definitions of one virtual host are %s", got)
	}
}

// TestDefinitionsAsForm: scripts upload a file as curl -F does; web pages cannot.
func TestDefinitionsAsForm(t *testing.T) {
	a := newAPI(t)
	field := func(name, value string) string {
		return "--b\r\nContent-Disposition: form-data; name=\"" + name + "\"\r\n\r\n" + value + "\r\n"
	}
	other, file, end := field("redirect", "/"), field("file", `{"queues": [{"name": "q", "vhost": "/"}]}`), "--b--\r\n"
	for _, c := range []struct {
		header     http.Header
		body, part string
		status     int
	}{
		{http.Header{"Origin": {"null"}}, file + end, "web pages", 403},
		{http.Header{"Sec-Fetch-Site": {"cross-site"}}, file + end, "web pages", 403},
		{http.Header{}, other + end, "no field", 400},
		{http.Header{}, file, "unexpected EOF", 400},
		{http.Header{}, other + file + end, `"created":1`, 200},
	} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, a.url+"/api/definitions", strings.NewReader(c.body))
		if err != nil {
			t.Fatal(err)
		}
		r.Header = c.header
		r.Header.Set("Content-Type", "multipart/form-data; boundary=b")
		r.SetBasicAuth("root", "pw")
		answer, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(answer.Body)
		if err = errors.Join(err, answer.Body.Close()); err != nil || answer.StatusCode != c.status || !strings.Contains(string(got), c.part) {
			t.Errorf("%d %s, %v; want %d with %s", answer.StatusCode, got, err, c.status, c.part)
		}
	}
}
