//go:build faults

package bugs

// Each switch builds in a mistake that the code avoids.
var (
	ApplyEarly       bool // writes are confirmed before they are durable
	ConfirmAlone     bool // a leader applies its entries, and so confirms them, after its own fsync alone
	MatchByOrder     bool // an entry of any term answers the oldest proposal
	KeepProposals    bool // the empty entry of a new leader drops no proposal
	LeadEarly        bool // a leader acts before it has applied the first entry of its term
	ForgetMembers    bool // the commit index of a membership change is not written
	KeepOverwritten  bool // checkpoints do not name the overwritten entries
	CommitAhead      bool // a commit index is written before the entries that it covers
	CountPiecesEarly bool // received pieces count before their snapshot is installed
	NoCompaction     bool // a group with peers keeps its whole log
	AcceptOldDisks   bool // a process whose journal has lost its end is not refused
	NoRepair         bool // a body that cannot be read is not fetched from a peer

	ExpiryAtApply         bool // a replay computes the expiry of an item from the queue's current settings
	IgnoreUnknownQueues   bool // a replay skips the records of queues that the catalogue lacks
	CaptureInFlight       bool // a shard makes a checkpoint while records are on their way to its log
	KeepQueuesWhenDeposed bool // a deposed leader does not rebuild its shard
	DecideAfterAbort      bool // a transaction that was aborted can be decided
	NoBarrier             bool // a change of a shard is answered before the other nodes have applied it

	LimitDeletes    bool // the implicit delivery limit deletes messages
	DropDeadLetters bool // a dead letter that no queue takes is dropped
	SettleUnrouted  bool // a link settles a message that its target in this broker cannot route
)
