package replication

import (
	"errors"
	"reflect"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

func FuzzDecodeIdentity(f *testing.F) {
	id := Identity{Cluster: "c", Member: 2, Start: 3, Groups: 4, positions: []DurablePosition{{1, 1 << 63, journal.Position{Segment: 5, Offset: 600}}}}
	data := id.record().Data
	for n := range len(data) + 1 {
		f.Add(data[:n])
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		id, err := decodeIdentity(data)
		if errors.Is(err, raftgroup.ErrDamaged) {
			return
		}
		if again, err := decodeIdentity(id.record().Data); err != nil || !reflect.DeepEqual(again, id) {
			t.Errorf("%+v is read back as %+v: %v", id, again, err)
		}
	})
}
