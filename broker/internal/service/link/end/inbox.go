package end

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// maxInboxBytes is how many bytes of unsettled messages make an inbox full.
const maxInboxBytes = 8 << 20

// A Delivery is a message from a source. The message is Owned, and its properties are valid in its encoding.
type Delivery struct {
	Message *message.Message
	Tag     uint64 // the source's own name for it
	// Redelivered means that the source has delivered the message before.
	Redelivered bool
	// LockedUntil is when the peer takes the message back, in milliseconds since 1970; zero if it does not say.
	LockedUntil int64
	// Unreadable is why the source could not take the message, whose content is then missing; nil for all others.
	Unreadable error
}

// Unreadable returns the delivery of a message that is too large or invalid. A source that ended its connection instead would give back
// the messages around it with each attempt, until their delivery limit drops them.
func Unreadable(tag uint64, why error) Delivery {
	return Delivery{Message: new(message.Message), Tag: tag, Unreadable: why}
}

// TooLarge returns the reason for a message that is Unreadable because of Options.MaxMessageBytes.
func TooLarge(maxBytes int64) error {
	return fmt.Errorf("it has more than the %d bytes of limits.messageBytes", maxBytes)
}

// Size returns the memory for which the delivery counts.
func (d Delivery) Size() int64 { return int64(d.Message.Size() + message.Overhead) }

func sizeOf(deliveries []Delivery) (bytes int64) {
	for _, d := range deliveries {
		bytes += d.Size()
	}
	return bytes
}

// An Inbox carries the deliveries of one Source to the engine, and counts them until they are settled. Its methods are safe for
// concurrent use, and only AwaitRoom and Reserve block.
type Inbox struct {
	limit   int
	account *budget.Account
	wake    Signal
	room    Signal
	// reserved is the memory of the large message that is arriving; see Reserve.
	reserved atomic.Int64

	mu        sync.Mutex // guards the rest
	waiting   []Delivery
	unsettled int
	bytes     int64
	full      bool
	spills    bool // see Spill
	onSpill   func()
	err       error
	warning   error
	oldest    *message.Message // see Watch
	watched   time.Time
	locks     locks
}

// NewInbox returns an inbox for a number of unsettled deliveries, whose memory counts in an account. It raises a signal when Take has news.
func NewInbox(limit int, account *budget.Account, wake Signal) *Inbox {
	return &Inbox{limit: limit, account: account, wake: wake, room: NewSignal()}
}

// Limit returns how many unsettled deliveries the source asks its peer for.
func (in *Inbox) Limit() int { return in.limit }

// Account returns the account in which Put counts deliveries.
func (in *Inbox) Account() *budget.Account { return in.account }

// Put adds deliveries. If it returns false, it has taken them all the same, and the source puts no more until there is room. A peer that
// keeps to Limit fills an inbox only with large messages, or while the broker's memory is short.
func (in *Inbox) Put(deliveries ...Delivery) (hasRoom bool) {
	bytes := sizeOf(deliveries)
	reserved := in.reserved.Swap(0)
	in.account.Add(min(0, bytes-reserved))
	more := max(0, bytes-reserved)
	fits := in.account.Fits(more)
	in.account.Add(more)
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.err == nil && slices.ContainsFunc(deliveries, in.repeatsOldestLocked) {
		in.err = ErrLockEnded
	}
	in.watchLocksLocked(deliveries)
	in.waiting = append(in.waiting, deliveries...)
	in.unsettled, in.bytes = in.unsettled+len(deliveries), in.bytes+bytes
	in.full = in.full || !fits && in.unsettled > 0 || in.overLimitLocked()
	in.wake.Raise()
	return !in.full
}

// SmallMessage is the size up to which a source reads a message without Reserve.
const SmallMessage = 64 << 10

// Reserve waits for the memory of the message that is arriving, and counts it until the next Put. A source calls it after each read,
// when it has put all earlier messages, with zero if no message is arriving. It returns false if done is closed first.
func (in *Inbox) Reserve(bytes int64, done <-chan struct{}) bool {
	if bytes <= SmallMessage {
		in.account.Add(-in.reserved.Swap(0))
		return true
	}
	if bytes <= in.reserved.Load() {
		return true
	}
	in.account.Add(-in.reserved.Swap(0)) // sources that hold parts must not wait for each other
	ok := in.account.AwaitKept(bytes, done, nil)
	if ok {
		in.reserved.Store(bytes)
	}
	return ok
}

// IsShort reports whether the inbox's share of the memory is used up.
func (in *Inbox) IsShort() bool { return !in.account.Fits(0) }

// ErrLockEnded ends a source whose locks are about to end, or that delivers a message again while the link still has it. Each such round
// would count as a failed delivery.
var ErrLockEnded = errors.New("messages have gone back to the source, because their locks end while they wait for the target")

// repeatTimeout is how long the oldest delivery must have waited before an equal message counts as its repetition.
const repeatTimeout = 500 * time.Millisecond

// Watch names the oldest unsettled message, until the next Release. Its lock is the first to end.
func (in *Inbox) Watch(oldest *message.Message) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.oldest != oldest {
		in.oldest, in.watched = oldest, time.Now()
	}
}

func (in *Inbox) repeatsOldestLocked(d Delivery) bool {
	return d.Redelivered && in.oldest != nil && d.Message.Key == in.oldest.Key && bytes.Equal(d.Message.Payload, in.oldest.Payload) &&
		time.Since(in.watched) >= repeatTimeout
}

// Err returns the error of Fail, or ErrLockEnded. A source asks after Put and then ends its connection, since the engine may be waiting for
// the target.
func (in *Inbox) Err() error {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.err
}

func (in *Inbox) overLimitLocked() bool { return in.unsettled > in.limit || in.bytes >= maxInboxBytes }

// HasRoom reports whether the source may call Put.
func (in *Inbox) HasRoom() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return !in.full
}

// AwaitRoom waits until the source may call Put. It returns false if done is closed first. One goroutine at a time calls it.
func (in *Inbox) AwaitRoom(done <-chan struct{}) bool {
	for !in.HasRoom() {
		select {
		case <-in.room:
		case <-done:
			return false
		}
	}
	return true
}

// Fail reports that the source has ended. The first error counts.
func (in *Inbox) Fail(err error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.err == nil {
		in.err = err
	}
	in.wake.Raise()
}

// Warn reports a failure after which the source goes on, for the link's status.
func (in *Inbox) Warn(err error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.warning = err
	in.wake.Raise()
}

// TakeWarning returns the last error of Warn, once.
func (in *Inbox) TakeWarning() error {
	in.mu.Lock()
	defer in.mu.Unlock()
	warning := in.warning
	in.warning = nil
	return warning
}

// Take returns the deliveries since its last call, and the error of Fail. The inbox continues with the memory of spare.
func (in *Inbox) Take(spare []Delivery) ([]Delivery, error) {
	clear(spare)
	in.mu.Lock()
	defer in.mu.Unlock()
	taken := in.waiting
	in.waiting = spare[:0]
	return taken, in.err
}

// Release ends the count of deliveries that are settled, with the sum of their sizes.
func (in *Inbox) Release(deliveries int, bytes int64) {
	in.account.Add(-bytes)
	in.mu.Lock()
	defer in.mu.Unlock()
	in.unsettled, in.bytes, in.oldest = in.unsettled-deliveries, in.bytes-bytes, nil
	in.locks.release(deliveries)
	if in.full && !in.spills && !in.overLimitLocked() && (in.unsettled == 0 || in.account.Fits(in.bytes)) {
		in.full = false
		in.room.Raise()
	}
}

// Spill ends the count of the bytes of all deliveries that were taken, because they have left memory. The inbox has no room until the first
// Release after EndSpill.
func (in *Inbox) Spill() {
	in.mu.Lock()
	spilled := in.bytes - sizeOf(in.waiting)
	in.bytes, in.oldest, in.full, in.spills = in.bytes-spilled, nil, true, true
	onSpill := in.onSpill
	in.mu.Unlock()
	in.account.Add(-spilled)
	if onSpill != nil {
		onSpill()
	}
}

// EndSpill follows the settlement of the last delivery that has left memory.
func (in *Inbox) EndSpill() {
	in.mu.Lock()
	in.spills = false
	onSpill := in.onSpill
	in.mu.Unlock()
	if onSpill != nil {
		onSpill()
	}
}

// Spills reports whether the engine moves deliveries out of memory. A source then puts those that it has read ahead, and reads no further.
func (in *Inbox) Spills() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.spills
}

// OnSpill sets the function that Spill and EndSpill call. It may call the inbox.
func (in *Inbox) OnSpill(f func()) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.onSpill = f
}

// Unspilled returns the bytes of the deliveries that have come during a spill, and wait for Take.
func (in *Inbox) Unspilled() int64 {
	in.mu.Lock()
	defer in.mu.Unlock()
	if !in.spills {
		return 0
	}
	return sizeOf(in.waiting)
}

// A Signal wakes one goroutine, which receives from it. Signals that are raised meanwhile count as one.
type Signal chan struct{}

// NewSignal returns a signal that is not raised.
func NewSignal() Signal { return make(Signal, 1) }

// Raise raises the signal without blocking.
func (s Signal) Raise() {
	syncs.Offer(s, struct{}{})
}
