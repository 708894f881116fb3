package dedup

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
)

func keyOf(producer, packet int) record.DedupKey {
	return record.DedupKey{Producer: uint64(producer), MessageID: record.MessageID{Packet: uint16(packet)}}
}

func TestTableKnowsTheEntriesOfEachProducer(t *testing.T) {
	var table Table
	rng, written := rand.New(rand.NewPCG(1, 1)), make(map[record.DedupKey]bool)
	for step := range 10_000 {
		k := keyOf(rng.IntN(5), rng.IntN(5))
		switch rng.IntN(3) {
		case 0:
			table.Propose(k)
			table.Add(&record.Dedup{DedupKey: k})
			written[k] = true
		case 1:
			table.Propose(k)
			table.Fail(k)
		default:
			table.Complete(&record.Complete{Producer: k.Producer, Messages: []record.MessageID{k.MessageID}})
			delete(written, k)
		}
		got := slices.Collect(table.WrittenBy(k.Producer))
		for packet := range 5 {
			if other := keyOf(int(k.Producer), packet); slices.Contains(got, other.MessageID) != written[other] || table.Len() != len(written) {
				t.Fatalf("step %d: producer %d has %v, and all have %v", step, k.Producer, got, written)
			}
		}
	}
}

// A search through all entries for each producer would take minutes.
func TestResumingReadsOnlyOwnEntries(t *testing.T) {
	const producers = 100_000
	var table Table
	for p := range producers {
		table.Add(&record.Dedup{DedupKey: keyOf(p, 1)})
	}
	began := time.Now()
	for p := range uint64(producers) {
		if n := len(slices.Collect(table.WrittenBy(p))); n != 1 || time.Since(began) > 10*time.Second {
			t.Fatalf("producer %d has %d entries after %v", p, n, time.Since(began))
		}
	}
}
