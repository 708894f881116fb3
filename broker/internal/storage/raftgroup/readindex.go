package raftgroup

import (
	"encoding/binary"
	"errors"
	"slices"

	"go.etcd.io/raft/v3"
)

// ErrNoQuorum is the error of a read that no leader has confirmed within an election timeout.
var ErrNoQuorum = errors.New("no leader with a majority of the group responds")

// reads are the calls of ReadIndex that have no answer yet. All calls between two of Advance share one request.
type reads struct {
	g        *Group
	next     []func(uint64, error) // without a request
	requests []readRequest         // oldest first
	count    uint64                // of all requests
	catchUps []catchUp             // oldest first
}

// A catchUp is a call of CatchUp whose index is not applied yet.
type catchUp struct {
	index uint64
	done  func(uint64, error)
}

type readRequest struct {
	id      [16]byte // the process and a number: a late response to an earlier process answers nothing
	age     int      // in ticks
	waiting []func(uint64, error)
}

// ReadIndex asks the leader for its commit index, which a majority confirms: it covers every entry that was committed before the
// call. The owner calls done in a later Advance or Tick. The index may not be applied yet.
func (g *Group) ReadIndex(done func(index uint64, err error)) {
	if g.failed != nil {
		done(0, g.failed)
		return
	}
	g.reads.next = append(g.reads.next, done)
}

// CatchUp is ReadIndex that calls done only when the index is applied. That wait has no timeout, and done must not call the group.
func (g *Group) CatchUp(done func(index uint64, err error)) {
	g.ReadIndex(func(index uint64, err error) {
		if err != nil {
			done(0, err)
			return
		}
		g.reads.catchUps = append(g.reads.catchUps, catchUp{index, done})
	})
}

// endCatchUps ends the calls of CatchUp whose index is applied, or all of them with an error.
func (rs *reads) endCatchUps(err error) {
	for len(rs.catchUps) > 0 && (err != nil || rs.catchUps[0].index <= rs.g.log.applied) {
		c := rs.catchUps[0]
		rs.catchUps = rs.catchUps[1:]
		c.done(c.index, err)
	}
}

// request makes the request for new reads.
func (rs *reads) request() bool {
	if len(rs.next) == 0 {
		return false
	}
	rs.count++
	r := readRequest{waiting: rs.next}
	binary.LittleEndian.PutUint64(r.id[:], rs.g.store.seed)
	binary.LittleEndian.PutUint64(r.id[8:], rs.count)
	rs.next, rs.requests = nil, append(rs.requests, r)
	rs.askLeader(r)
	return true
}

// askLeader sends a request, which is lost while there is no leader. A leader is asked only when it has committed an entry of its
// term: raft does not check that for a sole voter.
func (rs *reads) askLeader(r readRequest) {
	if rs.g.solo.on { // there are no other requests
		rs.end(len(rs.requests), rs.g.log.last, nil)
	} else if rs.g.election.leading || rs.g.election.role == raft.StateFollower {
		rs.g.raw.ReadIndex(r.id[:])
	}
}

// answer completes each request that raft has confirmed, and all older requests.
func (rs *reads) answer(states []raft.ReadState) {
	for _, s := range states {
		i := slices.IndexFunc(rs.requests, func(r readRequest) bool { return string(r.id[:]) == string(s.RequestCtx) })
		rs.end(i+1, s.Index, nil)
	}
}

// tick repeats the newest request, whose answer serves all, and ends those that have waited too long.
func (rs *reads) tick() {
	late := 0
	for i := range rs.requests {
		if rs.requests[i].age++; rs.requests[i].age > electionTicks {
			late = i + 1
		}
	}
	rs.end(late, 0, ErrNoQuorum)
	if n := len(rs.requests); n > 0 && rs.requests[n-1].age > 1 {
		rs.askLeader(rs.requests[n-1])
	}
}

func (rs *reads) fail(err error) {
	rs.requests = append(rs.requests, readRequest{waiting: rs.next})
	rs.next = nil
	rs.end(len(rs.requests), 0, err)
	rs.endCatchUps(err)
}

// end ends the n oldest requests.
func (rs *reads) end(n int, index uint64, err error) {
	ended := rs.requests[:n]
	rs.requests = rs.requests[n:]
	for _, r := range ended {
		for _, done := range r.waiting {
			done(index, err)
		}
	}
}
