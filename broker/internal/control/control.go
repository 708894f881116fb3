// Package control breaks the promises of the replication core on purpose, to show that the simulator notices. Only
// package sim sets the variable.
package control

// Broken has the faults that are built in.
var Broken Faults

// Faults are mistakes that the code avoids.
type Faults struct {
	ApplyEarly       bool // writes are confirmed before they are durable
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
}
