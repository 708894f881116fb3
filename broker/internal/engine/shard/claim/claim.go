// Package claim has the named locks of a cluster. A claim gives one node the right to serve an MQTT client id, a producer or a
// link, and to change its state in the shards. It is an entry in the log of one shard, and lasts until its holder releases it, the
// holder's tenure (package visibility) ends, or it is seized. Package shard stores and forwards the records.
//
// The invariants:
//
//   - The log alone determines the holder of a claim (Table). A node holds it once its own replica shows that; the replica then has all that
//     earlier holders have written to the shard.
//   - The requests of a holder name its tenure, and no shard takes one behind the end of that tenure. What it sends past the logs
//     leaves only on the streams of that tenure.
//   - A claim is seized only while the log of its shard shows the holder's member as away. No request of the member takes effect then.
//   - A process that returns finds its lost claims in its replicas, before it sends anything (Keeper.SetLease). It then voids their
//     requests and messages.
//   - A release is written when all requests of the holder have their outcomes. So none takes effect after the next holder has begun.
//   - A process has at most one Claim of a name at a time, even if it has lost it.
//
// The claim of a clean session may stay out of the log: it then excludes only the other callers in its process, and package ephemeral
// excludes the other nodes.
//
// So requests need no epoch of their own, and a new leader knows every holder without asking. A node ends the connections
// whose claims it has lost, because another node may have continued their sessions.
package claim

import (
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// ErrLost is the error of a claim that was seized or whose tenure has ended, and of the requests under it. Another node may have continued the work.
var ErrLost = errcode.Errorf(errcode.Unavailable, "this node has lost contact with the other members, which may serve the client now: connect again")

// ErrHeld is the error of an attempt with Options.Try.
var ErrHeld = errcode.Errorf(errcode.Locked, "another client is using the name")

// ErrUnyielding is the error of a wait for a holder that has timed out.
var ErrUnyielding = errcode.Errorf(errcode.Unavailable, "the earlier connection of the client has not ended in time: check the members of the cluster")

// Options of Keeper.Acquire.
type Options struct {
	// Yield asks the holder to release the claim: another caller wants it, or it is lost. It must not block. It may be called several
	// times, before Acquire has returned, and after Release. Nil is for holders that release it soon anyway.
	Yield func(lost bool)
	// Try makes Acquire fail with ErrHeld instead of asking a holder to yield. Without Serves it does not seize a claim either.
	Try bool
	// Serves and Origin describe the holder to other nodes; see record.Holder.
	Serves bool
	Origin uint64
}

// A Claim is one acquisition by this process. Its methods are safe for concurrent use. A nil claim is that of a single node: it is never lost.
type Claim struct {
	keeper *Keeper
	log    Log
	record record.Claim
	yield  func(lost bool)

	used     atomic.Uint64 // see Use
	logged   atomic.Bool   // the log may have it
	asked    atomic.Bool   // to yield
	parcels  atomic.Bool   // see UseParcels
	released atomic.Bool
	lost     atomic.Bool
	seized   atomic.Bool
	held     atomic.Bool   // set under keeper.mu; the log has given it to this process
	gone     chan struct{} // guarded by keeper.mu; closed by Release; nil while no caller waits for that
}

// Tenure returns the number of the tenure under which the claim is held.
func (c *Claim) Tenure() uint64 { return c.record.Lease }

// IsLost reports whether the process has learnt that another node may have the claim. The receiver may be nil.
func (c *Claim) IsLost() bool {
	return c != nil && (c.lost.Load() || c.keeper.tenure.Load() != c.record.Lease)
}

// IsVoid reports whether the requests under the claim must not take effect any more: it IsLost, or it was seized while its release waited
// for them. The receiver may be nil.
func (c *Claim) IsVoid() bool {
	return c.IsLost() || c != nil && c.released.Load() && c.held.Load() && c.log.Table().Holder(c.record.ClaimName) != c.record.Holder
}

// IsOver reports whether the claim is lost or released.
func (c *Claim) IsOver() bool { return c.IsLost() || c.released.Load() }

// Err returns ErrLost if the claim IsLost.
func (c *Claim) Err() error {
	if c.IsLost() {
		return ErrLost
	}
	return nil
}

// HasSeized reports whether the claim was taken from a holder that was away, and could not report the end of its client.
func (c *Claim) HasSeized() bool { return c.seized.Load() }

// Use records that the holder sends requests to a shard.
func (c *Claim) Use(shard int) {
	if !c.Uses(shard) {
		c.used.Or(1 << (shard % 64))
	}
}

// Uses reports whether Use may have been called for a shard.
func (c *Claim) Uses(shard int) bool { return c.used.Load()&(1<<(shard%64)) != 0 }

// UseParcels records that the holder sends messages or completions to the ephemeral objects of other nodes. The receiver may be nil.
func (c *Claim) UseParcels() {
	if c != nil && !c.UsesParcels() {
		c.parcels.Store(true)
	}
}

// UsesParcels reports whether UseParcels was called.
func (c *Claim) UsesParcels() bool { return c.parcels.Load() }

// Release gives the claim up; the holder sends no request under it afterwards. It does not block, and is idempotent.
func (c *Claim) Release() {
	if c == nil || c.released.Swap(true) {
		return
	}
	if c.logged.Load() {
		c.log.Release(c, &record.Release{Claim: c.record})
	}
	c.keeper.leave(c)
}

// Asked reports whether the holder was asked to yield.
func (c *Claim) Asked() bool { return c.asked.Load() }

// AskToYield calls Options.Yield. With lost, the claim IsLost from now on.
func (c *Claim) AskToYield(lost bool) {
	if lost {
		c.lost.Store(true)
	}
	if c.asked.Store(true); c.yield != nil {
		c.yield(lost)
	}
}
