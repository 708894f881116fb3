package session

import (
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

func TestMembersAgainstMap(t *testing.T) {
	random, clients := seed.Rand(t), make([]*Client, 50)
	for i := range clients {
		clients[i] = &Client{Session: client.Session{Session: new(state.Session)}}
	}
	var ms members
	model := make(map[*Client]router.Options)
	for step := range 5000 {
		if c := clients[random.IntN(len(clients))]; random.IntN(10) < step/500 {
			if delete(model, c); ms.remove(c) != len(model) {
				t.Fatalf("step %d: the count is wrong", step)
			}
		} else {
			model[c] = router.Options{QoS: uint8(random.IntN(3))}
			ms.put(member{c, model[c]})
		}
		if len(ms.sorted) > 2*len(model) {
			t.Fatalf("step %d: %d sessions are kept for %d members", step, len(ms.sorted), len(model))
		}
		if random.IntN(8) > 0 {
			continue
		}
		wrong := func(m member) bool { o, ok := model[m.session]; return !ok || o != m.options }
		if list := ms.list(); len(list) != len(model) || slices.ContainsFunc(list, wrong) {
			t.Fatalf("step %d: the list has %d members of %d, or wrong ones", step, len(list), len(model))
		}
	}
}
