package router

import (
	"fmt"
	"math"
	"strconv"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/churn"
)

// longestSearch returns how many slots a search may read.
func (l *links[T]) longestSearch() (longest int) {
	if !l.table {
		return len(l.slots)
	}
	run := 0
	for i := range 2 * len(l.slots) { // twice, since a search goes on at the beginning
		if run++; l.slots[i%len(l.slots)] == nil {
			run = 0
		}
		longest = max(longest, run)
	}
	return longest
}

// evenSteps bounds the searches in a table with even hashes. The seed of the hash differs in each run: by Chernoff's bound, a
// longer run of full slots begins at a slot with a chance below e⁻⁴⁰.
func evenSteps(l *links[int]) int {
	if !l.table {
		return fewLinks
	}
	load := float64(l.n) / float64(len(l.slots))
	return int(40 / (load - 1 - math.Log(load)))
}

// churnLinks tests links with bindings that bindingOf makes, the same for the same key.
func churnLinks(t *testing.T, o churn.Options, maxSteps func(*links[int]) int, bindingOf func(key int) *binding[int]) {
	o.Returns, o.FixedBytes, o.BytesPerKey = true, 512, 512
	churn.Run(t, o, func(*testing.T) churn.Structure {
		l := new(links[int])
		find := func(key int) *binding[int] { return l.find(bindingOf(key).identity()) }
		return churn.Structure{
			Value: l,
			Add: func(key int) {
				b := bindingOf(key)
				b.options.SubscriptionID = uint32(key)
				l.add(b)
			},
			Remove: func(key int) { l.remove(find(key)) },
			Has:    func(key int) bool { b := find(key); return b != nil && int(b.options.SubscriptionID) == key },
			Keys: func() (keys []int) {
				for _, b := range l.all() {
					keys = append(keys, int(b.options.SubscriptionID))
				}
				return keys
			},
			Check: func() error {
				if n := l.longestSearch(); n > maxSteps(l) || l.table && n >= len(l.slots) {
					return fmt.Errorf("a search reads %d of %d slots", n, len(l.slots))
				}
				return nil
			},
		}
	})
}

func TestLinksChurn(t *testing.T) {
	const peak = 5000
	t.Run("keys", func(t *testing.T) {
		churnLinks(t, churn.Options{Peak: peak}, evenSteps, func(key int) *binding[int] { return &binding[int]{key: strconv.Itoa(key)} })
	})
	few := churn.Options{Peak: peak, Replacements: 10_000}
	t.Run("one key with many arguments", func(t *testing.T) {
		churnLinks(t, few, evenSteps, func(key int) *binding[int] {
			return &binding[int]{bound: &bound{special: &special{arguments: strconv.Itoa(key)}}}
		})
	})
	t.Run("one key from many exchanges", func(t *testing.T) {
		sources := make(map[int]*exchange[int])
		churnLinks(t, few, evenSteps, func(key int) *binding[int] {
			if sources[key] == nil {
				sources[key] = new(exchange[int])
			}
			return &binding[int]{source: sources[key], key: "#"}
		})
	})
	t.Run("colliding", func(t *testing.T) {
		table := links[int]{slots: make([]*binding[int], 256)}
		var texts []string // whose home is one of the last four slots, in each table up to that size
		tried := 0
		churnLinks(t, churn.Options{Peak: 140, Replacements: 5000}, func(*links[int]) int { return 140 }, func(key int) *binding[int] {
			for ; len(texts) <= key; tried++ {
				if text := strconv.Itoa(tried); table.home(identity[int]{key: text, form: topic.MQTT}) >= len(table.slots)-4 {
					texts = append(texts, text)
				}
			}
			return &binding[int]{key: texts[key]}
		})
	})
}

// Queues with one binding each come and go. This covers the index of each type of exchange, the lists of bindings, the
// numbers of endpoints and the set of those that a message has reached.
func TestTableChurn(t *testing.T) {
	const peak = 2000
	for name, c := range map[string]struct {
		kind    string
		binding func(key int) (string, object.Arguments)
	}{
		"fanout": {object.ExchangeFanout, func(key int) (string, object.Arguments) { return strconv.Itoa(key), nil }},
		"direct": {object.ExchangeDirect, func(int) (string, object.Arguments) { return "a", nil }},
		"topic":  {object.ExchangeTopic, func(int) (string, object.Arguments) { return "*", nil }},
		"headers in several lists": {object.ExchangeHeaders, func(key int) (string, object.Arguments) {
			return "", object.Arguments{"x-match": "any", "a": int64(key % 3), "h": "v"}
		}},
		"headers": {object.ExchangeHeaders, func(int) (string, object.Arguments) { return "", object.Arguments{"h": "v"} }},
	} {
		t.Run(name, func(t *testing.T) {
			o := churn.Options{Returns: true, FixedBytes: 2048, BytesPerKey: 1536, Peak: peak, Replacements: 30_000}
			churn.Run(t, o, func(t *testing.T) churn.Structure {
				table, source := New[int](), "amq."+c.kind
				return churn.Structure{
					Value: table.exchanges[source].index,
					Add: func(key int) {
						text, args := c.binding(key)
						if added, err := table.Bind(source, key, text, args); !added {
							t.Fatalf("queue %d is not bound: %v", key, err)
						}
					},
					Remove: func(key int) { table.RemoveTarget(key) },
					Keys: func() (keys []int) {
						matches, err := table.Route(source, &Message{Key: "a", Form: topic.AMQP, Attributes: oneHeader{}}, nil)
						if err != nil {
							t.Fatal(err)
						}
						for _, m := range matches {
							keys = append(keys, m.Target)
						}
						return keys
					},
					Check: func() error {
						if used := int(table.ids.next) - len(table.ids.free); used != len(table.targets)+len(table.exchanges) || table.ids.next > peak+100 {
							return fmt.Errorf("%d of %d numbers are in use for %d queues", used, table.ids.next, len(table.targets))
						}
						return checkFilings(table.exchanges[source].index)
					},
				}
			})
		})
	}
}

// checkFilings checks that each binding of a headers exchange knows its places, so that its removal searches no list.
func checkFilings(i index[int]) error {
	if x, ok := i.(*headers[int]); ok {
		for v, l := range x.filed {
			for at, f := range l {
				if known := f.bound.special.filedAt[f.place]; int(known) != at {
					return fmt.Errorf("the binding at %d under %v takes itself to be at %d", at, v, known)
				}
			}
		}
	}
	return nil
}

// oneHeader is the attributes of a message whose headers are all "v".
type oneHeader struct{}

func (oneHeader) Header(string) (any, bool) { return "v", true }
func (oneHeader) Property(string) string    { return "" }

func BenchmarkLinksAgainstMap(b *testing.B) {
	for _, size := range []int{1, 5000} {
		all := make([]*binding[int], 2*size)
		for i := range all {
			all[i] = &binding[int]{key: fmt.Sprintf("plant/007/line/42/sensor/%07d", i)}
		}
		churn.Benchmark(b, fmt.Sprint("links/", size), size, churn.Cycling, func() churn.Structure {
			var l links[int]
			return churn.Structure{
				Add:    func(key int) { l.add(all[key]) },
				Remove: func(key int) { l.remove(all[key]) },
				Has:    func(key int) bool { return l.has(all[key]) },
			}
		})
		churn.Benchmark(b, fmt.Sprint("map/", size), size, churn.Cycling, func() churn.Structure {
			return churn.Map(func(key int) identity[int] { return all[key].identity() }, func(key int) *binding[int] { return all[key] })
		})
	}
}
