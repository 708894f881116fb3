package shard

import (
	"strconv"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// Only the present leader knows of a lock for deletion, and it ends the lock after LockTimeout. But the catalogue may delete the queue
// later, and must not take a message with it that was confirmed meanwhile. So a conditional deletion in a cluster also takes a claim in
// the queue's shard, and checks its condition again. Every leader keeps a queue locked while the log has such a claim.

// The beginnings of the names of these claims, which end with the queue's id. No client id has a zero.
const (
	lockClaim = "lock\x00" // the queue takes no consumers
	sealClaim = "seal\x00" // it takes no messages either
)

// ClaimName returns the name of the claim that keeps the queue locked, and with seal also without new messages. It is safe for concurrent use.
func (q Removal) ClaimName(seal bool) record.ClaimName {
	prefix := lockClaim
	if seal {
		prefix = sealClaim
	}
	return record.ClaimName{VirtualHost: q.host.Name(), Name: prefix + strconv.FormatUint(q.log.ID, 10)}
}

// LockTimeout is after how long a lock for deletion ends by itself in a cluster: the node that has taken it may be lost.
const LockTimeout = 5 * time.Second

// followDeletionClaim locks or unlocks the queue of a claim that was acquired or freed, if it is the claim of a deletion.
func (s *Shard) followDeletionClaim(name string) {
	digits, is := strings.CutPrefix(name, lockClaim)
	if !is {
		digits, is = strings.CutPrefix(name, sealClaim)
	}
	if !is || !s.serving {
		return
	}
	id, _ := strconv.ParseUint(digits, 10, 64) // no queue has zero
	if q := s.Queue(id); q != nil {
		q.Removal().relock()
	}
}

// relock ends the queue's lock, and makes a new one if it is claimed. Its owner calls it.
func (q Removal) relock() {
	q.Unlock()
	q.lockIfClaimed()
	q.Touch() // it may be unused
}

// lockIfClaimed locks a queue whose deletion is claimed, if this node leads it. Its owner calls it.
func (q Removal) lockIfClaimed() {
	s := q.shard
	if s == nil || !q.active() {
		return
	}
	holds := func(seal bool) bool { return s.Holder(q.ClaimName(seal)) != record.Holder{} }
	sealed := holds(true)
	if !sealed && !holds(false) {
		return
	}
	q.Unlock()
	mine := make(chan struct{})
	q.deleting, q.sealed = mine, sealed
	crash.AfterFunc(LockTimeout, func() { // a deposed leader may get a snapshot in place of the release
		s.Later(func(*Shard, int64) {
			if q.deleting == mine {
				q.relock()
			}
		})
	})
}
