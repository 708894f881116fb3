package wire

import "go.etcd.io/raft/v3/raftpb"

// isBetweenNodes reports whether replicas send each other messages of a type. Package raftgroup checks their fields.
func isBetweenNodes(t raftpb.MessageType) bool {
	switch t {
	case raftpb.MsgApp, raftpb.MsgAppResp, raftpb.MsgVote, raftpb.MsgVoteResp, raftpb.MsgPreVote, raftpb.MsgPreVoteResp,
		raftpb.MsgHeartbeat, raftpb.MsgHeartbeatResp, raftpb.MsgSnap, raftpb.MsgTimeoutNow, raftpb.MsgReadIndex, raftpb.MsgReadIndexResp:
		return true
	}
	return false
}

// raftValues are the scalar fields of a raftpb.Message, which has a pointer for each.
type raftValues struct {
	kind                                               raftpb.MessageType
	to, from, term, logTerm, index, commit, rejectHint uint64
	reject                                             bool
}

func (c *coder) raftValues(v *raftValues) {
	number(c, &v.kind)
	c.numbers(&v.to, &v.from, &v.term, &v.logTerm, &v.index, &v.commit, &v.rejectHint)
	c.Bool(&v.reject)
}

// raft leaves out Vote and Responses, which only messages to the local storage have.
func (c *coder) raft(p **raftpb.Message) {
	if m := *p; !c.Reads() {
		c.raftValues(&raftValues{
			m.GetType(), m.GetTo(), m.GetFrom(), m.GetTerm(), m.GetLogTerm(), m.GetIndex(), m.GetCommit(), m.GetRejectHint(), m.GetReject(),
		})
	} else {
		v := new(raftValues)
		c.raftValues(v)
		*p = &raftpb.Message{
			Type: &v.kind, To: &v.to, From: &v.from, Term: &v.term, LogTerm: &v.logTerm, Index: &v.index, Commit: &v.commit,
			RejectHint: &v.rejectHint, Reject: &v.reject,
		}
	}
	m := *p
	c.Bytes(&m.Context)
	list(c, &m.Entries, len(c.bodies), (*coder).entry)
	optional(c, &m.Snapshot, (*coder).snapshot)
}

func (c *coder) entry(p **raftpb.Entry) {
	term, index, kind := (*p).GetTerm(), (*p).GetIndex(), (*p).GetType()
	c.numbers(&term, &index)
	number(c, &kind)
	if c.Reads() {
		c.Require(kind >= raftpb.EntryNormal && kind <= raftpb.EntryConfChangeV2)
		e := &struct { // one allocation
			raftpb.Entry
			term, index uint64
			kind        raftpb.EntryType
		}{term: term, index: index, kind: kind}
		e.Term, e.Index, e.Type = &e.term, &e.index, &e.kind
		*p = &e.Entry
	}
	c.body(&(*p).Data)
}

func (c *coder) snapshot(s *raftpb.Snapshot) {
	c.Bytes(&s.Data)
	optional(c, &s.Metadata, (*coder).snapshotMetadata)
}

func (c *coder) snapshotMetadata(m *raftpb.SnapshotMetadata) {
	index, term := m.GetIndex(), m.GetTerm()
	if c.numbers(&index, &term); c.Reads() {
		m.Index, m.Term = &index, &term
	}
	optional(c, &m.ConfState, (*coder).confState)
}

func (c *coder) confState(s *raftpb.ConfState) {
	c.members(&s.Voters)
	c.members(&s.Learners)
	c.members(&s.VotersOutgoing)
	c.members(&s.LearnersNext)
	autoLeave := s.GetAutoLeave()
	if c.Bool(&autoLeave); c.Reads() {
		s.AutoLeave = &autoLeave
	}
}
