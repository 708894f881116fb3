package link

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/scratch"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

var errFault = errors.New("injected fault")

// A model is a source queue and a target with faults. It checks the invariants of the pump between them.
type model struct {
	*testing.T
	limit int

	mu          sync.Mutex
	random      *rand.Rand
	ready, held []int // of the source
	inbox       *end.Inbox
	sourceOpens int
	outcomes    *end.Outcomes
	sent        uint64
	unanswered  []transfer
	stored      []int // at the target, in the order of their first arrival
	poison      int   // the target closes its connection for this message
	forgets     bool  // the source does not deliver its unsettled messages again
}

type transfer struct {
	number uint64
	value  int
}

type modelSource struct{ *model }

type forgetfulSource struct{ modelSource }

func (forgetfulSource) IsVolatile() {}

type modelTarget struct{ *model }

func (m *model) Close() {}

func (m *model) OpenSource(_ context.Context, inbox *end.Inbox) (end.Source, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.inbox = inbox
	if m.sourceOpens++; m.forgets {
		return forgetfulSource{modelSource{m}}, nil
	}
	return modelSource{m}, nil
}

func (s modelSource) Settle(_ context.Context, tags []uint64, how end.Settlement) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, tag := range tags {
		switch n := int(tag); {
		case s.held[0] != n:
			s.Errorf("message %d is settled before %d", n, s.held[0])
		case (how == end.Reject) != (n == s.poison):
			s.Errorf("message %d has the settlement %d", n, how)
		case how == end.Accept && !slices.Contains(s.stored, n):
			s.Errorf("message %d is settled before the target has it", n)
		}
		s.held = s.held[1:]
	}
	return nil
}

func (s modelSource) Stop(context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inbox = nil
	return nil
}

func (s modelSource) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.forgets {
		s.ready = slices.Concat(s.held, s.ready)
	}
	s.inbox, s.held = nil, nil
}

func (m *model) OpenTarget(_ context.Context, outcomes *end.Outcomes) (end.Target, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.random.IntN(3) == 0 {
		return nil, errFault
	}
	m.outcomes, m.sent = outcomes, 0
	return modelTarget{m}, nil
}

func (t modelTarget) Send(_ context.Context, messages []*message.Message) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, m := range messages {
		n, _ := strconv.Atoi(string(m.Payload))
		t.sent++
		t.unanswered = append(t.unanswered, transfer{t.sent, n})
	}
	return nil
}

func (t modelTarget) Close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.outcomes, t.unanswered = nil, nil
}

// step lets the source deliver, the target answer, or one of the faults happen.
func (m *model) step(faults []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for n := m.random.IntN(m.limit); n >= 0 && m.inbox != nil && len(m.ready) > 0 && len(m.held) < m.limit; n-- {
		next := m.ready[0]
		m.ready, m.held = m.ready[1:], append(m.held, next)
		m.inbox.Put(end.Delivery{Tag: uint64(next), Message: &message.Message{Encoding: message.MQTT, Owned: true, Payload: []byte(strconv.Itoa(next))}})
	}
	fault := ""
	if m.random.IntN(10) == 0 {
		fault = faults[m.random.IntN(len(faults))]
	}
	if slices.Contains(faults, "bursts") && len(m.unanswered) > 1 { // the target ends its connection without an answer
		m.outcomes.Fail(errFault)
		m.unanswered = nil
	}
	if fault == "source" && m.inbox != nil {
		m.inbox.Fail(errFault)
	}
	for n := m.random.IntN(m.limit); n >= 0 && len(m.unanswered) > 0; n-- {
		next := m.unanswered[0]
		switch m.unanswered = m.unanswered[1:]; {
		case next.value == m.poison:
			m.outcomes.Fail(end.Final(errFault))
			m.unanswered = nil
		case fault == "full":
			m.outcomes.Answer(next.number, errFault)
		default:
			if !slices.Contains(m.stored, next.value) {
				m.stored = append(m.stored, next.value)
			}
			if fault == "target" { // the message has arrived, and its answer has not
				m.outcomes.Fail(errFault)
				m.unanswered = nil
			}
			m.outcomes.Answer(next.number, nil)
		}
	}
}

func (m *model) isEmpty() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.ready)+len(m.held) == 0
}

func TestPumpKeepsItsInvariantsUnderFaults(t *testing.T) {
	const messages = 300
	for _, faults := range [][]string{
		{"target"}, {"full"}, {"bursts"}, {"source", "target"}, {"source", "target", "full"}, {"source", "target", "forgetting"},
		{"spilling", "target"}, {"spilling", "source", "target", "full"}, {"spilling", "source", "target", "forgetting"},
	} {
		t.Run(fmt.Sprint(faults), func(t *testing.T) {
			random := seed.Rand(t)
			for range 10 {
				synctest.Test(t, func(t *testing.T) {
					m := &model{T: t, random: random, limit: 1 + random.IntN(20), poison: random.IntN(messages), forgets: slices.Contains(faults, "forgetting")}
					for n := range messages {
						m.ready = append(m.ready, n)
					}
					spills := slices.Contains(faults, "spilling")
					memory := budget.New(func() int64 { return 1 << 30 })
					if spills { // another link fills the lane
						memory.OpenLane(budget.Keeping, "").Add(1 << 28)
					}
					others := memory.Used()
					pauses := rand.New(rand.NewPCG(random.Uint64(), 0)) // from the start on, the model's lock guards random
					disk, err := scratch.Open(vfs.NewMemory(), "scratch")
					if err != nil {
						t.Fatal(err)
					}
					f := &flow{
						spec: &object.LinkSpec{MaxInFlight: m.limit, DropRefused: true}, from: m, to: m, wake: end.NewSignal(), remaining: -1,
						mayAct: func() bool { return true }, budget: memory, logger: slog.New(slog.DiscardHandler), prepare: func(*message.Message, bool) verdict { return send },
					}
					f.scratch, f.stall.diskShare = disk, func() int64 { return 1 << 30 }
					f.progress.begin(f.logger, "link")
					f.start(t.Context())
					for steps := 0; (!m.isEmpty() || memory.Used() > others || f.progress.snapshot().InFlight > 0) && steps < 100*messages; steps++ {
						m.step(faults)
						time.Sleep(100 * time.Millisecond) // of the bubble's clock
						if spills && pauses.IntN(10) == 0 {
							time.Sleep(3 * minStallTimeout)
						}
						if err := disk.Flush(); err != nil {
							t.Fatal(err)
						}
					}
					p := f.progress.snapshot()
					f.stop(nil)
					f.running.Wait()
					m.verify(faults, p, messages)
					if memory.Used() != others {
						t.Errorf("%d bytes are still counted", memory.Used()-others)
					}
				})
			}
		})
	}
}

func (m *model) verify(faults []string, p client.LinkProgress, messages int) {
	if len(m.stored) != messages-1 || !m.isEmpty() || p.Refused == 0 || p.InFlight != 0 {
		m.Errorf("the target has %d of %d messages, and the source %d: %+v", len(m.stored), messages-1, len(m.ready), p)
	}
	if !slices.Contains(faults, "full") && !slices.IsSorted(m.stored) {
		m.Errorf("the messages have arrived in the order %v", m.stored)
	}
	if !slices.Contains(faults, "source") && m.sourceOpens != 1 {
		m.Errorf("the source has delivered its messages %d times because of the target", m.sourceOpens)
	}
}
