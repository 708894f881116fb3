package shard

import (
	"math"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/commit"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

func TestNothingAboveTheFeatureLevelIsWritten(t *testing.T) {
	s := &Shard{store: new(Store), Replica: new(state.Replica)}
	s.Pipeline = commit.New(s, nil, nil)
	s.WriteRecord(0, journal.Always, &record.Forget{})
	defer func() {
		if recover() == nil {
			t.Error("a record of a higher level was written")
		}
	}()
	s.checkLevel(&record.Forget{}, []byte{math.MaxUint8}) // a kind above every level
}
