package raftgroup

import (
	"encoding/binary"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

// Replicas compare their states by digests. The leader captures its state at its newest entry and names that entry to its peers, which
// capture theirs when they have applied it. Sums are computed off the owner's goroutine. Nothing is written to the log, and a replica
// that has passed the entry, or whose version does not know the message, does not answer. So a comparison needs no feature level, and
// a replica that misses a comparison takes part in the next.

// A Digest asks for the digest of a replica's state after an entry, or brings it.
type Digest struct {
	Index uint64
	Level feature.Level // that the program supports: versions may differ in what a digest covers; in a response
	Sum   []byte        // in a response
}

// A Digester is a Machine whose checkpoints of one state may differ between replicas. Others are compared by their checkpoints.
type Digester interface {
	// CaptureDigest is like Capture, for a function that returns the digest. Only a leader's machine may let its group continue.
	CaptureDigest(leads bool) (sum func() []byte)
}

// Digests are a group's comparisons that are under way.
type Digests struct {
	g *Group

	// Of a leader.
	compared uint64            // the index
	answers  map[uint64][]byte // by member; nil unless it compares

	// Of a follower.
	leader, asked uint64        // who has asked for which index
	sum           func() []byte // of the state at that index; nil until it is captured
}

// BeginComparison has the peers of a leader send their digests, and returns the function that computes its own. That is nil if there
// is nothing to compare now.
func (d *Digests) BeginComparison() (index uint64, sum func() []byte) {
	if !d.g.election.leading || !d.g.HasPeers() || d.g.failed != nil {
		return 0, nil
	}
	if sum = d.capture(); sum == nil || !d.g.election.leading {
		return 0, nil
	}
	d.compared, d.answers = d.g.log.applied, make(map[uint64][]byte)
	d.g.broadcast(Message{Digest: &Digest{Index: d.g.log.applied}})
	return d.g.log.applied, sum
}

// EndComparison returns the digests that have come since BeginComparison, by member.
func (d *Digests) EndComparison() map[uint64][]byte {
	answers := d.answers
	d.answers = nil
	return answers
}

// Take returns the work that a leader has asked for; nil if there is none. Another goroutine calls compute, and the owner
// the function that it returns.
func (d *Digests) Take() (compute func() (answer func())) {
	leader, asked, sum := d.leader, d.asked, d.sum
	if sum == nil {
		return nil
	}
	d.asked, d.sum = 0, nil
	return func() func() {
		m := Message{Digest: &Digest{Index: asked, Level: feature.Supported, Sum: sum()}}
		return func() { d.g.send(leader, m) }
	}
}

func (d *Digests) handle(from uint64, m *Digest) {
	switch {
	case len(m.Sum) == 0:
		d.leader, d.asked, d.sum = from, m.Index, nil
		d.captureIfAsked()
	case d.answers != nil && m.Index == d.compared && m.Level == feature.Supported:
		d.answers[from] = m.Sum
	}
}

// captureIfAsked captures a follower's state if it is the one that the leader has asked for.
func (d *Digests) captureIfAsked() {
	if d.asked == d.g.log.applied && d.asked > genesis && !d.g.election.leading {
		d.sum = d.capture()
	}
}

func (d *Digests) capture() (sum func() []byte) {
	if m, ok := d.g.machine.(Digester); ok {
		return m.CaptureDigest(d.g.election.leading)
	}
	write := d.g.machine.Capture()
	if write == nil {
		return nil
	}
	return func() []byte {
		w := &CheckpointWriter{file: discard{}}
		write(w) //nolint:errcheck // only the file could fail
		w.flush()
		return binary.LittleEndian.AppendUint32(nil, w.crc)
	}
}

// discard is a file that keeps nothing.
type discard struct{ vfs.File }

func (discard) WriteAt(p []byte, _ int64) (int, error) { return len(p), nil }
