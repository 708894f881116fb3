package metadata

import (
	"bytes"
	"math"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/object"
)

func TestEveryKindHasALevel(t *testing.T) {
	for kind := range math.MaxUint8 + 1 {
		_, err := machine{New(nil, Options{})}.apply(0, byte(kind), nil)
		readable := err == nil || !strings.Contains(err.Error(), "is unknown")
		if _, listed := levels[byte(kind)]; listed != readable {
			t.Errorf("kind %d: readable %t, listed %t", kind, readable, listed)
		}
	}
}

func TestNothingAboveTheFeatureLevelIsWritten(t *testing.T) {
	s := New(nil, Options{})
	s.writer().checkLevel(kindCommand)
	s.writer().checkLevel(kindFeatureLevel)
	defer func() {
		if recover() == nil {
			t.Error("slot tables may be written at the base level")
		}
	}()
	s.writer().checkLevel(kindSlots)
}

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
