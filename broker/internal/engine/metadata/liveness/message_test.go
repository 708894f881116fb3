package liveness

import (
	"reflect"
	"testing"
)

func FuzzDecode(f *testing.F) {
	f.Add((&message{kind: report, installed: 3, applied: 4, term: 2}).encode())
	f.Add((&message{kind: request, sent: 1 << 40, silent: []uint64{2, 3}}).encode())
	f.Add((&message{kind: grant, process: 1 << 63, sent: 5, number: 7, extension: 3}).encode())
	f.Add((&message{kind: request, silent: make([]uint64, maxSilent+1)}).encode())
	f.Add([]byte{byte(release), 0x80})
	f.Fuzz(func(t *testing.T, data []byte) {
		m, ok := decode(data)
		if !ok {
			return
		}
		if again, ok := decode(m.encode()); !ok || !reflect.DeepEqual(again, m) || len(m.silent) > maxSilent {
			t.Errorf("%+v is decoded as %+v", m, again)
		}
	})
}
