// Package feature numbers the generations of stored formats. A cluster writes the record kinds of a level only after all its
// members can read them, so that an upgrade can proceed node by node, and can be undone until the level is raised.
package feature

import (
	"errors"
	"fmt"
)

// A Level is a set of record kinds. Each level includes the lower ones. The values are on disk.
type Level uint32

const (
	// Base has the kinds of a broker that never had peers or further shards.
	Base Level = 0
	// Replication adds members, the slot table, and the kinds that several nodes need.
	Replication Level = 1
	// Forwarding adds the kinds for clients on all nodes: watermarks, fences, leases and transient objects.
	Forwarding Level = 2
	// Claims adds the claims by which any node serves MQTT sessions and producers.
	Claims Level = 3
	// Parameters adds global parameters, bans, links, and the fields of other objects that catalog.LevelOf lists. From this level on, a
	// cluster counts only the bodies of messages in a queue's size, and extends leases while it is slowed down.
	Parameters Level = 4
	// Locks adds the records and requests of work queues: locks, retries, deferral, schedules, the states of groups, duplicate detection
	// and sub-queues. It also adds bindings with filters, and shared access keys.
	Locks Level = 5
	// Documents adds the record and the request for documents, in which devices and their jobs are kept too.
	Documents Level = 6
	// Rules adds rules and traces, and the stamps in the messages that they see.
	Rules Level = 7

	// Supported is the highest level that this program reads.
	Supported = Rules
)

// Readable is the highest level that this process opens and reports to its peers. Only a build with the tag faults lowers it,
// to act as an older version.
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
