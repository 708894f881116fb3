package metarpc

import (
	"bytes"
	"testing"
)

func FuzzDecode(f *testing.F) {
	f.Add(header{kind: kindCall, number: 7, oldest: 5, term: 2, lease: 30, dropped: 9, within: 1 << 33}.encode([]byte(`{"members":[]}`)))
	f.Add(header{kind: kindResponse, number: 7, process: 1 << 63}.encode([]byte(`{"code":6,"error":"no"}`)))
	f.Add([]byte{kindCall, 0x80})
	f.Fuzz(func(t *testing.T, data []byte) {
		h, body, ok := decode(data)
		if !ok {
			return
		}
		if again, rest, ok := decode(h.encode(body)); !ok || again != h || !bytes.Equal(rest, body) {
			t.Errorf("%+v is decoded as %+v", h, again)
		}
		if r, err := decodeResponse(body); err == nil && (r.Outdated || r.Error != "") {
			t.Errorf("%+v is no error", r)
		}
	})
}
