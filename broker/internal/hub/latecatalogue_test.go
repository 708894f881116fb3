package hub_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// withLateCatalogue runs a function during which the shards of a follower go on, but not its catalogue. It returns that follower when
// its catalogue has caught up.
func (f *failover) withLateCatalogue(meanwhile func()) *failoverNode {
	late := f.nodes[1]
	f.starved.Store(&replica{hubtest.Address(late.number), 0})
	meanwhile()
	time.Sleep(time.Second)
	f.heal()
	f.awaitLeases()
	time.Sleep(time.Second)
	synctest.Wait()
	return late
}

func TestFollowerForgetsAQueueThatItsShardHasDeletedAlready(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		leader := f.nodes[0]
		late := f.withLateCatalogue(func() {
			leader.queue("brief", object.QueueSpec{Durable: true})
			_, err := leader.host.Queues.Delete(f.Context(), leader.access, "brief", 0, false, false)
			check(f.T, err)
		})
		if got, want := late.hub.ReplicaQueues(), leader.hub.ReplicaQueues(); got != want {
			f.Errorf("the follower has %d queues, and the leader %d", got, want)
		}
	})
}

func TestFollowerReleasesABacklogThatCameBeforeItsQueue(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		leader := f.nodes[0]
		late := f.withLateCatalogue(func() {
			leader.queue("early", object.QueueSpec{Durable: true})
			p := leader.publisher(message.AMQP091)
			p.fill("early", 100, durable("x"))
		})
		_, err := leader.host.Queues.Delete(f.Context(), leader.access, "early", 0, false, false)
		check(f.T, err)
		time.Sleep(time.Second)
		if n := late.bytesOfKind(budget.Backlog); n != 0 {
			f.Errorf("%d bytes are still counted for the deleted queue", n)
		}
	})
}
