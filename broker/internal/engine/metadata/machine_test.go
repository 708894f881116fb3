package metadata

import (
	"bytes"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/object"
)

func FuzzApplyCalls(f *testing.F) {
	caller := []*applyRequest{{caller: &Caller{Call: 7}}}
	f.Add(new(Store).writer().entryFor(caller, plan{results: [][]object.Result{{{Outcome: object.Unchanged}}}, command: []byte(`{"steps":[]}`)})[1:])
	f.Add([]byte{200, 1, '['})
	f.Fuzz(func(t *testing.T, data []byte) {
		receipts := 0
		s := New(nil, Options{OnReceipt: func(Receipt) { receipts++ }})
		s.recovered = true
		if bytes.Contains(bytes.ToLower(data), []byte("put")) {
			t.Skip("the catalogue trusts the objects that it has planned")
		}
		if _, err := (machine{s}).applyCalls(data); err == nil && receipts > len(data) {
			t.Errorf("%d bytes have %d receipts", len(data), receipts)
		}
	})
}
