package retain

import (
	"fmt"
	"slices"
	"strconv"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/churn"
)

// scattered returns a topic for a key. Neighbouring keys get topics that are far apart.
func scattered(key int) string { return strconv.Itoa(key*7919%10007) + "/" + strconv.Itoa(key) }

func TestOrderedChurn(t *testing.T) {
	for name, topicOf := range map[string]func(int) string{
		"in order":  func(key int) string { return "t/" + strconv.Itoa(10_000_000+key) },
		"scattered": scattered,
	} {
		t.Run(name, func(t *testing.T) {
			o := churn.Options{Returns: true, FixedBytes: 2048, BytesPerKey: 256, Peak: 10_000, Replacements: 250_000}
			churn.Run(t, o, func(t *testing.T) churn.Structure {
				m := new(ordered)
				return churn.Structure{
					Value: m,
					Add: func(key int) {
						if m.set(topicOf(key), record(strconv.Itoa(key))) != nil {
							t.Fatalf("topic %d was there", key)
						}
					},
					Remove: func(key int) {
						if got := m.remove(topicOf(key)); string(got) != strconv.Itoa(key) {
							t.Fatalf("topic %d had record %q", key, got)
						}
					},
					Has: func(key int) bool { return m.get(topicOf(key)) != nil },
					Keys: func() (keys []int) {
						last := ""
						for p := (position{}); m.at(p) != nil; p = m.after(p) {
							key, err := strconv.Atoi(string(m.at(p).record))
							if err != nil || compare(last, m.at(p).topic) >= 0 {
								t.Fatalf("%q follows %q: %v", m.at(p).topic, last, err)
							}
							keys, last = append(keys, key), m.at(p).topic
						}
						return keys
					},
					Check: func() error {
						n := 0
						for _, l := range m.leaves {
							if n += len(l.items); len(l.items) == 0 || len(l.items) > maxLeaf {
								return fmt.Errorf("a leaf has %d items", len(l.items))
							}
						}
						if n != m.size || len(m.leaves) > 2+n/(minLeaf/2) {
							return fmt.Errorf("%d leaves have %d items, counted as %d", len(m.leaves), n, m.size)
						}
						return nil
					},
				}
			})
		})
	}
}

// Messages are cleared, or get another time and their first one again. Each expires once, in its turn.
func TestExpiryChurn(t *testing.T) {
	o := churn.Options{Returns: true, Sorted: true, FixedBytes: 8192, BytesPerKey: 256, Peak: 2000, Replacements: 30_000}
	churn.Run(t, o, func(t *testing.T) churn.Structure {
		s := New()
		set := func(key int, expiry int64) {
			m := retained(strconv.Itoa(key))
			m.Expiry = expiry
			s.Set(m.Key, m, Position{})
		}
		return churn.Structure{
			Value: &s.expiring,
			Add: func(key int) {
				if set(key, int64(key)); key%3 == 0 {
					set(key, int64(key)+5)
					set(key, int64(key))
				}
			},
			Remove: func(key int) { s.Clear(strconv.Itoa(key)) },
			Keys: func() (keys []int) {
				x := s.expiring // a copy, since next takes the entries out
				x.entries = slices.Clone(x.entries)
				for name, ok := x.next(1<<40, &s.topics); ok; name, ok = x.next(1<<40, &s.topics) {
					keys = append(keys, int(s.Get(name).Expiry))
				}
				return keys
			},
		}
	})
}
