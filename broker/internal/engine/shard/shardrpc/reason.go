package shardrpc

// A Reason is why a leader has refused a request, or one of its items. The values are in the log.
type Reason = uint64

// The reasons.
const (
	ReasonOther Reason = iota
	ReasonFull
	ReasonSealed
	ReasonNoSpace
	ReasonTooLarge
	ReasonAborted
	ReasonRevoked
	ReasonMemberLeft
	ReasonFenced
	ReasonDeleted
	ReasonUnforwarded
	ReasonUnretained
	ReasonLockLost
	ReasonConflict
)

// WholeRequest is the token of a refusal that concerns all items. The token of an item is its index plus one.
const WholeRequest = 0
