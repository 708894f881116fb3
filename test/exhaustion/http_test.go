package exhaustion

import (
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
)

var httpBehaviours = []behaviour{
	{"http-connections", 0, func(e *episode) {
		e.http(3000, func(h *httpConn) { h.call("GET", "/v1/login") })
	}},
	{"http-no-login", 0, func(e *episode) {
		e.http(2000, func(h *httpConn) {
			h.listen(func() error { _, err := h.in.ReadByte(); return err })
			h.write([]byte("GET /healthz HTTP/1.1\r\nHost: broker\r\n"))
			h.repeat(1500, func(i int) { h.write(fmt.Appendf(nil, "H%d: 1\r\n", i)) })
		})
	}},
	{"http-incomplete", 0, func(e *episode) {
		e.http(48, func(h *httpConn) {
			h.listen(h.response)
			h.begin("POST", "/v1/publish", 60*mib)
			h.write(e.message(`"payload":"`))
			h.write(filler)
		})
	}},
	{"http-messages", 0, func(e *episode) {
		e.http(32, func(h *httpConn) {
			h.declare(e.id, transient)
			h.flood(func(int) { h.call("POST", "/v1/publish", e.message(`"payload":"`), filler[:large], []byte(`"}`)) })
		})
	}},
	{"http-many-values", 0, func(e *episode) {
		e.http(8, func(h *httpConn) {
			h.flood(func(i int) {
				values := emptyObjects()[:len("{},")<<(12+i%12)]
				h.call("POST", "/v1/publish", e.message(`"properties":{"headers":{"a":[`), values, []byte(`0]}}}`))
			})
		})
	}},
	{"http-policies", 64 * mib, func(e *episode) {
		e.http(8, func(h *httpConn) {
			h.flood(func(i int) {
				name := e.unique()
				policy := fmt.Appendf(nil, `{"pattern":"%s(?:%s){%d}","definition":{"max-length":1}}`, name, filler[:1<<(i%10)], 10<<(i%7))
				h.call("PUT", "/api/policies/"+hostName(e.host)+"/"+name, policy)
			})
		})
	}},
	{"http-deaf-getters", 256 * mib, func(e *episode) {
		e.backlog(1, durable, 2*mib)
		e.http(60, func(h *httpConn) {
			h.declare(e.id, durable)
			h.flood(func(int) {
				h.request("POST", "/api/queues/"+hostName(e.host)+"/"+e.id+"/get", []byte(`{"count":10000,"ackmode":"ack_requeue_true","encoding":"base64"}`))
			})
		})
	}},
	{"http-deaf-lists", 0, func(e *episode) {
		paths := []string{"/v1/list/queues?sessions=true", "/v1/list/bindings", "/v1/list/retained?filter=%23&vhost=" + hostName(e.host), "/api/queues", "/api/consumers"}
		e.amqp091(1, func(a *amqp091Conn) { a.fanOut(5000, transient) })
		e.http(100, func(h *httpConn) {
			path := paths[int(e.serial.Add(1))%len(paths)]
			h.flood(func(int) { h.request("GET", path) })
		})
	}},
}

// emptyObjects returns elements of an array in JSON that are much larger when they are decoded.
var emptyObjects = sync.OnceValue(func() []byte { return []byte(strings.Repeat("{},", 8*mib)) })

// message returns the beginning of a message to the episode's queue, up to some of its fields.
func (e *episode) message(fields string) []byte {
	return fmt.Appendf(nil, `{"vhost":%q,"routingKey":%q,%s`, hostName(e.host), e.id, fields)
}

// An httpConn is a client of the admin API.
type httpConn struct {
	*conn
	login string
}

func (e *episode) http(n int, act func(*httpConn)) {
	spawn(e, n, "http", func(c *conn) (*httpConn, error) { return &httpConn{c, userName(e.user)}, nil }, act)
}

// begin sends a request up to its body.
func (h *httpConn) begin(method, path string, size int) {
	h.write(fmt.Appendf(nil, "%s %s HTTP/1.1\r\nHost: broker\r\nAuthorization: Basic %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n",
		method, path, base64.StdEncoding.EncodeToString([]byte(h.login+":"+password)), size))
}

// request sends a request with the parts of a body.
func (h *httpConn) request(method, path string, body ...[]byte) {
	size := 0
	for _, part := range body {
		size += len(part)
	}
	h.begin(method, path, size)
	for _, part := range body {
		h.write(part)
	}
	h.flush()
}

// call sends a request, and reads its response meanwhile: a refusal can come before the end of the body.
func (h *httpConn) call(method, path string, body ...[]byte) {
	h.reader.Go(func() {
		if h.response() != nil {
			h.cancel()
		}
	})
	h.request(method, path, body...)
	h.reader.Wait()
}

func (h *httpConn) declare(queue string, p persistence) {
	h.call("PUT", "/api/queues/"+hostName(h.host)+"/"+queue, fmt.Appendf(nil, `{"durable":%t}`, p))
}

// response reads a response, and returns an error unless it is a success.
func (h *httpConn) response() error {
	r, err := http.ReadResponse(h.in, nil)
	if err != nil {
		return err
	}
	defer r.Body.Close()
	text, err := io.ReadAll(r.Body)
	if err != nil || r.StatusCode < http.StatusMultipleChoices {
		return err
	}
	o := other
	switch r.StatusCode {
	case http.StatusTooManyRequests, http.StatusServiceUnavailable, http.StatusRequestEntityTooLarge:
		o = refusal
	case http.StatusMethodNotAllowed:
		o = mistake
	}
	return h.note(o, "%d %s", r.StatusCode, strings.TrimSpace(string(text)))
}
