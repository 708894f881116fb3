package raftgroup

import (
	"testing"
	"unsafe"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

func TestSmallEntriesStayWithinTheMemoryLimit(t *testing.T) {
	l := &log{shares: shares{}, terms: []termRun{{}}}
	for l.applied < 200_000 {
		l.append([]*raftpb.Entry{{Index: new(l.last + 1), Data: make([]byte, 16)}}, []journal.Position{{Segment: 1}})
		l.applied = l.last
		l.trimRecent(true)
	}
	if structs := len(l.recent) * int(unsafe.Sizeof(raftpb.Entry{})); structs == 0 || structs > maxRecent {
		t.Errorf("%d entries keep %d bytes without their data, want at most %d", len(l.recent), structs, maxRecent)
	}
}
