package topic

import (
	"errors"
	"fmt"
	"strconv"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/churn"
)

// spread is a hash that is the same in every run, and as even as the broker's hash.
func spread(key int) uint32 {
	h := uint64(key) * 0x9e3779b97f4a7c15
	h = (h ^ h>>32) * 0xff51afd7ed558ccd
	return uint32((h ^ h>>29) * 0xc4ceb9fe1a85ec53 >> 32)
}

// check returns an error if a table breaks its invariants, or a search can visit more than maxSteps groups.
func (t *children[V]) check(depth, maxSteps int) error {
	n := 0
	if t.fans != nil {
		for _, f := range t.fans {
			if f == nil {
				continue
			}
			if err := f.check(depth+1, maxSteps); err != nil {
				return err
			}
			n += int(f.n)
		}
	}
	marked := 0
	for i := range 2 * len(t.groups) { // twice, since a search goes on at the beginning
		g, held := &t.groups[i%len(t.groups)], 0
		for _, c := range g.nodes {
			if c != nil {
				held++
			}
		}
		if i < len(t.groups) {
			n += held
		}
		if marked++; g.tags[passed] == 0 {
			marked = 0
		}
		switch {
		case marked > 0 && held < perGroup:
			return errors.New("a marked group is not full")
		case marked >= min(len(t.groups), maxSteps):
			return fmt.Errorf("a search passes %d of %d groups", marked, len(t.groups))
		}
	}
	if n != int(t.n) || t.fans == nil && depth < maxFans && n > maxHere {
		return fmt.Errorf("a table has %d children, and counts %d", n, t.n)
	}
	return nil
}

func TestChildrenChurn(t *testing.T) {
	even := churn.Options{Returns: true, FixedBytes: 256, BytesPerKey: 48 + 8 + 48}
	colliding := even
	colliding.Peak, colliding.Replacements = 200, 20_000
	for name, c := range map[string]struct {
		options  churn.Options
		maxSteps int
		hash     func(key int) uint32
	}{
		"even":           {even, 80, spread},
		"one hash":       {colliding, 1 + 200/perGroup, func(int) uint32 { return 1 << 31 }},
		"the last group": {colliding, 1 + 200/perGroup, func(key int) uint32 { return 0xffffff00 | spread(key) }},
		"four homes":     {colliding, 1 + 200/perGroup, func(key int) uint32 { return spread(key) & 0xc0000001 }},
	} {
		t.Run(name, func(t *testing.T) {
			churn.Run(t, c.options, func(*testing.T) churn.Structure {
				table := new(children[int])
				get := func(key int) *node[int] { return table.get(strconv.Itoa(key), c.hash(key)) }
				return churn.Structure{
					Value:  table,
					Add:    func(key int) { table.put(&node[int]{level: strconv.Itoa(key), hash: c.hash(key), value: key}, 0) },
					Remove: func(key int) { table.remove(get(key), 0) },
					Has:    func(key int) bool { n := get(key); return n != nil && n.value == key },
					Keys: func() (keys []int) {
						table.each(func(n *node[int]) { keys = append(keys, n.value) })
						return keys
					},
					Check: func() error { return table.check(0, c.maxSteps) },
				}
			})
		})
	}
}

// A table whose children all share their first fan is split twice, and joined again.
func TestChildrenInOneFan(t *testing.T) {
	var table children[int]
	nodes := make([]*node[int], maxHere+100)
	for i := range nodes {
		nodes[i] = &node[int]{level: strconv.Itoa(i), hash: spread(i) >> fanBits}
		table.put(nodes[i], 0)
	}
	if table.fans == nil || table.fans[0].fans == nil {
		t.Fatal("the table is not split twice")
	}
	for i, c := range nodes {
		if i%100 == 0 {
			if err := table.check(0, maxHere); err != nil {
				t.Fatalf("after %d removals: %v", i, err)
			}
		}
		if table.get(c.level, c.hash) != c {
			t.Fatalf("child %d is missing", i)
		}
		table.remove(c, 0)
	}
	if table.fans != nil || table.groups != nil {
		t.Error("an empty table keeps memory")
	}
}

func TestSetChurn(t *testing.T) {
	churn.Run(t, churn.Options{Returns: true, FixedBytes: 1024, BytesPerKey: 64}, func(t *testing.T) churn.Structure {
		s := new(set[int])
		return churn.Structure{
			Value: s,
			Add: func(key int) {
				if !s.add(key) || s.add(key) {
					t.Fatalf("%d is not added once", key)
				}
			},
			Remove: func(key int) {
				if !s.remove(key) || s.remove(key) {
					t.Fatalf("%d is not removed once", key)
				}
			},
			Has:  func(key int) bool { i := s.find(key); return i >= 0 && s.list[i] == key },
			Keys: func() []int { return append([]int(nil), s.list...) },
			Check: func() error {
				if s.index == nil && len(s.list) > fewMembers {
					return errors.New("a search reads a long list")
				}
				return nil
			},
		}
	})
}

// Patterns of each kind come and go, and the tree keeps no node that leads to none of them.
func TestTreeChurn(t *testing.T) {
	kinds := []struct {
		form         Form
		before, rest string // of the pattern, around the key
		name         string // that matches it, before the key
	}{
		{MQTT, "devices/", "", "devices/"},
		{MQTT, "devices/+/", "", "devices/a/"},
		{MQTT, "devices/a/", "/#", "devices/a/"},
		{AMQP, "devices.", "", "devices."},
		{AMQP, "#.", "", "a.b."},
	}
	o := churn.Options{Returns: true, FixedBytes: 1024, BytesPerKey: 256, Peak: 5000, Replacements: 100_000}
	churn.Run(t, o, func(t *testing.T) churn.Structure {
		tree := new(Tree[int])
		change := func(do func(string, Form, int) bool) func(int) {
			return func(key int) {
				if k := kinds[key%len(kinds)]; !do(k.before+strconv.Itoa(key)+k.rest, k.form, key) {
					t.Fatalf("pattern %d changes nothing", key)
				}
			}
		}
		return churn.Structure{
			Value: tree, Add: change(tree.Add), Remove: change(tree.Remove),
			Has: func(key int) bool {
				k := kinds[key%len(kinds)]
				got := match(tree, k.name+strconv.Itoa(key), k.form)
				if len(got) > 1 || len(got) == 1 && got[0] != key {
					t.Fatalf("the name of pattern %d matches %v", key, got)
				}
				return len(got) == 1
			},
			Keys: func() (keys []int) {
				tree.Each(func(key int) { keys = append(keys, key) })
				return keys
			},
			Check: func() error { return tree.exact.check(0, 80) },
		}
	})
}

func BenchmarkChildrenAgainstMap(b *testing.B) {
	for _, size := range []int{4, 100_000} {
		nodes := make([]*node[int], 2*size)
		for i := range nodes {
			level := fmt.Sprintf("plant/007/line/42/sensor/%07d", i)
			nodes[i] = &node[int]{level: level, hash: hashOf(level)}
		}
		churn.Benchmark(b, fmt.Sprint("children/", size), size, churn.Cycling, func() churn.Structure {
			var table children[int]
			return churn.Structure{
				Add:    func(key int) { nodes[key].hash = hashOf(nodes[key].level); table.put(nodes[key], 0) },
				Remove: func(key int) { table.remove(nodes[key], 0) },
				Has:    func(key int) bool { return table.get(nodes[key].level, hashOf(nodes[key].level)) != nil },
			}
		})
		churn.Benchmark(b, fmt.Sprint("map/", size), size, churn.Cycling, func() churn.Structure {
			return churn.Map(func(key int) string { return nodes[key].level }, func(key int) *node[int] { return nodes[key] })
		})
	}
}
