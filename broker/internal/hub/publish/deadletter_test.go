package publish

import (
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/deadletter"
)

func TestBatchOfDeadLettersIsBoundedInBytes(t *testing.T) {
	letters := make([]deadletter.Letter, 2*deadletter.MaxBatch)
	for i := range letters {
		letters[i].Size = maxBatchBytes / 4
	}
	letters[0].Size = 16 * maxBatchBytes
	for _, moves := range []bool{false, true} {
		for first, want := range []int{1, 4} {
			if batch, _ := firstBatch(letters[first:], moves); len(batch) != want {
				t.Errorf("transaction %t: the batch from letter %d has %d letters, want %d", moves, first, len(batch), want)
			}
		}
	}
}
