package sim

import "github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"

// Workload names a workload.
type Workload uint8

// The workloads.
const (
	Store   Workload = 1 + iota // store.go
	Routing                     // routing.go
)

// newWorkload returns the workload of the options. Without one, every fifth seed has Routing.
func newWorkload(w *world) workload {
	if w.o.Workload == Routing || w.o.Workload == 0 && w.o.Seed%5 == 0 {
		return newRouting(w)
	}
	return newStore(w)
}

// A workload is the use of a cluster: machines for its groups, clients, and the invariants of both.
type workload interface {
	// start returns the workload's part of a new process, before its groups exist.
	start(p *process) app
	// unrest says what is not finished after the faults have ended; empty for nothing.
	unrest() string
	// verify checks the cluster at rest.
	verify()
}

// An app is the part of a workload in one process.
type app interface {
	// options returns Machine, Bodies and Leading of a group. Its entries must not begin with rosterEntry.
	options(group int) raftgroup.GroupOptions
	// eagerness returns in how many of a hundred rounds clients act, if so many other calls wait.
	eagerness(group, calls int) int
	// act is a step of a client, on the owner of a group.
	act(group int)
	// advanced is called after each round of a group.
	advanced(group int)
	tick()
	// receive gets the payload of a letter.
	receive(payload any)
}
