package claim

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// askInterval is how often a holder is asked to yield: the question may be lost.
const askInterval = 200 * time.Millisecond

// maxWait is how long Enter waits.
const maxWait = 10 * time.Second

// A Log is the shard that has a claim.
type Log interface {
	// Table returns the claims of this node's replica.
	Table() *Table
	// Away reports whether this node's replica shows that the claims of a member can be seized.
	Away(member uint64) bool
	// Claim has the leader write records under a claim, and returns when Table has applied them.
	Claim(ctx context.Context, c *Claim, records ...record.Record) error
	// Release has the leader write a record when the requests under a claim have their outcomes. It must not block.
	Release(c *Claim, rec *record.Release)
}

// A Keeper has the claims of one process. Its methods are safe for concurrent use.
type Keeper struct {
	member uint64
	send   func(member uint64, data []byte)
	done   <-chan struct{}

	tenure atomic.Uint64 // of the last valid lease; set under mu
	mu     sync.Mutex
	lease  uint64                      // guarded by mu; the last valid one
	tokens uint64                      // guarded by mu
	claims map[record.ClaimName]*Claim // guarded by mu; from the beginning of Acquire until Release
}

// NewKeeper returns the keeper of a member's process. Send passes data to Receive on another member; it must not block, and may lose
// them. All waits end when done is closed.
func NewKeeper(member uint64, send func(member uint64, data []byte), done <-chan struct{}) *Keeper {
	return &Keeper{member: member, send: send, done: done, claims: make(map[record.ClaimName]*Claim)}
}

// SetLease sets the numbers of the process's valid lease and of its tenure; zero while it has no lease. With another tenure, all claims
// are lost. With another lease of the same tenure, the replicas must have its resumption, so that they show which claims are lost.
func (k *Keeper) SetLease(number, tenure uint64) {
	var lost []*Claim
	k.mu.Lock()
	if number != 0 && number != k.lease {
		k.lease = number
		k.tenure.Store(tenure)
		for name, c := range k.claims {
			if c.record.Lease != tenure || c.held.Load() && c.log.Table().Holder(name) != c.record.Holder {
				lost = append(lost, c)
			}
		}
	}
	k.mu.Unlock()
	for _, c := range lost {
		c.AskToYield(true)
	}
}

// Acquire returns a claim when its holder, if it has one, has released or lost it. It fails with errcode.Unavailable when ctx ends.
func (k *Keeper) Acquire(ctx context.Context, log Log, name record.ClaimName, o Options) (*Claim, error) {
	c, err := k.Enter(ctx, log, name, o)
	if err != nil {
		return nil, err
	}
	if err := k.Contend(ctx, c, o.Try); err != nil {
		c.Release() // the record may still be written
		return nil, err
	}
	return c, nil
}

// Enter is the first half of Acquire. The claim excludes other callers in this process, and is in no log. The wait for the process's
// earlier holder lasts maxWait at most.
func (k *Keeper) Enter(ctx context.Context, log Log, name record.ClaimName, o Options) (*Claim, error) {
	var timeout <-chan time.Time
	holder := record.Holder{Member: k.member, Origin: o.Origin, Serves: o.Serves}
	c := &Claim{keeper: k, log: log, yield: o.Yield, record: record.Claim{ClaimName: name, Holder: holder}}
	for other, gone := k.enter(c); other != nil; other, gone = k.enter(c) {
		if o.Try {
			return nil, ErrHeld
		}
		other.AskToYield(false)
		if timeout == nil {
			timeout = time.After(maxWait)
		}
		if err := k.await(ctx, gone, timeout); err != nil {
			return nil, err
		}
		if !syncs.Closed(gone) {
			return nil, ErrUnyielding
		}
	}
	return c, nil
}

// IsLogged reports whether this process has a claim of a name in the log, or contends for one.
func (k *Keeper) IsLogged(name record.ClaimName) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	c := k.claims[name]
	return c != nil && c.logged.Load()
}

// enter makes a claim the process's one of its name. If there is another, it returns that, and a channel that is closed when it is released.
func (k *Keeper) enter(c *Claim) (other *Claim, gone <-chan struct{}) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if other = k.claims[c.record.ClaimName]; other != nil {
		if other.gone == nil {
			other.gone = make(chan struct{})
		}
		return other, other.gone
	}
	k.tokens++
	c.record.Lease, c.record.Token = k.tenure.Load(), k.tokens
	k.claims[c.record.ClaimName] = c
	return nil, nil
}

// leave is the reverse of enter.
func (k *Keeper) leave(c *Claim) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.claims, c.record.ClaimName)
	if c.gone != nil {
		close(c.gone)
	}
}

// Upgrade is Contend for a claim whose holder serves a client already. It asks no other holder to yield, since that is a newer
// connection or a short task. It fails with ErrHeld once the claim itself is asked to.
func (k *Keeper) Upgrade(ctx context.Context, c *Claim) error {
	for {
		if err := k.Contend(ctx, c, true); !errors.Is(err, ErrHeld) || c.Asked() {
			return err
		}
		if err := k.await(ctx, nil, time.After(askInterval)); err != nil {
			return err
		}
	}
}

// Contend is the second half of Acquire. It returns when the log has given a claim to this process. The first attempt also brings the
// replica up to date. Release must follow, also after an error.
func (k *Keeper) Contend(ctx context.Context, c *Claim, try bool) error {
	name := c.record.ClaimName
	c.logged.Store(true)
	err := c.log.Claim(ctx, c, &c.record)
	for err == nil {
		switch holder := k.holderOf(c); {
		case holder == c.record.Holder:
			return c.Err()
		case holder == record.Holder{}:
			err = c.log.Claim(ctx, c, &c.record)
		case holder.Member == k.member: // its release or its fence is on the way
			err = k.await(ctx, c.log.Table().watch(name, holder), nil)
		case c.log.Away(holder.Member) && (c.record.Serves || !try):
			err = c.log.Claim(ctx, c, &record.Seizure{Claim: record.Claim{ClaimName: name, Holder: holder}}, &c.record)
			c.seized.Store(c.log.Table().Holder(name) == c.record.Holder)
		case try:
			return ErrHeld
		default:
			k.send(holder.Member, record.Append(nil, &record.Release{Claim: record.Claim{ClaimName: name, Holder: holder}}))
			err = k.await(ctx, c.log.Table().watch(name, holder), time.After(askInterval))
		}
	}
	return err
}

// holderOf returns the holder of a claim's name. If that is the claim itself, every later SetLease checks whether it still is.
func (k *Keeper) holderOf(c *Claim) record.Holder {
	k.mu.Lock()
	defer k.mu.Unlock()
	holder := c.log.Table().Holder(c.record.ClaimName)
	if holder == c.record.Holder {
		c.held.Store(true)
	}
	return holder
}

func (k *Keeper) await(ctx context.Context, changed <-chan struct{}, again <-chan time.Time) error {
	select {
	case <-changed:
	case <-again:
	case <-k.done:
		return errcode.ErrClosed
	case <-ctx.Done():
		return ErrUnyielding
	}
	return nil
}

// Receive takes the question of another member, which is the record that it wants this process to write.
func (k *Keeper) Receive(data []byte) {
	rec, _ := record.ReadAt(0, data) // nil after an error
	wanted, ok := rec.(*record.Release)
	if !ok {
		return
	}
	k.mu.Lock()
	c := k.claims[wanted.ClaimName]
	k.mu.Unlock()
	if c != nil && c.record.Holder == wanted.Holder {
		c.AskToYield(false)
	}
}
