package servicebus

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
)

// A Transaction has the dialect's part of a transaction. Completed messages are settled together with the messages that it sends. Other
// changes follow the commit, so a crash in between repeats a delivery. After a rollback the messages are still locked. A nil Transaction
// is empty.
type Transaction struct {
	changes  map[*Source][]hub.LockChange
	after    []func() error
	sessions map[heldSession]struct{} // whose states it changes
	bytes    int64
}

type heldSession struct {
	queue  *hub.Queue
	secret uint64
}

// needSession has the commit fail without the lock of a session.
func (t *Transaction) needSession(q *hub.Queue, secret uint64) {
	if t == nil {
		return
	}
	if t.sessions == nil {
		t.sessions = make(map[heldSession]struct{})
	}
	t.sessions[heldSession{q, secret}] = struct{}{}
}

// changeBytes estimates the memory of a change without its annotations.
const changeBytes = 128

// Bytes returns the memory that the transaction holds.
func (t *Transaction) Bytes() int64 { return t.bytes }

// Settle adds changes of locked messages.
func (t *Transaction) Settle(s *Source, changes ...hub.LockChange) {
	if t.changes == nil {
		t.changes = make(map[*Source][]hub.LockChange)
	}
	t.changes[s] = append(t.changes[s], changes...)
	for _, c := range changes {
		t.bytes += changeBytes + int64(len(c.Annotations))
	}
}

// afterCommit returns the job of a change that holds some bytes. In a transaction the change follows the commit.
func (c *call) afterCommit(bytes int, change func() error) Job {
	t := c.transaction
	if t == nil {
		return func() Response { return respond(nil, change()) }
	}
	t.AfterCommit(bytes, change)
	return done
}

// AfterCommit adds a change that follows the commit, and holds some bytes until then.
func (t *Transaction) AfterCommit(bytes int, change func() error) {
	t.after, t.bytes = append(t.after, change), t.bytes+changeBytes+int64(bytes)
}

func isAccepted(c hub.LockChange) bool { return c.Outcome == queue.Accept }

// Prepare returns the settlements for the commit. It renews the locks for the changes that follow it, and fails if one is lost.
func (t *Transaction) Prepare() (settlements []hub.Settlement, err error) {
	if t == nil {
		return nil, nil
	}
	for s := range t.sessions {
		if _, err := s.queue.Work().RenewGroup(s.secret); err != nil {
			return nil, SessionFault(err)
		}
	}
	for s, changes := range t.changes {
		var accepted, others []queue.Token
		for _, c := range changes {
			if isAccepted(c) {
				accepted = append(accepted, c.Token)
			} else {
				others = append(others, c.Token)
			}
		}
		if len(accepted) > 0 {
			settlements = append(settlements, hub.Settlement{Locked: s.Queue, Tokens: accepted})
		}
		if len(others) == 0 {
			continue
		}
		held, err := s.Queue.Work().AdmitAnnotations(changes...) // Finish cannot refuse the commit
		if s.Queue.Work().ReleaseAnnotations(held); err != nil {
			return nil, err
		}
		if until, err := s.Queue.Work().Renew(others); err != nil {
			return nil, err
		} else if slices.Contains(until, 0) {
			return nil, s.ErrLockLost()
		}
	}
	return settlements, nil
}

// Finish makes the changes that follow the commit. It returns the first error.
func (t *Transaction) Finish() (err error) {
	if t == nil {
		return nil
	}
	note := func(failure error) {
		if err == nil {
			err = failure
		}
	}
	for _, change := range t.after {
		note(change())
	}
	for s, changes := range t.changes {
		if changes = slices.DeleteFunc(changes, isAccepted); len(changes) > 0 {
			note(s.settle(changes))
		}
	}
	return err
}
