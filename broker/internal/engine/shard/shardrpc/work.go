package shardrpc

import (
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// Work has the arguments of a call about the messages of a work queue. Each operation names the fields that it reads.
type Work struct {
	Locks []LockChange
	View  queue.View
	IDs   []uint64
	Room  int64 // how many bytes the messages of the result may take

	Secret uint64 // of the lock of a group
	Group  string
	Named  bool // there is a Group, which may be empty
	State  []byte

	Locked      bool
	StoredAfter int64 // see queue.Queue.GroupKeys
}

// A LockChange names a lock. Its other fields are for SettleLocks.
type LockChange struct {
	queue.Token
	Outcome     queue.Outcome
	Annotations []byte
}

// A WorkResult is the part of a Result for such a call.
type WorkResult struct {
	Items []queue.Peeked // they own their messages
	Next  uint64         // see queue.Queue.Peek
	Lacks int64          // if the messages do not fit into Work.Room, about how much room they need; the call has then done nothing

	// Until has a deadline for each lock of the call, or for its group; zero if that is lost. A lock that was settled has the present time.
	Until   []int64
	Groups  []string
	State   []byte
	Tally   Tally
	Removed int
}

// IsLost reports whether a lock of the call had ended.
func (r *WorkResult) IsLost(i int) bool { return i >= len(r.Until) || r.Until[i] == 0 }

// A Tally has the exact counts of a queue.
type Tally struct {
	queue.AsideCounts
	Ready, Unacked int
	Pending        int // dead or forwarded messages that no queue has taken yet
	Buried         int // in the sub-queue
	Bytes          int64
}

// The errors of calls about groups. Across nodes only their codes identify them.
var (
	ErrGroupLost   = errcode.Errorf(errcode.Precondition, "the lock of the group has expired, or its queue has another leader: lock the group again")
	ErrGroupLocked = errcode.Errorf(errcode.Locked, "another consumer has the group")
)

// ErrLockLost refuses a transaction that settles a message whose lock has ended.
var ErrLockLost = errcode.Errorf(errcode.Precondition, "the lock of a message has expired, or its queue has another leader: the message is delivered again")

// LockedItems name deliveries of a queue by their tokens.
type LockedItems struct {
	Queue  uint64
	Tokens []queue.Token
}

// IsWork reports whether a call has Work, and its result a WorkResult.
func (o Operation) IsWork() bool { return o >= Peek }

// IsWork reports whether a request is such a call.
func IsWork(r Request) bool {
	c, ok := r.(*Call)
	return ok && c.Operation.IsWork()
}

// isPatient reports whether the leader may take some seconds for the answer.
func (r *Call) isPatient() bool { return r.Operation == LockGroup && !r.Work.Named }

func (w *Work) size() int {
	if w == nil {
		return 0
	}
	n := len(w.Group) + len(w.State) + 8*len(w.IDs)
	for i := range w.Locks {
		n += runBytes + len(w.Locks[i].Annotations)
	}
	return n
}

func (w *Work) code(c *coder) {
	list(c, &w.Locks, func(c *coder, l *LockChange) {
		codeToken(c, &l.Token)
		number(c, &l.Outcome)
		c.Require(l.Outcome <= queue.AcceptFiltered)
		c.Bytes(&l.Annotations)
	})
	numbers(c, &w.View.From, &w.Secret)
	number(c, &w.View.Count)
	number(c, &w.View.States)
	numbers(c, &w.StoredAfter, &w.Room)
	list(c, &w.IDs, number[uint64])
	c.Flags(&w.Named, &w.Locked)
	c.Text(&w.Group)
	record.CodeState(&c.Codec, &w.State)
}

func codeToken(c *coder, t *queue.Token) { numbers(c, &t.ID, &t.Secret) }

func (r *WorkResult) code(c *coder) {
	list(c, &r.Items, func(c *coder, p *queue.Peeked) {
		number(c, &p.State)
		c.Require(p.State <= queue.StatePending)
		c.time(&p.Due)
		codeDelivery(c, &p.Delivery)
		scheduled, deferred := p.Has(queue.Scheduled), p.Has(queue.Deferred)
		if c.Flags(&scheduled, &deferred); c.Reads() {
			p.SetFlag(queue.Scheduled, scheduled)
			p.SetFlag(queue.Deferred, deferred)
			p.Message = c.last.Clone()
		}
	})
	number(c, &r.Next)
	list(c, &r.Until, (*coder).time)
	list(c, &r.Groups, (*coder).Text)
	record.CodeState(&c.Codec, &r.State)
	t := &r.Tally
	numbers(c, &t.Ready, &t.Unacked, &t.Scheduled, &t.Deferred, &t.Retrying, &t.Pending, &t.Buried, &r.Removed)
	numbers(c, &t.Bytes, &r.Lacks)
}
