package management

import (
	"fmt"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub/trace"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func TestPagesOfATraceAreMergedUpToTheFirstCut(t *testing.T) {
	page := func(node string, first uint64, more bool, seconds ...int64) tracePage {
		p := tracePage{node, trace.Page{First: first, More: more}}
		for _, s := range seconds {
			p.Records = append(p.Records, object.TraceRecord{Time: time.Unix(s, 0)})
		}
		return p
	}
	// Node a has overwritten three records, b has more than a page, c has started again, and d is silent.
	pages := []tracePage{page("a", 5, false, 1, 4, 9), page("b", 0, true, 2, 5), page("c", 0, false, 3)}
	out := mergeTracePages(pages, map[string]uint64{"a": 2, "c": 70, "d": 8})
	var got string
	for _, r := range out.Records {
		got += fmt.Sprint(r.Node, r.Time.Unix(), " ")
	}
	if got != "a1 b2 c3 a4 b5 " || out.Next != `{"a":7,"b":2,"c":1,"d":8}` || !out.More || out.Lost != 3 {
		t.Errorf("got the records %s, the cursor %s, more %t and %d lost", got, out.Next, out.More, out.Lost)
	}
}
