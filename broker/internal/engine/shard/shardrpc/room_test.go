package shardrpc

import (
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
)

func TestDeliveriesWithoutMemoryGoBackToTheLeader(t *testing.T) {
	withLeader(t, func(s *stage) {
		const limit, large = 64 << 20, 4 << 20
		memory := budget.New(func() int64 { return limit })
		s.account = memory.Open(budget.Connections, "user")
		ballast := memory.Open(budget.Objects, "host")
		ballast.Add(limit)
		k := s.join(Options{}, nil)
		emit := func(tags ...uint64) { // the second item is large
			e := delivered(k, tags...)
			m := *e.Deliveries[len(tags)-1].Message
			m.Payload = make([]byte, large)
			e.Deliveries[len(tags)-1].Message, e.Deliveries[len(tags)-1].Size = &m, large
			s.emit(e)
		}
		expectUpdate := func(nextTag uint64, open bool) {
			t.Helper()
			if u := s.expect("Update")[0].(*Update); u.NextTag != nextTag || (u.Window > 0) != open {
				t.Fatalf("the update is %+v, want the next tag %d and open %v", u, nextTag, open)
			}
			s.finish()
		}

		emit(1, 2)
		s.expectGot("item 1")
		expectUpdate(2, true)
		emit(2)
		s.expectGot()
		expectUpdate(2, false)

		ballast.Close()
		expectUpdate(0, true)
		if held := s.account.Used(); held != large {
			t.Errorf("%d bytes are kept for the delivery", held)
		}
		emit(2)
		s.expectGot("item 2")
		time.Sleep(2 * promiseTimeout)
		if held := memory.Used(); held != 0 {
			t.Errorf("%d bytes are left", held)
		}
	})
}
