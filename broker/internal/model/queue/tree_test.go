package queue

import (
	"fmt"
	"math/bits"
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/churn"
)

// checkTraits returns an error if a search would miss a consumer.
func (q *Queue) checkTraits() error {
	for c := range q.Consumers.all() {
		if want := c.currentTraits(); want&^c.traits != 0 || (want^c.traits)&(taking|selecting) != 0 {
			return fmt.Errorf("consumer %v has traits %b instead of %b", c.Owner, c.traits, want)
		}
	}
	return nil
}

func depth(c *Consumer) int {
	if c == nil {
		return 0
	}
	return 1 + max(depth(c.left), depth(c.right))
}

func TestConsumerTreeChurn(t *testing.T) {
	churn.Run(t, churn.Options{FixedBytes: 1024, BytesPerKey: 400, Peak: 2000, Replacements: 100_000}, func(*testing.T) churn.Structure {
		r, byKey := new(consumerTree), make(map[int]*Consumer)
		return churn.Structure{
			Value: r,
			Add: func(key int) {
				byKey[key] = &Consumer{Owner: key, priority: key % 3}
				r.add(byKey[key])
				if other := byKey[key-key%5]; other != nil {
					r.mark(other, other.traits^awake)
				}
			},
			Remove: func(key int) {
				r.remove(byKey[key])
				delete(byKey, key)
			},
			Keys: func() (keys []int) {
				for c := range r.all() {
					keys = append(keys, c.Owner.(int))
				}
				return keys
			},
			Check: func() error {
				all := slices.Collect(r.all())
				for i := 1; i < len(all); i++ {
					if !all[i-1].before(all[i]) {
						return fmt.Errorf("consumer %d is out of order", i)
					}
				}
				if d := depth(r.root); len(all) != r.len || d > 4*bits.Len(uint(r.len)) {
					return fmt.Errorf("%d consumers are counted as %d, at a depth of %d", len(all), r.len, d)
				}
				if !slices.Equal(slices.Collect(r.with(awake)), slices.DeleteFunc(all, func(c *Consumer) bool { return c.traits == 0 })) {
					return fmt.Errorf("the search differs from the list of %d", r.len)
				}
				return nil
			},
		}
	})
}

// Consumers that are full, or have examined everything, are not visited when another one joins or leaves.
func TestIdleConsumersSleep(t *testing.T) {
	const consumers = 1000
	never := func(*Item) (bool, int) { return false, 0 }
	for name, o := range map[string]ConsumerOptions{"full": {Limit: 1}, "without credit": {Credited: true}, "selecting": {Filter: never}} {
		q := New(Options{NoDeadLetter: true})
		for range 1 + o.Limit*consumers {
			q.Enqueue(0, &Item{Durable: true})
		}
		step := func() {
			q.Pump(0)
			q.Effects.Take(func(*Consumer, []Delivery) {})
			if c := q.Consumers.firstWith(awake); c != nil {
				t.Fatalf("%s: one of %d consumers stays awake", name, q.Consumers.len)
			}
		}
		for range consumers {
			q.AddConsumer(o)
			step()
		}
		for _, c := range slices.Collect(q.Consumers.all()) {
			c.Remove(Requeue)
			step()
		}
	}
}
