package terminus

import (
	"strconv"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/internal/testkit/churn"
)

type session struct{}

func (session) OnOutcome(uint32, frame.State) {}

// Deliveries are settled by their delivery-ids and by their entries.
func TestSetChurn(t *testing.T) {
	o := churn.Options{Returns: true, FixedBytes: 128, BytesPerKey: 256, Peak: 5000, Replacements: 100_000}
	churn.Run(t, o, func(t *testing.T) churn.Structure {
		s := NewDeliveries()
		var p Pending
		return churn.Structure{
			Value: []any{s, &p},
			Add: func(key int) {
				if e := s.Add(strconv.Itoa(key)); key%2 == 0 {
					p.Add(session{}, e, uint32(key))
				}
			},
			Remove: func(key int) {
				if key%2 == 0 {
					p.Settle(session{}, uint32(key), uint32(key))
				} else {
					s.Find(strconv.Itoa(key)).Settle()
				}
			},
			Has: func(key int) bool { return s.Find(strconv.Itoa(key)) != nil },
			Keys: func() (keys []int) {
				s.Each(func(tag string, _ frame.State) {
					key, err := strconv.Atoi(tag)
					if err != nil {
						t.Error(err)
					}
					keys = append(keys, key)
				})
				return keys
			},
		}
	})
}
