package terminus

import "github.com/turnstone-mq/turnstone/broker/amqp10/frame"

// Lifetime is how long a terminus is there without a link. 3 §3.5.5, 3 §3.5.6
type Lifetime struct {
	Durable frame.Durability
	Policy  frame.ExpiryPolicy
	Timeout uint32 // seconds
}

// Lasts reports whether the terminus may be there when its connection is not.
func (l Lifetime) Lasts() bool { return l.Policy == frame.ExpireNever || l.Timeout > 0 }

// Cause is how a link endpoint ends.
type Cause uint8

const (
	Closed   Cause = iota // by the peer, for good: the terminus ends with it
	Failed                // by the broker: its unsettled deliveries return to the queue
	Detached              // it may be attached again
	Stolen                // it is attached elsewhere
	SessionEnded
	ConnectionEnded
)

// Fails reports whether a receiver whose link ends so has failed its unsettled deliveries.
func (d Cause) Fails() bool { return d == Failed || d == SessionEnded || d == ConnectionEnded }

// Survives reports whether the terminus stays.
func (l Lifetime) Survives(how Cause) bool {
	switch {
	case how == Closed:
		return false
	case l.Lasts():
		return true
	case l.Policy == frame.ExpireSessionEnd:
		return how == Detached || how == Stolen
	case l.Policy == frame.ExpireConnectionClose:
		return how != ConnectionEnded
	}
	return false
}

// startsTimer reports whether the timeout of the terminus begins when its link ends so.
func (l Lifetime) startsTimer(how Cause) bool {
	switch l.Policy {
	case frame.ExpireLinkDetach:
		return true
	case frame.ExpireSessionEnd:
		return how >= SessionEnded
	case frame.ExpireConnectionClose:
		return how == ConnectionEnded
	}
	return false
}
