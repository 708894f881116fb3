package webhook

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/dial"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/must"
)

// A hook is a target at a server that records its requests.
type hook struct {
	*testing.T
	target   end.Target
	outcomes *end.Outcomes
	refusals []error // of the last send

	mu       sync.Mutex
	requests []string // the URI and the body
	headers  []http.Header
}

// start opens a target whose URLs are paths at one server.
func start(t *testing.T, e object.LinkEnd, answer func(w http.ResponseWriter, r *http.Request, body string)) *hook {
	h := &hook{T: t, outcomes: end.NewOutcomes(end.NewSignal())}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body := string(must.Get(io.ReadAll(r.Body)))
		h.mu.Lock()
		h.requests, h.headers = append(h.requests, r.RequestURI+" "+body), append(h.headers, r.Header)
		h.mu.Unlock()
		answer(w, r, body)
	}))
	t.Cleanup(server.Close)
	for i := range e.URLs {
		e.URLs[i] = server.URL + e.URLs[i]
	}
	dialer := must.Get(dial.New(&e, &dial.Guard{Rules: func() dial.Rules { return dial.Rules{Administrator: true} }}))
	service := must.Get(New(end.Options{End: &e, Dialer: dialer, Logger: slog.New(slog.DiscardHandler)}))
	h.target = must.Get(service.OpenTarget(t.Context(), h.outcomes))
	h.target.(*target).now = func() time.Time { return time.Time{} } // a slow machine skips no request
	t.Cleanup(h.target.Close)
	return h
}

func confirm(http.ResponseWriter, *http.Request, string) {}

// send sends messages of the form TOPIC=PAYLOAD, and checks a letter for each answer: confirmed, retry, final or skipped.
func (h *hook) send(want string, texts ...string) {
	h.Helper()
	var all []*message.Message
	for _, text := range texts {
		topic, payload, _ := strings.Cut(text, "=")
		properties := packet.Properties(nil).AppendText(packet.ContentType, "text/csv").AppendUser("unit", "°C")
		all = append(all, &message.Message{Encoding: message.MQTT, Key: topic, Payload: []byte(payload), Properties: properties})
	}
	h.outcomes.Expect(len(all))
	h.refusals = must.Get(h.outcomes.Take(must.Get([]error(nil), h.target.Send(h.Context(), all))))
	got := ""
	for _, err := range h.refusals {
		switch r, _ := errors.AsType[*end.Refusal](err); {
		case err == nil:
			got += "c"
		case errors.Is(err, end.ErrSkipped):
			got += "s"
		case strings.Contains(err.Error(), "token"):
			h.Errorf("the error has the URL's path: %v", err)
		case r.Final:
			got += "f"
		default:
			got += "r"
		}
	}
	if got != want {
		h.Errorf("%.50q: got %s, want %s: %v", texts, got, want, h.refusals)
	}
}

func (h *hook) expect(requests ...string) {
	if h.Helper(); !slices.Equal(h.requests, requests) {
		h.Errorf("got %q, want %q", h.requests, requests)
	}
}

func TestStatusDecidesTheAnswer(t *testing.T) {
	h := start(t, object.LinkEnd{URLs: []string{"/token"}}, func(w http.ResponseWriter, r *http.Request, body string) {
		if body == "echo" {
			conn, _, _ := http.NewResponseController(w).Hijack() // HTTP/1.1 has it
			fmt.Fprintf(conn, "POST %s HTTP/1.1\r\n\r\n", r.RequestURI)
			conn.Close() //nolint:errcheck // the test reads the other side
			return
		}
		w.Header().Set("Retry-After", "7")
		http.Error(w, r.RequestURI, must.Get(strconv.Atoi(body)))
	})
	for want, statuses := range map[string]string{"ccc": "200 202", "cfs": "400 413 422", "crs": "echo 301 401 403 404 408 425 429 500 503"} {
		for status := range strings.FieldsSeq(statuses) {
			h.send(want, "a=200", "a="+status, "a=200")
		}
	}
	h.send("r", "a=429")
	if r, _ := errors.AsType[*end.Refusal](h.refusals[0]); r.RetryAfter != 7*time.Second {
		t.Errorf("RetryAfter is %v", r.RetryAfter)
	}
}

func TestBatchIsSplitByURLAndAfterAFinalRefusal(t *testing.T) {
	e := object.LinkEnd{URLs: []string{"/${topic}"}, HTTP: object.LinkWebhook{BatchSize: 3, Body: "${payload}"}}
	h := start(t, e, func(w http.ResponseWriter, _ *http.Request, body string) {
		if strings.Contains(body, "bad") {
			w.WriteHeader(http.StatusBadRequest)
		}
	})
	h.send("cccccfs", "a=1", "a=2", "a=3", "a=4", "b/c=5", "b/c=bad", "b/c=7")
	h.send("cfs", "a=8", "..=9", "a=10")
	h.expect("/a [1,2,3]", "/a [4]", `/b%2Fc [5,"bad",7]`, "/b%2Fc [5]", `/b%2Fc ["bad"]`, "/a [8]")
	large := "a=" + strings.Repeat("x", maxBatchBytes/2)
	if h.send("cc", large, large); len(h.requests) != 8 {
		t.Errorf("got %d requests", len(h.requests))
	}
}

func TestBatchWithoutBodyHasEnvelopes(t *testing.T) {
	h := start(t, object.LinkEnd{URLs: []string{"/"}, HTTP: object.LinkWebhook{BatchSize: 2}}, confirm)
	h.send("cc", `a/b="`, "a/b=\xff")
	head := `{"topic":"a/b","exchange":"","routingKey":"a.b","clientId":"","qos":0,"retain":false,"contentType":"text/csv","headers":{"unit":"°C"},`
	h.expect("/ [" + head + `"payload":"\""},` + head + `"payloadBase64":"/w=="}]`)
}

func TestURLsAreTriedInTurnAndRedirectsStayAtTheOrigin(t *testing.T) {
	elsewhere := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("a redirect has left the origin") }))
	defer elsewhere.Close()
	h := start(t, object.LinkEnd{URLs: []string{"/away", "/moved"}}, func(w http.ResponseWriter, r *http.Request, _ string) {
		if to := map[string]string{"/away": elsewhere.URL, "/moved": "/new"}[r.URL.Path]; to != "" {
			http.Redirect(w, r, to, http.StatusTemporaryRedirect)
		}
	})
	h.send("cc", "a=1", "a=2")
	h.expect("/away 1", "/moved 1", "/new 1", "/moved 2", "/new 2")
}

func TestRequestIsSignedAndKeepsItsIDForARetry(t *testing.T) {
	key := "whsec_" + base64.StdEncoding.EncodeToString([]byte("key"))
	e := object.LinkEnd{URLs: []string{"/"}, Username: "u", Password: "p", HTTP: object.LinkWebhook{SigningKey: key, Headers: map[string]string{"x-unit": "${header.unit}"}}}
	failures := make(chan int, 1)
	failures <- http.StatusBadGateway
	h := start(t, e, func(w http.ResponseWriter, _ *http.Request, _ string) {
		if len(failures) > 0 {
			w.WriteHeader(<-failures)
		}
	})
	h.send("r", "a=1")
	h.send("cc", "a=1", "a=1")
	got, id := h.headers[0], h.headers[0].Get("Webhook-Id")
	if h.headers[1].Get("Webhook-Id") != id || h.headers[2].Get("Webhook-Id") == id || got.Get("Authorization") != "Basic dTpw" ||
		got.Get("X-Unit") != "°C" || got.Get("Content-Type") != "text/csv" ||
		got.Get("Webhook-Signature") != sign([]byte("key"), id, got.Get("Webhook-Timestamp"), []byte("1")) {
		t.Errorf("got %v", h.headers)
	}
}

// The values are those of the tests of Standard Webhooks' libraries.
func TestSignature(t *testing.T) {
	key := must.Get(base64.StdEncoding.DecodeString("MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"))
	if got := sign(key, "msg_p5jXN8AQM9LWM0D4loKWxJek", "1614265330", []byte(`{"test": 2432232314}`)); got != "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=" {
		t.Errorf("got %s", got)
	}
}
