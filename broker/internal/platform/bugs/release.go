//go:build !faults

package bugs

// The switches of faults.go, all off.
const (
	ApplyEarly       = false
	ConfirmAlone     = false
	MatchByOrder     = false
	KeepProposals    = false
	LeadEarly        = false
	ForgetMembers    = false
	KeepOverwritten  = false
	CommitAhead      = false
	CountPiecesEarly = false
	NoCompaction     = false
	AcceptOldDisks   = false
	NoRepair         = false

	ExpiryAtApply         = false
	IgnoreUnknownQueues   = false
	CaptureInFlight       = false
	KeepQueuesWhenDeposed = false
	DecideAfterAbort      = false
	NoBarrier             = false

	LimitDeletes    = false
	DropDeadLetters = false
	SettleUnrouted  = false
)
