package mqtt

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/internal/testkit/churn"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

func TestInflightChurn(t *testing.T) {
	for name, c := range map[string]struct {
		stride  int // between the items of two deliveries
		options churn.Options
	}{
		"dense":          {1, churn.Options{}},
		"few places":     {maxTable, churn.Options{Peak: 2000, Replacements: 50_000}},
		"one identifier": {maxPacketIDs, churn.Options{Peak: 200, Replacements: 10_000}},
	} {
		t.Run(name, func(t *testing.T) {
			c.options.FixedBytes, c.options.BytesPerKey = 16*maxTable+64, 32
			churn.Run(t, c.options, func(t *testing.T) churn.Structure {
				f, ids := new(inflight), []uint16{0} // by key
				return churn.Structure{
					Value: f,
					Add: func(key int) {
						item := uint64(1 + key*c.stride)
						id := f.add(item, uint64(key), awaitsPubrec)
						if ids = append(ids, id); id == 0 {
							t.Fatalf("delivery %d has no identifier", key)
						}
						if f.received(id); f.find(id).state != awaitsPubcomp {
							t.Fatalf("delivery %d does not wait for PUBCOMP", key)
						}
					},
					Remove: func(key int) {
						if tag := f.take(ids[key]); tag != uint64(key) || f.waits(ids[key]) {
							t.Fatalf("identifier %d had tag %d, want %d, once", ids[key], tag, key)
						}
					},
					Has: func(key int) bool { return f.find(ids[key]).tag == uint64(key) },
					Keys: func() (keys []int) {
						for _, w := range f.table {
							if w.tag != 0 {
								keys = append(keys, int(w.tag))
							}
						}
						for _, w := range f.apart {
							keys = append(keys, int(w.tag))
						}
						return keys
					},
				}
			})
		})
	}
}

func TestPendingAcksChurn(t *testing.T) {
	churn.Run(t, churn.Options{FIFO: true, Sorted: true, FixedBytes: 24 << 10, BytesPerKey: 32}, func(t *testing.T) churn.Structure {
		a, added, moved := new(pendingAcks), 0, 0
		return churn.Structure{
			Value: a,
			Add: func(key int) {
				head, waiting := a.head, len(a.acks)-a.head
				a.expect([]ack{{id: uint16(key), kind: packet.TypePuback}})
				if added++; a.head < head {
					moved += waiting
				}
			},
			Remove: func(key int) {
				var got, want [8]byte
				if !bytes.Equal(a.append(got[:0], uint64(key), false, nil), appendAck(want[:0], packet.TypePuback, uint16(key), 0)) {
					t.Fatalf("publish %d is acknowledged by %x", key, got)
				}
			},
			Keys: func() (keys []int) {
				for token := a.token + 1; token <= a.token+uint64(len(a.acks)-a.head); token++ {
					if a.of(token).id == uint16(token) {
						keys = append(keys, int(token))
					}
				}
				return keys
			},
			Check: func() error {
				if moved > 2*added {
					return fmt.Errorf("%d acknowledgements were moved %d times", added, moved)
				}
				return nil
			},
		}
	})
}

// Subscriptions with identifiers come and go, and no topic keeps the options that it had before.
func TestSelectionChurn(t *testing.T) {
	o := churn.Options{Returns: true, FixedBytes: 100 * maxKnown, BytesPerKey: 256, Peak: 200, Replacements: 3000}
	churn.Run(t, o, func(*testing.T) churn.Structure {
		out := &outgoing{conn: new(connection)}
		return churn.Structure{
			Value: out,
			Add: func(key int) {
				sub := hub.Subscription{Filter: strconv.Itoa(key)}
				sub.SubscriptionID = uint32(key)
				out.follow([]hub.Subscription{sub}, nil)
			},
			Remove: func(key int) { out.leave([]string{strconv.Itoa(key)}) },
			Has: func(key int) bool {
				return out.selection != nil && out.selection.find(selectionKey{topic: strconv.Itoa(key)}).ids.Number(packet.SubscriptionID, 0) == uint32(key)
			},
			Keys: func() (keys []int) {
				for i := 0; out.selection != nil && i < len(out.selection.subscriptions); i++ {
					keys = append(keys, int(out.selection.subscriptions[i].SubscriptionID))
				}
				return keys
			},
		}
	})
}

// The first topics get the aliases from 1 to the limit, and keep them.
func TestAliasesAgainstSlice(t *testing.T) {
	random := seed.Rand(t)
	for limit := range 101 {
		a := aliases{limit: limit}
		var model []string // by alias, from 1
		for range 500 {
			name := strconv.Itoa(random.IntN(2*limit + 1))
			was := slices.Contains(model, name)
			if !was && len(model) < limit {
				model = append(model, name)
			}
			if alias, known := a.of(name); int(alias) != 1+slices.Index(model, name) || known != was {
				t.Fatalf("limit %d: topic %s has alias %d, known: %t; the topics are %v", limit, name, alias, known, model)
			}
		}
	}
}

func BenchmarkInflightAgainstMap(b *testing.B) {
	const window = 100
	id := func(key int) uint16 { return uint16((key-1)%maxPacketIDs) + 1 }
	churn.Benchmark(b, "inflight", window, churn.Rising, func() churn.Structure {
		var f inflight
		return churn.Structure{
			Add:    func(key int) { f.add(uint64(key), uint64(key), awaitsPuback) },
			Remove: func(key int) { f.take(id(key)) },
			Has:    func(key int) bool { return f.find(id(key)).tag != 0 },
		}
	})
	churn.Benchmark(b, "map", window, churn.Rising, func() churn.Structure {
		return churn.Map(id, func(key int) flight { return flight{tag: uint64(key)} })
	})
}
