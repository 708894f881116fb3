package hub_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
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
