package liveness

import (
	"context"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
)

// A process catches up with all shards twice for a new lease. It asks for one only after a catch-up that took little time: barriers
// wait for it from then on. It uses the lease only after a catch-up that began when the lease was listed: earlier barriers have
// not waited for it. The second catch-up also waits for the clean sessions and exclusive queues of the other nodes, and after an
// absence until the process knows what was seized and has reviewed the rights of its clients.

const (
	// promptCatchUp is the longest catch-up after which a process asks for a lease, and for how long it then does.
	promptCatchUp = time.Second
	// catchUpInterval is the pause after a catch-up that has failed.
	catchUpInterval = 100 * time.Millisecond
)

// catchUps is the state of the catch-ups. The goroutine of Run owns it.
type catchUps struct {
	running bool
	ended   chan catchUp  // has room for the one that is running
	next    time.Duration // none begins before

	promptUntil time.Duration // until when the process may ask for a new lease
	lease       uint64        // the newest that the shards allow it to use
}

// A catchUp is one call of Shards.CatchUpAll.
type catchUp struct {
	lease uint64 // that was listed when it began; zero for none
	began time.Duration
	err   error
}

// heldLease returns the number of the process's lease; zero if none is listed, or it has ended.
func (l *loop) heldLease() uint64 {
	if listed, _ := l.leases.Of(l.self); listed.State == visibility.Held {
		return listed.Number
	}
	return 0
}

// needsCatchUp reports whether the shards keep the process from asking for a lease, or from using it.
func (l *loop) needsCatchUp() bool {
	if held := l.heldLease(); held != 0 {
		return l.catchUps.lease != held
	}
	return l.now() >= l.catchUps.promptUntil
}

// beginCatchUp begins a catch-up if one is due.
func (l *loop) beginCatchUp() {
	cs := &l.catchUps
	if cs.running || l.now() < cs.next || !l.needsCatchUp() {
		return
	}
	cs.running = true
	c, ended := catchUp{lease: l.heldLease(), began: l.now()}, cs.ended
	listed, _ := l.leases.Of(l.self)
	revision := l.own.applied
	l.o.Running.Go(func() { // ends with the catch-up, which has a timeout and ends with the store
		ctx := context.Background()
		c.err = l.o.Shards.CatchUpAll(ctx)
		if c.err == nil && c.lease != 0 {
			c.err = l.o.Shards.AwaitResumption(ctx, listed)
		}
		if c.err == nil && c.lease != 0 {
			c.err = l.o.Shards.AwaitEphemerals(ctx, listed)
		}
		if c.err == nil && c.lease != 0 && l.o.Metadata.AwaitRevision(l.o.Closing, revision) {
			l.o.AwaitPolicies()
			if listed.Continues != 0 {
				l.o.AwaitReview()
			}
		}
		ended <- c
	})
}

func (l *loop) endCatchUp(c catchUp) {
	cs, now := &l.catchUps, l.now()
	if cs.running = false; c.err != nil {
		cs.next = now + catchUpInterval
		return
	}
	cs.lease = max(cs.lease, c.lease)
	if prompt := l.o.Peers.Stretch(promptCatchUp); now-c.began <= prompt {
		cs.promptUntil = now + prompt
	}
}

// positions returns what the process has applied, and what it must apply to keep its lease. Source zero is the catalogue, of which it
// needs a revision. The shards follow, of which it needs what barriers wait for.
func (l *loop) positions(revision uint64) (applied, newest visibility.Positions) {
	applied, newest = visibility.Positions{{Number: l.own.installed}}, visibility.Positions{{Number: revision}}
	for _, p := range l.o.Shards.Owed() {
		applied = append(applied, visibility.Position{Source: p.Source + 1, Number: l.o.Shards.AppliedIndex(int(p.Source))})
		newest = append(newest, visibility.Position{Source: p.Source + 1, Number: p.Number})
	}
	return applied, newest
}
