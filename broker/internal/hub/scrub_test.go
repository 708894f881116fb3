package hub_test

import (
	"slices"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/scrub"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// scrub lets every node make a pass and a comparison, and calls a function each second meanwhile.
func (f *failover) scrub(seconds int, meanwhile func()) []*scrub.Totals {
	var all []*scrub.Totals
	var running crash.Group
	stop := make(chan struct{})
	for _, n := range f.nodes {
		totals := new(scrub.Totals)
		s := n.hub.Storage().NewScrubber(totals)
		all = append(all, totals)
		running.Go(func() { s.Run(0, stop) })
	}
	for range seconds {
		meanwhile()
		time.Sleep(time.Second)
	}
	close(stop)
	running.Wait()
	return all
}

// storeInQueue has a node confirm messages, each in an entry of its own.
func (n *failoverNode) storeInQueue(bodies ...string) {
	n.queue("q", object.QueueSpec{Durable: true})
	p := n.publisher(message.AMQP091)
	for _, body := range bodies {
		p.send("", "q", durable(body))
		p.settle()
	}
}

// TestScrubRepairsFromPeers: each node replaces its damaged files before anybody needs them, and their digests agree under load.
func TestScrubRepairsFromPeers(t *testing.T) {
	withSeeds(t, func(f *failover) {
		f.config.Limits.BodyCacheBytes = 1
		f.found()
		f.resize(3, f.publish)
		bodies := []string{"the first one", "the second one", "the third one"}
		f.lead(f.nodes[0])
		f.nodes[0].storeInQueue(bodies...)
		time.Sleep(time.Second)
		for i, n := range f.nodes {
			f.flip(n, bodies[i])
			n.hub.Storage().Checkpoint()
			n.disk.Flip(f.files(n.disk, ".ckpt")[0], 60, 1)
		}
		compared := uint64(0)
		for i, totals := range f.scrub(60, f.work) {
			if totals.Found.Load() == 0 || totals.Damaged.Load() != 0 || totals.Mismatches.Load() != 0 {
				f.Errorf("node %d: found %d, still damaged %d, mismatches %d", i, totals.Found.Load(), totals.Damaged.Load(), totals.Mismatches.Load())
			}
			compared += totals.Compared.Load()
		}
		if compared == 0 {
			f.Error("no digest was compared")
		}
		for i, totals := range f.scrub(2, f.publish) {
			if totals.Found.Load() != 0 || totals.Passes.Load() != 1 {
				f.Errorf("node %d: %d further passes found %d damaged files", i, totals.Passes.Load(), totals.Found.Load())
			}
		}
		f.lead(f.nodes[0])
		if got := f.nodes[0].bodies("q"); !slices.Equal(got, bodies) {
			f.Errorf("got %q", got)
		}
		f.finish()
	})
}

// TestScrubOfSingleNode: damage to the only copy of a message stays reported until the message is purged, and no longer keeps the
// node from starting.
func TestScrubOfSingleNode(t *testing.T) {
	withSeeds(t, func(f *failover) {
		f.config.Limits.BodyCacheBytes = 1
		f.found()
		f.clients.Wait()
		n := f.nodes[0]
		n.storeInQueue("the first one", "the second one")
		f.flip(n, "the first one")
		if totals := f.scrub(10, func() {})[0]; totals.Damaged.Load() != 1 {
			f.Errorf("%d files are damaged", totals.Damaged.Load())
		}
		n = f.replace(n, f.powerOff(n))
		f.wills = 1 // a start of a single node publishes it
		n.enter()
		if got := n.bodies("q"); !slices.Equal(got, []string{"the second one"}) {
			f.Errorf("got %q", got)
		}
		_, err := n.queue("q", object.QueueSpec{Durable: true}).Purge()
		check(f.T, err)
		if totals := f.scrub(10, func() {})[0]; totals.Damaged.Load() != 0 {
			f.Errorf("%d files are damaged after the purge", totals.Damaged.Load())
		}
		f.finish()
	})
}
