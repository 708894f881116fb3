package topology

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"
	"unique"

	"k8s.io/apimachinery/pkg/types"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/churn"
)

func numbered(key int) *record {
	return &record{id: idOf(key%2, "namespace", strconv.Itoa(key/2)), version: uint64(key)}
}

func TestRecordSetChurn(t *testing.T) {
	for name, mask := range map[string]uint64{"even": 1<<64 - 1, "eight hashes": 7} {
		t.Run(name, func(t *testing.T) {
			o := churn.Options{Returns: true, FixedBytes: 64, BytesPerKey: 256, Peak: 5000, Replacements: 100_000}
			churn.Run(t, o, func(*testing.T) churn.Structure {
				s := newRecordSet()
				hash := s.hash
				s.hash = func(i id) uint64 { return hash(i) & mask }
				return churn.Structure{
					Value:  &s,
					Add:    func(key int) { s.put(numbered(key)) },
					Remove: func(key int) { s.drop(s.get(numbered(key).id)) },
					Has:    func(key int) bool { r := s.get(numbered(key).id); return r != nil && r.version == uint64(key) },
					Keys: func() (keys []int) {
						for r := range s.all {
							keys = append(keys, int(r.version))
						}
						return keys
					},
				}
			})
		})
	}
}

// Records with the same key form a list, whose first record has the state of the key.
func TestRecordsByKeyChurn(t *testing.T) {
	sums := make([]object.Sum, 7)
	for i := range sums {
		sums[i] = object.Key{Kind: object.KindQueue, Name: strconv.Itoa(i)}.Sum()
	}
	o := churn.Options{Returns: true, FixedBytes: 2048, BytesPerKey: 512, Peak: 100, Replacements: 20_000}
	churn.Run(t, o, func(*testing.T) churn.Structure {
		m, records := newBrokerState(types.NamespacedName{}), make(map[int]*record)
		for _, sum := range sums {
			m.orphans[sum] = orphan{have: sum}
		}
		return churn.Structure{
			Value: m,
			Add: func(key int) {
				r := numbered(key)
				r.key, r.traits, records[key] = sums[key%len(sums)], unique.Make(traits{}), r
				m.join(r)
			},
			Remove: func(key int) {
				m.part(records[key])
				m.forget(records[key])
				delete(records, key)
			},
			Keys: func() (keys []int) {
				for _, r := range m.byKey {
					for ; r != nil; r = r.next {
						keys = append(keys, int(r.version))
					}
				}
				return keys
			},
			Check: func() error {
				n := 0
				for _, sum := range sums {
					r, o := m.byKey[sum], m.orphans[sum]
					if r != nil && r.have != sum || (r == nil) != (o.have == sum) {
						return fmt.Errorf("the state of key %v is lost", sum)
					}
					for ; r != nil && n <= len(records); r = r.next {
						n++
					}
				}
				if n != len(records) {
					return fmt.Errorf("the lists have %d records", n)
				}
				return nil
			},
		}
	})
}

func BenchmarkRecordSetAgainstMap(b *testing.B) {
	const size = 100_000
	all := make([]*record, 2*size)
	for i := range all {
		all[i] = numbered(i)
	}
	churn.Benchmark(b, "set", size, churn.Cycling, func() churn.Structure {
		s := newRecordSet()
		return churn.Structure{
			Add:    func(key int) { s.put(all[key]) },
			Remove: func(key int) { s.drop(all[key]) },
			Has:    func(key int) bool { return s.get(all[key].id) != nil },
		}
	})
	churn.Benchmark(b, "map", size, churn.Cycling, func() churn.Structure {
		return churn.Map(func(key int) id { return all[key].id }, func(key int) *record { return all[key] })
	})
}

func TestLongestWaitingRecordsAreTakenFirst(t *testing.T) {
	x, m := newIndex(DefaultOwner, 0), newBrokerState(types.NamespacedName{})
	var records []*record
	for i := range 3 * maxAtOnce {
		records = append(records, numbered(2*i))
		m.touch(records[i])
		m.touch(records[0])
	}
	for want := range slices.Chunk(records, maxAtOnce) {
		if got := x.take(m, time.Now()); !slices.Equal(got, want) {
			t.Fatalf("a batch of %d begins with %s instead of %s", len(got), got[0].name, want[0].name)
		}
	}
}

func TestAnswerToAWriteRevivesNoDeletedObject(t *testing.T) {
	x, kind := newIndex(DefaultOwner, 0), kindIndex(object.KindQueue)
	q := &v1.Queue{Spec: v1.QueueSpec{BrokerRef: v1.BrokerReference{Name: "broker"}, VHost: "/"}}
	q.Namespace, q.Name, q.ResourceVersion = "shop", "orders", "1"
	if err := x.put(kind, q.DeepCopy(), 0); err != nil {
		t.Fatal(err)
	}
	r := x.records.get(idOf(kind, q.Namespace, q.Name))
	x.drop(kind, q.Namespace, q.Name)
	q.ResourceVersion, q.Finalizers = "2", []string{Finalizer}
	if err := x.wrote(r, q); err != nil {
		t.Fatal(err)
	}
	if x.records.get(r.id) != nil {
		t.Error("the index has the deleted object again")
	}
}

func TestReleaseOfLoginsWaitsOnlyForEarlierLogins(t *testing.T) {
	x, m := newIndex(DefaultOwner, 0), newBrokerState(types.NamespacedName{})
	user, later := &record{id: idOf(userKind, "shop", "a")}, &record{id: idOf(deviceKind, "shop", "b")}
	m.touch(user)
	m.touch(&record{id: idOf(kindIndex(object.KindQueue), "shop", "c")})
	if !x.hasEarlierLogins(m) {
		t.Error("the release does not wait for a changed user")
	}
	m.touch(later)
	m.forget(user)
	if x.hasEarlierLogins(m) {
		t.Error("the release waits for a queue, or for a later change")
	}
}
