// Package transaction is the coordinator of the two-phase commit over several shards. It sends requests to shards and has no
// durable state of its own.
package transaction

import (
	"cmp"
	"errors"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// A transaction (class tx of AMQP 0-9-1, part 4 of AMQP 1.0) publishes messages and settles deliveries as a whole,
// on any number of queues.
//
// In one shard a transaction is one entry. When it touches several, each of them first writes its part with prepare
// and keeps it aside: messages are not visible yet, and settled ones can still come back. When every part is durable,
// the first shard writes decide; with that entry the transaction is committed. Then each part takes effect with
// resolve. After a crash, parts without resolve ask the first shard: parts that it did not commit are rolled back.
// After a change of leader the transaction may still be running, so the first shard writes abort before parts are rolled back.

// A Transaction has one part for each shard that it touches. The zero value is empty.
type Transaction []*client.Part

// Part returns the part of a shard, for the caller to add to.
func (t *Transaction) Part(s *client.Shard) *client.Part {
	for _, p := range *t {
		if p.Shard == s {
			return p
		}
	}
	p := &client.Part{Shard: s}
	*t = append(*t, p)
	return p
}

// prepareTimeout is for how long a transaction of a cluster may stay undecided. It is longer than any wait for a leader.
const prepareTimeout = 15 * time.Second

// IsInDoubt reports whether a transaction may be committed although Commit has returned an error.
func IsInDoubt(err error) bool {
	return errors.Is(err, shard.ErrUnknownOutcome) || errors.Is(err, errcode.ErrClosed)
}

// Commit commits all parts or none, and returns when the outcome is durable. After an error it is none, unless IsInDoubt.
func (t Transaction) Commit() error {
	switch len(t) {
	case 0:
		return nil
	case 1:
		defer t[0].Shard.Store().AwaitTurn(t.largestPart()).End()
		return <-t[0].Commit()
	}
	coordinator := t[0].Shard
	return t.CommitBy(coordinator, func(id record.TransactionID, _ time.Time) error { return <-coordinator.Decide(id) })
}

// A Decision writes decide into the log of the coordinator. If that has no part, it must refuse after the deadline.
type Decision func(id record.TransactionID, deadline time.Time) error

// CommitBy is Commit in two phases with any shard as the coordinator.
func (t Transaction) CommitBy(coordinator *client.Shard, decide Decision) error {
	turn := coordinator.Store().AwaitTurn(t.largestPart())
	id, deadline := coordinator.Store().NewTransactionID(), time.Now().Add(prepareTimeout)
	err := t.prepare(id, coordinator)
	turn.End()
	if err == nil {
		if err = decide(id, deadline); IsInDoubt(err) {
			return err // only the log of the coordinator can tell; see Recover and RunResolver
		}
	}
	resolved := t.waitFor(func(p *client.Part) <-chan error { return p.Resolve(id, err == nil) })
	switch {
	case err == nil && resolved == nil:
		coordinator.Forget(id)
	case err != nil && (resolved != nil || IsInDoubt(err)): // a part may stay, or come later
		coordinator.GiveUp(id)
	}
	if resolved != nil {
		coordinator.HoldNotices(id)
	}
	return err // if it is committed, the next start or the resolver finishes the remaining parts
}

// prepare has all parts written. If they are forwarded, it fails when that took so long that an abort may be forgotten before the last part came.
func (t Transaction) prepare(id record.TransactionID, coordinator *client.Shard) error {
	began := time.Now()
	err := t.waitFor(func(p *client.Part) <-chan error {
		isSmall := p.Bytes() < budget.Large // from Prepare on, the shard owns the part's messages
		done := p.Prepare(id, coordinator)
		if isSmall {
			return done
		}
		written := make(chan error, 1)
		written <- <-done // each part has its own copy of a message in memory, so large ones are written one after another
		return written
	})
	if err == nil && coordinator.Store().Forwards() && time.Since(began) >= prepareTimeout {
		return errcode.Errorf(errcode.Unavailable, "transaction took more than %v and was rolled back: try again", prepareTimeout)
	}
	return err
}

// largestPart returns the bytes of the messages in the largest part.
func (t Transaction) largestPart() (bytes int64) {
	for _, p := range t {
		bytes = max(bytes, p.Bytes())
	}
	return bytes
}

// waitFor sends a request to the shard of every part and waits for all of them. It returns the first error.
func (t Transaction) waitFor(send func(*client.Part) <-chan error) error {
	waiting := make([]<-chan error, len(t))
	for i, p := range t {
		waiting[i] = send(p)
	}
	var first error
	for _, done := range waiting {
		first = cmp.Or(first, <-done)
	}
	return first
}
