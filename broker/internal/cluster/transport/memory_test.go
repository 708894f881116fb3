package transport

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
)

func newTransit() *budget.Account { return budget.New(func() int64 { return 1 << 30 }).NewTransit(1) }

func TestLargeMessagesOfAllClassesArrive(t *testing.T) {
	o := Options{Certificates: certificates(t), SegmentBytes: 16 << 20}
	a, b := start(t, o), start(t, o)
	connect(t, a, b)
	const rounds = 4
	memory, data := newTransit(), make([]byte, budget.Large)
	for range rounds {
		for _, m := range []replication.Message{appendOf(data), peerMessage(replication.Requests, data), peerMessage(replication.Events, nil)} {
			m.Memory = memory
			a.Send(b.address, m)
		}
	}
	for range 3 * rounds {
		next(t, b.inbox)
	}
	patience.Until(t, "the memory is free", func() bool { return memory.Used() == 0 })
}

func TestUnsentMessagesCountUntilTheirConnectionEnds(t *testing.T) {
	withPipes(t, func(t *testing.T, n *pipeNetwork) {
		a, _ := n.start("a:1")
		b, _ := n.start("b:1")
		connect(t, a, b)
		memory, m := newTransit(), appendOf(make([]byte, 1<<10))
		m.Memory = memory
		for range cap(b.inbox) + 1000 { // the receiver takes none
			a.Send(b.address, m)
		}
		synctest.Wait()
		if memory.Used() < 100<<10 {
			t.Errorf("only %d bytes are counted", memory.Used())
		}
		elapse(time.Minute)
		if memory.Used() != 0 {
			t.Errorf("%d bytes are still counted", memory.Used())
		}
		for len(b.inbox) > 0 {
			<-b.inbox
			synctest.Wait()
		}
	})
}
