package quota

import (
	"net/netip"
	"reflect"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/rate"
)

var example = report{
	number: 7, needsAll: true, version: "1.2.3", secret: auth.Secret{Made: 5, Key: [32]byte{1, 31: 2}},
	counts: []count{{ann, 3}, {Key{Kind: Clients}, 0}},
	rates:  []accountUse{{"ann", rate.Use{{Cost: time.Second, Debt: -time.Minute}, 2: {Cost: -1, Debt: 1}}}},
	proofs: []userProof{{"ann", auth.Proof{3, 31: 4}}},
	failures: []failures{
		{auth.Source{Address: netip.MustParseAddr("192.0.2.1"), User: 9}, 2},
		{auth.Source{Address: netip.MustParseAddr("2001:db8::"), User: 1 << 63}, 1}, {auth.Source{User: 1}, 1},
	},
}

func TestReport(t *testing.T) {
	encoded, whole := example.append(nil), example
	if got, ok := decode(encoded); !ok || !reflect.DeepEqual(got, example) {
		t.Errorf("decoded %+v, %v", got, ok)
	}
	whole.cacheDrop = 1 << 40
	if got, ok := decode(append(whole.append(nil), "of a later version"...)); !ok || !reflect.DeepEqual(got, whole) {
		t.Errorf("decoded %+v, %v", got, ok)
	}
	for n := range encoded {
		if _, ok := decode(encoded[:n]); ok {
			t.Errorf("the first %d bytes are accepted", n)
		}
	}
	if _, ok := decode((&report{counts: make([]count, maxEntries+1)}).append(nil)); ok {
		t.Error("too many counts are accepted")
	}
}

func FuzzReport(f *testing.F) {
	f.Add(example.append(nil))
	settings := config.Default()
	f.Fuzz(func(t *testing.T, data []byte) {
		tracker := New(Options{Authority: auth.New(func() *config.Config { return &settings })})
		tracker.updatePeers([]uint64{2})
		tracker.Handle(visibility.Process{Member: 2, ID: 1}, data)
		if r, ok := decode(data); ok {
			if again, ok := decode(r.append(nil)); !ok || !reflect.DeepEqual(again, r) {
				t.Errorf("%+v becomes %+v", r, again)
			}
		}
	})
}
