package httpapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/definitions"
)

// heldBy returns the memory of the value that a function returns.
func heldBy(decode func() any) int64 {
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	v := decode()
	runtime.GC()
	runtime.ReadMemStats(&after)
	runtime.KeepAlive(v)
	return int64(after.HeapAlloc) - int64(before.HeapAlloc)
}

func TestDecodedSizeIsAnUpperBound(t *testing.T) {
	const n = 5000
	list := func(item string) string { return "[" + strings.Repeat(item+",", n) + item + "]" }
	check := func(text string, d dialect, decode func([]byte) (any, error)) {
		t.Helper()
		held := heldBy(func() any {
			v, err := decode([]byte(text))
			if err != nil {
				t.Fatal(err)
			}
			return v
		})
		if estimate := decodedSize([]byte(text), d); estimate < held {
			t.Errorf("%.60s… holds %d bytes, and the estimate is %d", text, held, estimate)
		}
	}
	for _, item := range []string{`{}`, `{"":0}`, `[]`, `[[[1.5]]]`, `1.5`, `"\""`, "\"\xff\xff\xff\xff\xff\xff\""} {
		check(`{"properties":{"headers":{"a":`+list(item)+`}}}`, strictJSON, func(b []byte) (any, error) {
			r := new(client.PublishRequest)
			return r, json.Unmarshal(b, r)
		})
	}
	check(`{"changes":`+list(`{}`)+`}`, strictJSON, func(b []byte) (any, error) {
		r := new(client.ApplyRequest)
		return r, json.Unmarshal(b, r)
	})
	check(`/* " */ {"queues":`+list(`{}`)+`}`, looseJSON, func(b []byte) (any, error) { return definitions.Import(b, "/") })

	payload := fmt.Sprintf(`{"payload":%q}`, list(`{"a":1}`))
	if size := decodedSize([]byte(payload), strictJSON); size > 5*int64(len(payload)) {
		t.Errorf("a payload of JSON with %d bytes is estimated at %d", len(payload), size)
	}
}

func TestBodyOfUnknownLength(t *testing.T) {
	limit := BodyLimit{10_000, "send less"}
	for _, size := range []int{0, 1, 4096, 4097, 9999, 10_000, 10_001, 50_000} {
		sent := bytes.Repeat([]byte("x"), size)
		for _, from := range []io.Reader{bytes.NewReader(sent), iotest.HalfReader(bytes.NewReader(sent)), iotest.DataErrReader(bytes.NewReader(sent))} {
			got, err := limit.read(httptest.NewRequest(http.MethodPost, "/", from))
			if fits := size <= 10_000; fits && (err != nil || !bytes.Equal(got, sent)) || !fits && StatusOf(err) != http.StatusRequestEntityTooLarge {
				t.Errorf("%d bytes from a %T: %d bytes, %v", size, from, len(got), err)
			}
		}
	}
}
