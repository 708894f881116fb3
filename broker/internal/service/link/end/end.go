// Package end is the contract between the engine of links and the systems that they read and write. Each protocol implements End in a
// package beside this one, and package link calls it.
//
// An end only speaks its protocol. The engine connects again after a failure, waits between attempts, keeps the order, sends again
// what was not confirmed, counts hops and renames topics. Deliveries reach it through an Inbox, and the target's answers through Outcomes.
package end

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/dial"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// An End is one side of a link. Making one does no I/O. It has at most one open Source and one open Target, which different
// goroutines use. The context of an Open bounds only that call. No error has a secret of the link.
type End interface {
	// OpenSource connects, and begins to put messages into an inbox. A later failure goes to Inbox.Fail.
	OpenSource(context.Context, *Inbox) (Source, error)
	// OpenTarget connects. The answers to its messages go to the outcomes, and a later failure goes to Outcomes.Fail.
	OpenTarget(context.Context, *Outcomes) (Target, error)
	// Close releases what is left after the source and the target are closed.
	Close()
}

// A Source delivers messages in their order, and keeps each until it is settled. Its methods belong to one goroutine.
type Source interface {
	// Settle ends the oldest unsettled deliveries, whose tags are in the order of their arrival. It does not retain the slice, which is
	// empty only for a Keeper.
	Settle(ctx context.Context, tags []uint64, s Settlement) error
	// Stop ends new deliveries, so that the link can settle all that it has before Close. The inbox gets none after Stop has returned.
	Stop(ctx context.Context) error
	// Close gives the unsettled deliveries back. It first sends the settlements so far, but waits for no peer longer than CloseTimeout.
	// It returns when the source's goroutines have ended.
	Close()
}

// A Volatile is a Source whose peer may not deliver again what was unsettled when the connection failed. The engine then still sends
// what it has received, at the price of duplicates.
type Volatile interface {
	Source
	// IsVolatile only marks the type.
	IsVolatile()
}

// A Keeper is a Source that records the fates of its messages, and can keep one which the link cannot pass on.
type Keeper interface {
	Source
	// Skip is Settle for messages that the link has not selected. Those before them may be settled afterwards.
	Skip(tags []uint64)
	// CanSetAside reports whether SetAside may be called.
	CanSetAside() bool
	// SetAside is Settle for the oldest delivery, whose message stays beside the source's queue with a reason.
	SetAside(tag uint64, reason string)
}

// A Settlement is the end of a delivery at its source.
type Settlement uint8

const (
	// Accept removes the message.
	Accept Settlement = iota
	// Reject removes the message as one that could not be handled: the source dead-letters it, if it can.
	Reject
)

// A Target takes messages in their order. Its methods belong to one goroutine.
type Target interface {
	// Send sends messages of any encoding. The first message of a Target has the number 1 in its Outcomes, and each further one the
	// next number, also if it is refused without being sent. Send may wait for the peer until ctx, the same in each call, ends.
	// It neither changes nor retains the messages, except for their Properties and Payload, which never change. After an error only
	// Close follows.
	Send(ctx context.Context, messages []*message.Message) error
	// Close waits for no peer longer than CloseTimeout, and returns when the target's goroutines have ended.
	Close()
}

// CloseTimeout bounds the wait for a peer's answer to a close.
const CloseTimeout = time.Second

// A Queue is an End whose messages wait in a queue. Its methods are safe for concurrent use.
type Queue interface {
	// Declare makes the queue and its bindings, so that messages wait there while the link's other end is away.
	Declare(context.Context) error
	// Count returns the queue's counts.
	Count(context.Context) (Counts, error)
}

// Counts are the ready messages and the consumers of a queue. The link's own Source is one of the consumers.
type Counts struct{ Ready, Consumers int }

// A Remover is an End that keeps something at its peer for the link, such as a queue or a session.
type Remover interface {
	// Remove deletes that. It is called when the link is deleted, after the End is closed, and Close follows once more. Without
	// discard, a queue or a session that has messages stays and gets no further ones, and the error is ErrNotEmpty.
	Remove(ctx context.Context, discard bool) error
}

// ErrNotEmpty is the error of a Remover that has spared messages.
var ErrNotEmpty = errors.New("messages have arrived that the link has not moved")

// A Reviser is an End that keeps something at its peer which a change of the link can make wrong, such as a binding.
type Reviser interface {
	// Revise removes what the link's next spec does not want. It is called like Remove.
	Revise(ctx context.Context, next *object.LinkSpec, discard bool) error
}

// Options are what every end is made of.
type Options struct {
	Link object.Key
	Spec *object.LinkSpec
	End  *object.LinkEnd // the source or the target in Spec
	// Identity has 20 letters and digits. It is the same on all nodes and after restarts, and differs between all ends of all links.
	Identity string
	// Filters are the topics that the link reads at this end, with their prefixes. An end that has some is opened as a source.
	Filters []Filter
	// Writes means that the end is opened as a target. With Filters too, it must not read the messages that it writes.
	Writes bool
	// Dialer connects to the end's URLs; nil for this broker.
	Dialer *dial.Dialer
	// MaxMessageBytes bounds the payload of a delivery. A larger message is Unreadable, and the source does not keep its bytes.
	MaxMessageBytes int64
	// Budget counts the messages that an end holds outside of its inbox; nil counts nothing.
	Budget *budget.Budget
	Logger *slog.Logger
}

// A Filter is a subscription at a source.
type Filter struct {
	Filter string
	QoS    uint8
}

// Name returns a name of the link for the peer's lists.
func (o *Options) Name() string { return string(o.Link.Kind) + " " + o.Link.Name }
