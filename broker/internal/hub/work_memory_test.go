package hub_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func (b *bench) stateBytes() int64 {
	synctest.Wait()
	return b.hub.Budget().Kinds()[budget.States].Bytes
}

// fillStates stores states in a new queue until the broker refuses the smallest.
func (b *bench) fillStates() hub.Work {
	b.Helper()
	work := b.queue("states", object.QueueSpec{Durable: true, Arguments: object.Arguments{object.ExclusiveGroups: true}}).Work()
	for i, size := 0, 1<<16; size > 0; i++ {
		if err := work.SetGroupState(fmt.Sprint(i), 0, make([]byte, size)); errcode.CodeOf(err) == errcode.TooMany {
			size /= 16
		} else if err != nil {
			b.Fatal(err)
		}
	}
	return work
}

func TestStatesLeaveRoomForMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs, c := vfs.NewMemory(), small()
		c.Limits.MemoryBudgetBytes, c.Limits.MemoryBytes = 4<<20, 2<<20
		b := open(t, fs, c)
		plain := b.queue("plain", object.QueueSpec{Durable: true})
		b.queue("window", object.QueueSpec{Durable: true, Arguments: object.Arguments{object.DuplicateWindow: time.Hour.Milliseconds()}})
		b.sendAll("window", "first")
		work := b.fillStates()

		b.sendAll("window", "first")
		b.sendAll("plain", "passes")
		p := b.publisher(message.AMQP091)
		for i := range 10 { // a few IDs may be smaller than the last state
			p.send("", "window", durable(fmt.Sprint(i)))
			p.Flush()
			synctest.Wait()
		}
		if refused := p.settle(); len(refused) == 0 || !errors.Is(refused[0].Err, budget.ErrExhausted) {
			t.Errorf("new IDs are refused with %v", refused)
		}
		note := []byte(strings.Repeat("x", 1000))
		if _, err := plain.Work().AdmitAnnotations(hub.LockChange{Annotations: note}); !errors.Is(err, budget.ErrExhausted) {
			t.Errorf("the check of annotations: %v", err)
		}
		s := newSink()
		consumer := b.consume("plain", s, hub.ConsumerOptions{Limit: 1})
		annotated := func(tag uint64) bool {
			synctest.Wait()
			consumer.SettleAnnotated(queue.Release, hub.Range{From: tag, To: tag}, note)
			s.wait(t, "the message again", func() bool { return len(s.got) == int(tag)+1 })
			return s.deliveries()[tag].Annotations != nil
		}
		if annotated(1) {
			t.Error("a message is annotated without room")
		}
		if check(t, work.SetGroupState("0", 0, []byte("smaller"))); !annotated(2) {
			t.Error("a message is not annotated when there is room again")
		}

		before := b.stateBytes()
		b.close()
		b = open(t, fs, c)
		if after := b.stateBytes(); after != before {
			t.Errorf("%d bytes were counted before a restart, and %d after it", before, after)
		}
		for _, name := range []string{"plain", "window", "states"} {
			_, err := b.host.Queues.Delete(t.Context(), b.access, name, 1, false, false)
			check(t, err)
		}
		if left := b.stateBytes(); left != 0 {
			t.Errorf("%d bytes are counted without queues", left)
		}
	})
}

func TestReadsReserveTheirMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 300_000
		b := open(t, vfs.NewMemory(), small())
		work := b.queue("q", object.QueueSpec{Durable: true, Arguments: workArguments(nil)}).Work()
		b.sendAll("q", strings.Repeat("x", size))
		token := b.takeLocked("q", 1)[0]
		_, err := work.Settle([]hub.LockChange{{Token: token, Outcome: queue.Defer}})
		check(t, err)

		for _, read := range []func(hub.Work) ([]queue.Peeked, error){
			func(w hub.Work) ([]queue.Peeked, error) {
				found, _, err := w.Peek(queue.View{Count: 1}, nil)
				return found, err
			},
			func(w hub.Work) ([]queue.Peeked, error) { return w.TakeDeferred([]uint64{token.ID}, false, 0) },
		} {
			for _, room := range []int64{size - 1, 2 * size} {
				left := room
				found, err := read(work.Reserving(func(bytes int64) error {
					if left -= bytes; left < 0 {
						return budget.ErrExhausted
					}
					return nil
				}))
				if fits := room > size; fits != (len(found) == 1) || fits != (err == nil) {
					t.Errorf("with room for %d bytes: %d messages, %v", room, len(found), err)
				}
			}
		}
	})
}
