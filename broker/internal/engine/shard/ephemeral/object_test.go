package ephemeral

import (
	"runtime"
	"testing"
	"weak"
)

func TestChangedCountsDoNotKeepAnEndedObjectAlive(t *testing.T) {
	n := &Node{objects: make(map[uint64]*Ref)}
	n.view.Store(new(view))
	r := n.NewRef(1)
	r.Begin(nil, new(Queue))
	r.NoteCounts()
	r.End()
	ended := weak.Make(r)
	if runtime.GC(); ended.Value() != nil {
		t.Error("the node keeps the object until it sends the counts")
	}
	n.SendCounts()
}
