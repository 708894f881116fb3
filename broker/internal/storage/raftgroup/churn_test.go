package raftgroup

import (
	"errors"
	"fmt"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/internal/testkit/churn"
)

func TestPlacesChurn(t *testing.T) {
	for name, stride := range map[string]int{"dense": 1, "sparse": 100} {
		t.Run(name, func(t *testing.T) {
			// One entry can keep a chunk, and the list has a pointer for each chunk between the oldest and the newest.
			o := churn.Options{Returns: true, Sorted: true, FixedBytes: 32 << 10, BytesPerKey: 9 * chunkLen, Peak: 5000 / stride * 10, Replacements: 1_000_000 / stride}
			churn.Run(t, o, func(t *testing.T) churn.Structure {
				ps := new(places)
				return churn.Structure{
					Value: ps,
					Add:   func(key int) { ps.set(uint64(key*stride), place(key)) },
					Remove: func(key int) {
						ps.set(uint64(key*stride), gone)
						ps.set(uint64(key*stride), gone) // changes nothing
					},
					Has: func(key int) bool { return ps.get(uint64(key*stride)) == place(key) },
					Keys: func() (keys []int) {
						const end = 1 << 40
						for i := ps.next(0, end); i < end; i = ps.next(i+1, end) {
							if p := ps.get(i); p != gone {
								keys = append(keys, int(p))
							}
						}
						return keys
					},
					Check: func() error {
						if n := len(ps.chunks); n > 0 && (ps.chunks[0] == nil || ps.chunks[n-1] == nil) {
							return errors.New("the list of chunks has an empty end")
						}
						for _, c := range ps.chunks {
							if c != nil && c.used <= 0 {
								return errors.New("an empty chunk is kept")
							}
						}
						return nil
					},
				}
			})
		})
	}
}

// Entries are appended, some in place of another leader's entries, and are applied and compacted.
func TestLogChurn(t *testing.T) {
	termOf := func(index uint64) uint64 { return 2 + index/7*2 }
	o := churn.Options{FIFO: true, Sorted: true, FixedBytes: 32 << 10, BytesPerKey: 512, Peak: 2000, Replacements: 100_000}
	churn.Run(t, o, func(t *testing.T) churn.Structure {
		l := &log{shares: make(shares)}
		l.reset(savedCheckpoint{})
		add := func(index, term uint64) {
			l.append([]*raftpb.Entry{{Index: &index, Term: &term}}, []journal.Position{{Segment: 1, Offset: uint32(index)}})
		}
		return churn.Structure{
			Value: l,
			Add: func(key int) {
				index := uint64(key)
				if key%21 == 0 {
					add(index, termOf(index)-1)
					add(index+1, termOf(index)-1)
				}
				add(index, termOf(index))
				l.truncated = nil // as after a checkpoint
			},
			Remove: func(key int) {
				l.applied = uint64(key)
				l.trimRecent(false)
				l.compact(l.applied + 1)
				l.places.set(l.applied, gone)
			},
			Has: func(key int) bool {
				index := uint64(key)
				entries, err := l.Entries(index, index+1, 1<<20)
				term, _ := l.Term(index) // Entries fails then, too
				return err == nil && entries[0].GetIndex() == index && entries[0].GetTerm() == termOf(index) && term == termOf(index)
			},
			Keys: func() (keys []int) {
				for i := l.first; i <= l.last; i++ {
					keys = append(keys, int(l.places.get(i).position().Offset))
				}
				return keys
			},
			Check: func() error {
				if n := int(l.last + 1 - l.first); len(l.terms) > 2+n/7 || l.recentBytes != n*memoryOf(new(raftpb.Entry)) {
					return fmt.Errorf("%d terms and %d bytes for %d entries", len(l.terms), l.recentBytes, n)
				}
				return nil
			},
		}
	})
}

func BenchmarkPlacesAgainstMap(b *testing.B) {
	const entries = 1_000_000
	churn.Benchmark(b, "places", entries, churn.Rising, func() churn.Structure {
		var ps places
		return churn.Structure{
			Add:    func(key int) { ps.set(uint64(key), 1) },
			Remove: func(key int) { ps.set(uint64(key), gone) },
			Has:    func(key int) bool { return ps.get(uint64(key)) != gone },
		}
	})
	churn.Benchmark(b, "map", entries, churn.Rising, func() churn.Structure {
		return churn.Map(func(key int) uint64 { return uint64(key) }, func(int) place { return 1 })
	})
}
