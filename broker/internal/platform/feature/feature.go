// Package feature numbers the generations of stored formats. A data directory rises to the current level when it opens. A cluster writes
// the record kinds of that level only after all its members can read them, so that an upgrade can proceed node by node.
package feature

import (
	"errors"
	"fmt"
)

// A Level is a set of record kinds. Each level includes the lower ones. The values are on disk.
type Level uint32

// Only replay, checkpoints and the rise meet a level below Oldest. They name those at which the meaning of a record has changed.
const (
	// Base is the level of a new directory before its rise. Earlier versions left a standalone node there.
	Base Level = 0
	// Claims is the level from which a session keeps its former shared subscriptions.
	Claims Level = 3
	// Parameters is the level from which a cluster counts only the bodies of messages in a queue's size.
	Parameters Level = 4
)

const (
	// Oldest is the level of the previous release. Every peer reads it, and no client is served below it.
	Oldest Level = 7
	// Fates adds the records by which queues count the fates of messages and set messages aside, and all other new records of this release.
	Fates Level = 8

	// Supported is the highest level that this program reads.
	Supported = Fates
)

// Readable is the highest level that this process opens and reports to its peers. Only a build with the tag faults lowers it,
// to act as the previous release.
var Readable = Supported

// ErrNewer is the error of data that are intact, and that this version cannot read. It is never reported as damage.
var ErrNewer = errors.New("it was written by a newer version: start that version, or restore a backup from before the upgrade")

// Parse returns the level with a stored number. It fails if this program cannot read that level.
func Parse(stored uint64) (Level, error) {
	if stored > uint64(Readable) {
		return 0, fmt.Errorf("the data has feature level %d, and this version reads levels up to %d: %w", stored, Readable, ErrNewer)
	}
	return Level(stored), nil
}
