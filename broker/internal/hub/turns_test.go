package hub_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/metadata"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// startChange applies a change in the background, and returns when it is made or waits. The channel gets its result.
func (b *bench) startChange(c object.Change) chan object.Result {
	result := make(chan object.Result, 1)
	go func() { // ends with the change
		results, err := b.hub.Apply(b.Context(), "", []object.Change{c}, hub.ApplyOptions{})
		if err != nil {
			results = []object.Result{{Message: err.Error()}}
		}
		result <- results[0]
	}()
	synctest.Wait()
	return result
}

func TestDeletionsThatWaitForShardsDelayNoOtherChange(t *testing.T) {
	host := wish(object.KindVirtualHost, "", "tenant", `{}`)
	queue := wish(object.KindQueue, "tenant", "q", `{"durable":true}`)
	for _, c := range []object.Change{host, queue} {
		for _, c.Delete = range []object.Deletion{object.DeleteAlways, object.DeleteIfEmpty} {
			t.Run(fmt.Sprint(c.Kind, "-", c.Delete), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					b := open(t, vfs.NewMemory(), small())
					b.outcomes(object.Created, host, queue)
					idle := make(chan struct{})
					b.hub.HoldShards(idle)
					deletion := b.startChange(c)
					other := b.startChange(wish(object.KindQueue, "/", "other", `{"durable":true}`))
					if len(deletion) > 0 || len(other) == 0 {
						t.Errorf("while the shards are busy, %d deletions and %d other changes are made, want 0 and 1", len(deletion), len(other))
					}
					close(idle)
					if deleted, created := <-deletion, <-other; deleted.Outcome != object.Deleted || created.Outcome != object.Created {
						t.Errorf("the results are %+v and %+v", deleted, created)
					}
				})
			})
		}
	}
}

// The deletion of a large virtual host removes its queues in portions, without asking their shards first.
func TestLargeDeletionDelaysNoOtherChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := open(t, vfs.NewMemory(), small())
		host := wish(object.KindVirtualHost, "", "tenant", `{}`)
		b.outcomes(object.Created, append(wishes(1100, object.KindQueue, "tenant", "q#", `{"durable":true}`), host)...)
		idle := make(chan struct{})
		b.hub.HoldShards(idle)
		deletion := b.startChange(undo(host))
		if other := b.startChange(wish(object.KindQueue, "/", "other", `{"durable":true}`)); len(other) == 0 {
			t.Error("another change waits for the shards")
		}
		close(idle)
		if r := <-deletion; r.Outcome != object.Deleted {
			t.Errorf("the result is %+v", r)
		}
	})
}

// After a crash, the new virtual host would get the data that the shards have not dropped.
func TestNewVirtualHostIsNotStoredBeforeTheOldOneIsDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := open(t, vfs.NewMemory(), small())
		host := wish(object.KindVirtualHost, "", "tenant", `{}`)
		b.outcomes(object.Created, host)
		idle := make(chan struct{})
		b.hub.HoldShards(idle)
		deletion := b.startChange(undo(host))
		creation := b.startChange(host)
		if _, exists := b.hub.Catalog().Get(host.Key); exists {
			t.Error("the catalogue has a virtual host")
		}
		close(idle)
		if deleted, created := <-deletion, <-creation; deleted.Outcome != object.Deleted || created.Outcome != object.Created {
			t.Errorf("the results are %+v and %+v", deleted, created)
		}
	})
}

func TestVirtualHostsTakeTurnsWithTheirChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := open(t, vfs.NewMemory(), small())
		policies := wishes(50, object.KindPolicy, "tenant", "p#", `{"pattern":"^q#$","definition":{"max-length":1}}`)
		b.outcomes(object.Created, append(slices.Clone(policies), wish(object.KindVirtualHost, "", "tenant", `{}`))...)
		before := b.hub.Catalog().Revision()
		var deletions sync.WaitGroup
		var other chan object.Result
		b.hub.HoldChanges(func() {
			for _, p := range policies { // each needs an entry of its own
				result := b.startChange(undo(p))
				deletions.Go(func() { <-result })
			}
			other = b.startChange(wish(object.KindQueue, "/", "other", `{"durable":true}`))
		})
		if r := <-other; r.Outcome != object.Created || r.Revision != before+2 {
			t.Errorf("the result is %+v, want the revision %d: after one deletion", r, before+2)
		}
		deletions.Wait()
	})
}

// slowPattern needs milliseconds for a long name, and matches those that end with a digit.
var slowPattern = strings.Repeat(`(?:[a-z]?){1000}`, 3) + `[0-9]$`

func slowPolicy(name string) object.Change {
	return wish(object.KindPolicy, "tenant", name, `{"pattern":"`+slowPattern+`","definition":{"consumer-timeout":60000}}`)
}

func TestPolicyForManyQueuesDelaysNoOtherChange(t *testing.T) {
	const queues = 60
	b := open(t, vfs.NewMemory(), small())
	names := strings.Repeat("q", 250) + "#"
	b.outcomes(object.Created, append(wishes(queues, object.KindQueue, "tenant", names, `{"durable":true}`), wish(object.KindVirtualHost, "", "tenant", `{}`))...)
	v, err := b.hub.VirtualHost("tenant")
	check(t, err)
	configured := func() (n int) {
		for _, q := range v.Queues.All() {
			q.Count() // it follows the settings that were sent before
			if _, has := q.Unwrap().ConsumerTimeout(); has {
				n++
			}
		}
		return n
	}

	revision := b.hub.Catalog().Revision()
	applied := make(chan error)
	go func() { // ends with the change
		_, err := b.hub.Apply(t.Context(), "", []object.Change{slowPolicy("p")}, hub.ApplyOptions{})
		applied <- err
	}()
	_, err = b.hub.Catalog().Changes(t.Context(), revision)
	check(t, err)
	b.outcomes(object.Created, wish(object.KindQueue, "/", "other", `{"durable":true}`))
	if configured() == queues {
		t.Error("another change has waited for all queues")
	}
	check(t, <-applied)
	if n := configured(); n != queues {
		t.Errorf("%d of %d queues follow the policy when its request returns", n, queues)
	}
}

func TestPatternsOfAVirtualHostAreBounded(t *testing.T) {
	b := open(t, vfs.NewMemory(), small())
	b.outcomes(object.Created, wish(object.KindVirtualHost, "", "tenant", `{}`), slowPolicy("a"))
	results, err := b.hub.Apply(t.Context(), "", []object.Change{slowPolicy("b"), slowPolicy("c")}, hub.ApplyOptions{})
	check(t, err)
	if results[0].Outcome != object.Created || !strings.Contains(results[1].Message, "steps for one name") {
		t.Fatalf("the policies are %s and %s: %s", results[0].Outcome, results[1].Outcome, results[1].Message)
	}
	b.outcomes(object.Deleted, undo(slowPolicy("a")))
	b.outcomes(object.Created, slowPolicy("c"))
	b.outcomes(object.Created, wishes(2000, object.KindPolicy, "tenant", "p#", `{"pattern":"^queue-#$","definition":{"max-length":1}}`)...)
}

// A caller whose request has an unknown outcome learns it by a request without changes.
func TestEmptyRequestFollowsAllEarlierOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := open(t, vfs.NewMemory(), small())
		policies := wishes(5, object.KindPolicy, "/", "p#", `{"pattern":"^q#$","definition":{"max-length":1}}`)
		b.outcomes(object.Created, policies...)
		var all sync.WaitGroup
		b.hub.HoldChanges(func() {
			for _, p := range policies {
				b.startChange(undo(p))
			}
			all.Go(func() {
				_, err := b.hub.Node().Submit(t.Context(), metadata.Request{})
				if left, _ := b.hub.Catalog().List("", object.KindPolicy); len(left) > 0 || err != nil {
					t.Errorf("%d earlier deletions are not made; %v", len(left), err)
				}
			})
			synctest.Wait()
		})
		all.Wait()
	})
}

func TestBufferThatAppearsAfterTheCheckIsKept(t *testing.T) {
	b := open(t, vfs.NewMemory(), small())
	link := wish(object.KindLink, "/", "l", `{"user":"guest","source":{"exchange":"amq.topic","routingKey":"#"},"target":{"queue":"q"}}`)
	b.outcomes(object.Created, link)
	stored, _ := b.hub.Catalog().Get(link.Key)
	buffer := catalog.BuffersOf(&stored)[0]
	checks := 0
	results, err := b.hub.Apply(t.Context(), "", []object.Change{undo(link)}, hub.ApplyOptions{IfEmpty: func(object.Change) []object.Key {
		if checks++; checks > 1 {
			return []object.Key{buffer}
		}
		created := []object.Change{wish(object.KindQueue, "/", buffer.Name, `{"durable":true}`)} // as the link does when it starts
		_, err := b.hub.Apply(t.Context(), object.LinkOwner, created, hub.ApplyOptions{})
		check(t, err)
		p := b.publisher(message.AMQP091)
		p.send("", buffer.Name, durable("kept"))
		p.settle()
		return nil
	}})
	check(t, err)
	if results[0].Reason != object.ReasonNotEmpty {
		t.Errorf("the link is %s, although a message waits in its buffer", results[0].Outcome)
	}
}

var timeoutPolicy = wish(object.KindPolicy, "/", "p", `{"pattern":"^q$","definition":{"consumer-timeout":60000}}`)

// followsPolicy reports whether the queue "q" has the setting of timeoutPolicy on this node, which must lead it.
func (b *bench) followsPolicy() bool {
	synctest.Wait()
	_, has := b.host.Queues.Lookup("q").Unwrap().ConsumerTimeout()
	return has
}

func TestRequestWaitsForTheRoundOfAnotherMember(t *testing.T) {
	withSeeds(t, func(f *failover) {
		f.found()
		f.resizeInOrder(3, func() {})
		f.awaitLeases()
		caller, slow := f.nodes[0], f.nodes[1]
		caller.queue("q", object.QueueSpec{Durable: true})
		f.gatherAt(slow)
		f.awaitLeases()
		round := make(chan struct{})
		hub.HoldPolicyRounds(slow.host, round)
		policy := caller.startChange(timeoutPolicy)
		caller.queue("other", object.QueueSpec{Durable: true})
		time.Sleep(3 * time.Second) // of the bubble's clock
		if len(policy) > 0 || slow.followsPolicy() || !slow.serves() {
			f.Errorf("during the round, %d requests are answered; the queue follows: %v; its node serves: %v", len(policy), slow.followsPolicy(), slow.serves())
		}
		close(round)
		if r := <-policy; r.Outcome != object.Created {
			f.Errorf("the policy is %s: %s", r.Outcome, r.Message)
		}
		f.finish()
	})
}

func TestLostQuestionAboutRoundsIsRepeated(t *testing.T) {
	withSeeds(t, func(f *failover) {
		f.found()
		f.resizeInOrder(3, func() {})
		f.awaitLeases()
		f.loseOf(replication.Policies, 100)
		policy := f.nodes[0].startChange(timeoutPolicy)
		time.Sleep(time.Second) // of the bubble's clock
		f.loseOf(replication.Policies, 0)
		if r := <-policy; r.Outcome != object.Created {
			f.Errorf("the policy is %s: %s", r.Outcome, r.Message)
		}
		f.finish()
	})
}

func TestMemberFinishesItsRoundBeforeItServesAgain(t *testing.T) {
	withSeeds(t, func(f *failover) {
		f.found()
		f.resizeInOrder(3, func() {})
		f.awaitLeases()
		caller, absent := f.nodes[0], f.nodes[1]
		round := make(chan struct{})
		hub.HoldPolicyRounds(absent.host, round)
		f.isolate(absent.number)
		time.Sleep(tenureTime) // of the bubble's clock
		caller.outcomes(object.Created, timeoutPolicy)
		f.heal()
		time.Sleep(10 * time.Second)
		if absent.serves() {
			f.Error("the member serves with its former policies")
		}
		close(round)
		f.awaitLeases()
		f.finish()
	})
}

// A new leader reconfigures all its queues at once, so it must not match their patterns.
func TestShardTakesThePoliciesThatWereMatchedLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := open(t, vfs.NewMemory(), small())
		q := b.queue("q", object.QueueSpec{Durable: true})
		hub.ChangePolicyUnseen(b.host, timeoutPolicy.Object)
		q.Unwrap().Reconfigure()
		if b.followsPolicy() {
			t.Error("the shard has matched the policies")
		}
		b.outcomes(object.Created, timeoutPolicy)
		if !b.followsPolicy() {
			t.Error("the queue does not follow the policy")
		}
	})
}
