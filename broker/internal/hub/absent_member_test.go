package hub_test

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

// tellAll publishes stored messages with a QoS to the topic t.
func (b *bench) tellAll(qos uint8, bodies []string) {
	p := b.publisher(message.MQTT)
	for _, body := range bodies {
		m := durable(body)
		m.QoS = qos
		p.send("amq.topic", "t", m)
	}
	if refused := p.settle(); len(refused) > 0 {
		b.Fatalf("%d messages are refused: %v", len(refused), refused[0].Err)
	}
}

// acknowledgeAll acknowledges the deliveries of a session until no more come.
func acknowledgeAll(s *hub.Session, got *sink) []string {
	for n := -1; n < len(got.all()); time.Sleep(200 * time.Millisecond) {
		n = len(got.all())
		s.Settle(queue.Accept, hub.Range{From: 1, To: uint64(n)})
	}
	return got.all()
}

func TestAbsentSessionHasNoLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := open(t, vfs.NewMemory(), small())
		s, _ := b.session("absent", false, newSink())
		b.subscribes(s, "t", 1)
		check(t, leave(s))
		const n = 101_000
		for range n / 1000 {
			b.tellAll(1, numbered(1000))
		}
		synctest.Wait()
		if got := s.Backlog(); got != n {
			t.Errorf("%d of %d messages wait", got, n)
		}
	})
}

func TestSharedMessagesDoNotWaitForAnAbsentMember(t *testing.T) {
	for _, qos := range []uint8{1, 2} {
		onEveryTopology(t, func(b *bench) {
			absent, _ := b.session("absent", false, newSink())
			b.subscribes(absent, "$share/g/t", 2)
			check(b.T, leave(absent))
			want := numbered(9000) // more than one examination takes
			for some := range slices.Chunk(want, 1000) {
				b.tellAll(qos, some)
			}
			time.Sleep(time.Minute)

			got := newSink()
			present, _ := b.session("present", false, got)
			b.subscribes(present, "$share/g/t", 2)
			time.Sleep(5 * time.Second)
			if all := acknowledgeAll(present, got); !slices.Equal(all, want) || absent.Backlog() != 0 {
				b.Errorf("QoS %d: the connected member has %d of %d messages, %d wait for it, and %d for the other",
					qos, len(all), len(want), present.Backlog(), absent.Backlog())
			}
		})
	}
}

// A message of QoS 2 that was sent stays with its member. [MQTT5-4.8.2-5]
func TestUnacknowledgedSharedMessagesGoToAnotherMember(t *testing.T) {
	for qos, want := range map[uint8][]string{1: {"x"}, 2: nil} {
		onEveryTopology(t, func(b *bench) {
			leaving, _ := b.session("leaving", false, newSink())
			b.subscribes(leaving, "$share/g/t", 2)
			b.tellAll(qos, []string{"x"})
			got := newSink()
			staying, _ := b.session("staying", false, got)
			b.subscribes(staying, "$share/g/t", 2)
			time.Sleep(time.Minute)
			check(b.T, leave(leaving))
			time.Sleep(5 * time.Second)
			if !slices.Equal(got.all(), want) || leaving.Backlog() != 1-len(want) {
				b.Errorf("QoS %d: got %q, and %d wait", qos, got.all(), leaving.Backlog())
			}
		})
	}
}

func TestSharedMessagesWaitForAMemberThatAcknowledges(t *testing.T) {
	onEveryTopology(t, func(b *bench) {
		absent, _ := b.session("absent", false, newSink())
		b.subscribes(absent, "$share/g/t", 1)
		check(b.T, leave(absent))
		want := numbered(1500)
		b.tellAll(1, want)

		careless, _ := b.session("careless", true, newSink())
		b.subscribes(careless, "$share/g/t", 0)
		time.Sleep(time.Minute)
		if n := absent.Backlog(); n != len(want) {
			b.Errorf("%d of %d messages wait beside a member with QoS 0", n, len(want))
		}

		got := newSink()
		clean, _ := b.session("clean", true, got)
		b.subscribes(clean, "$share/g/t", 1)
		time.Sleep(time.Minute)
		if clean.InCluster() { // which has the shared messages of clean sessions on disk
			if n := absent.Backlog(); n != 0 || len(got.all()) == 0 {
				b.Errorf("%d messages wait for the absent member, and the clean one has %d", n, len(got.all()))
			}
			return
		}
		if n := absent.Backlog(); n != len(want) {
			b.Errorf("only %d of %d messages are on disk, although none is acknowledged", n, len(want))
		}
		for range 5 {
			acknowledgeAll(clean, got)
			time.Sleep(5 * time.Second)
		}
		if all := got.all(); !slices.Equal(all, want) || absent.Backlog() != 0 {
			b.Errorf("the clean member has %d of %d messages, and %d wait for the other", len(all), len(want), absent.Backlog())
		}
	})
}

// lend leaves a backlog with an absent member, of which a clean member has borrowed the first page.
func (b *bench) lend(want []string) (lender, borrower *hub.Session) {
	lender, _ = b.session("lender", false, newSink())
	b.subscribes(lender, "$share/g/t", 1)
	check(b.T, leave(lender))
	b.tellAll(1, want)
	borrower, _ = b.session("borrower", true, newSink())
	b.subscribes(borrower, "$share/g/t", 1)
	time.Sleep(time.Minute)
	return lender, borrower
}

func TestUnacknowledgedLoanStaysOnDisk(t *testing.T) {
	want := numbered(50)
	for name, end := range map[string]func(b *bench, borrower *hub.Session){
		"the borrower ends": func(b *bench, borrower *hub.Session) {
			careless, _ := b.session("careless", true, newSink())
			b.subscribes(careless, "$share/g/t", 0)
			check(b.T, leave(borrower))
		},
		"the last member ends": func(b *bench, borrower *hub.Session) {
			returned, _ := b.session("lender", false, newSink())
			_, err := returned.Unsubscribe(b.Context(), []string{"$share/g/t"})
			check(b.T, errors.Join(err, leave(returned)))
			time.Sleep(time.Minute)
			check(b.T, leave(borrower))
		},
		"later messages are acknowledged": func(b *bench, borrower *hub.Session) {
			b.tellAll(1, want)
			borrower.Settle(queue.Accept, hub.Range{From: 51, To: 100})
		},
		"the lender returns": func(b *bench, _ *hub.Session) {
			returned, _ := b.session("lender", false, newSink())
			check(b.T, leave(returned))
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := open(t, vfs.NewMemory(), small())
			lender, borrower := b.lend(want)
			end(b, borrower)
			time.Sleep(time.Minute)
			if n := lender.Backlog(); n != len(want) {
				t.Errorf("%s: %d of %d messages are on disk", name, n, len(want))
			}
		})
	}
}

func TestStalledMemberDoesNotHoldUpLoans(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := open(t, vfs.NewMemory(), small())
		stalled, _ := b.session("stalled", true, newSink())
		b.subscribes(stalled, "t", 1)
		absent, _ := b.session("absent", false, newSink())
		b.subscribes(absent, "$share/g/t", 1)
		check(t, leave(absent))
		b.tellAll(1, numbered(200))
		got := newSink()
		healthy, _ := b.session("healthy", true, got)
		b.subscribes(healthy, "$share/g/t", 1)
		b.subscribes(stalled, "$share/g/t", 1)
		for range 5 {
			time.Sleep(5 * time.Second)
			acknowledgeAll(healthy, got)
		}
		if n := absent.Backlog(); n != 0 {
			t.Errorf("%d messages wait for the absent member, and the healthy member has had %d", n, len(got.all()))
		}
	})
}
