package producer

import (
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/slot"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/model/retain"
)

// Another node can end a producer between its creation and its registration, if this node loses the claim.
func TestEndedProducerIsNotListed(t *testing.T) {
	set := state.NewSet(true, func(name string) *state.Host { return state.NewHost(name, retain.New(), nil) })
	set.SetSlots(slot.Initial(1))
	replica := set.AddReplica(nil).Detached()
	id := replica.Clients.NewID()
	replica.Apply(0, 1, &record.Producer{VirtualHost: "/", Name: "p", ID: id})
	saved := replica.Clients.Producer(id)
	replica.Apply(0, 2, &record.EndProducer{VirtualHost: "/", ID: id})

	r := NewRegistry(nil, nil)
	if p := r.producerOf(saved); p.use() || r.lookup("p") != nil {
		t.Error("an ended producer is in use")
	}
}
