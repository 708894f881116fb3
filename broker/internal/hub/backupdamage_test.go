package hub_test

import (
	"strings"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/scrub"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// scrubSuspects runs a scrubber for a while that ends before its first pass.
func (n *failoverNode) scrubSuspects() *scrub.Totals {
	var running crash.Group
	totals, stop := new(scrub.Totals), make(chan struct{})
	running.Go(func() { n.hub.Storage().NewScrubber(totals).Run(scrub.Delay, stop) })
	time.Sleep(20 * time.Second)
	close(stop)
	running.Wait()
	return totals
}

// TestBackupNotesDamage: the archive names the damaged file, and the member repairs it without waiting for a pass.
func TestBackupNotesDamage(t *testing.T) {
	for suffix, spoil := range map[string]func(*failover, *failoverNode){
		".seg":  func(f *failover, n *failoverNode) { f.flip(n, "the first one") },
		".ckpt": func(f *failover, n *failoverNode) { n.disk.Flip(f.files(n.disk, ".ckpt")[0], 60, 1) },
	} {
		withMembers(t, 3, func(f *failover) {
			n := f.nodes[0]
			f.lead(n)
			n.storeInQueue("the first one", "the second one")
			n.hub.Storage().Checkpoint()
			spoil(f, n)
			if _, m, _ := n.backUp(); !strings.Contains(m.Damage, suffix) {
				f.Errorf("the backup of a damaged %s notes %q", suffix, m.Damage)
			}
			if totals := n.scrubSuspects(); totals.Found.Load() != 1 || totals.Damaged.Load() != 0 {
				f.Errorf("%s: found %d, still damaged %d", suffix, totals.Found.Load(), totals.Damaged.Load())
			}
			if _, m, _ := n.backUp(); m.Damage != "" {
				f.Errorf("the backup after the repair notes %q", m.Damage)
			}
		})
	}
}

func TestUnreadableMessageCountsAsDamagedFile(t *testing.T) {
	withSeeds(t, func(f *failover) {
		f.config.Limits.BodyCacheBytes = 1
		f.found()
		f.clients.Wait()
		n := f.nodes[0]
		n.storeInQueue("the first one", "the second one")
		f.flip(n, "the first one")
		n.bodies("q")
		if damaged := n.scrubSuspects().Damaged.Load(); damaged != 1 {
			f.Errorf("%d files are damaged", damaged)
		}
		f.finish()
	})
}
