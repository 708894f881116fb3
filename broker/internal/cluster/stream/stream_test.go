package stream_test

import (
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/stream"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

// An end is a stream with the link on which it sends. The link keeps the order of packets, and loses some.
type end struct {
	*stream.Stream
	link    chan []byte
	losing  atomic.Int32 // percent
	packets atomic.Int64
	applied atomic.Uint64 // the number in the peer's last record
}

// connect runs two ends until the test ends. Each replies to records with odd numbers, and checks that they count from one.
func connect(t *testing.T, rng *rand.Rand, isQuick func([]byte) bool) (ends [2]*end) {
	var running sync.WaitGroup
	for i := range ends {
		e := &end{link: make(chan []byte, 1<<16)}
		e.Stream = stream.New(stream.Leases{Own: uint64(1 + i), Peer: uint64(2 - i)}, func(p []byte) { e.packets.Add(1); e.link <- p })
		ends[i] = e
	}
	for i, e := range ends {
		peer, losses := ends[1-i], rand.New(rand.NewPCG(rng.Uint64(), 0))
		running.Go(func() {
			e.Run(func(record []byte) []byte {
				n := binary.BigEndian.Uint64(record)
				if before := e.applied.Swap(n); n != before+1 {
					t.Errorf("record %d follows %d", n, before)
				}
				if n%2 == 0 {
					return nil
				}
				return append(stream.NewRecord(8), record[:8]...)
			})
		})
		running.Go(func() {
			for ticks := time.Tick(100 * time.Millisecond); ; {
				select {
				case p := <-e.link:
					if losses.Int32N(100) >= e.losing.Load() && peer.Takes(p) {
						peer.Push(p, isQuick)
					}
				case <-ticks:
					e.Tick()
				case <-e.Closed():
					return
				}
			}
		})
	}
	t.Cleanup(func() {
		ends[0].Close(stream.ErrPeerEnded)
		ends[1].Close(stream.ErrPeerEnded)
		running.Wait()
	})
	return ends
}

func numbered(n uint64, size int) []byte {
	return append(binary.BigEndian.AppendUint64(stream.NewRecord(8+size), n), make([]byte, size)...)
}

func TestRecordsArriveOnceAndInOrderDespiteLosses(t *testing.T) {
	rng := seed.Rand(t)
	for _, percent := range []int32{0, 3, 30} {
		synctest.Test(t, func(t *testing.T) {
			ends := connect(t, rng, func(record []byte) bool { return record[7]%3 != 0 })
			const records = 300
			var outcomes sync.WaitGroup
			for i, e := range ends {
				e.losing.Store(percent)
				outcomes.Add(records)
				go func() {
					for n := uint64(1); n <= records; n++ {
						e.Offer(numbered(n, 32<<10), func(reply []byte, err error) {
							defer outcomes.Done()
							replied := len(reply) == 8 && binary.BigEndian.Uint64(reply) == n
							if err != nil || ends[1-i].applied.Load() < n || replied != (n%2 == 1) {
								t.Errorf("%d %% lost: record %d has the reply %x: %v", percent, n, reply, err)
							}
						})
					}
				}()
			}
			outcomes.Wait()
		})
	}
}

// Package ephemeral relies on this: of two nodes that announce a name at once, at least one knows the other's announcement.
func TestOneOfTwoSendersKnowsOfTheOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ends := connect(t, seed.Rand(t), nil)
		for n := uint64(1); n <= 200; n++ {
			var knows atomic.Int32
			var acknowledged sync.WaitGroup
			for _, e := range ends {
				e.losing.Store(25)
				acknowledged.Add(1)
				go e.Send(numbered(n, 0), func([]byte, error) {
					if e.applied.Load() == n {
						knows.Add(1)
					}
					acknowledged.Done()
				})
			}
			if acknowledged.Wait(); knows.Load() == 0 {
				t.Fatalf("round %d: neither knows the other's record", n)
			}
		}
	})
}

func TestSilentPeerBlocksSendersUntilClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := connect(t, seed.Rand(t), nil)[0]
		e.losing.Store(100)
		synctest.Wait()
		const records, window = 8, 4 // of half a mebibyte, with their overhead
		outcomes, before := make(chan error, records+1), e.packets.Load()
		var sent atomic.Int32
		go func() {
			for n := range uint64(records) {
				e.Offer(numbered(n+1, 511<<10), func(_ []byte, err error) { outcomes <- err })
				sent.Add(1)
			}
		}()
		time.Sleep(time.Second)
		if probes := e.packets.Load() - before - window; sent.Load() != window || probes > 10 || len(outcomes) > 0 {
			t.Fatalf("%d records and %d further packets were sent, and %d have an outcome", sent.Load(), probes, len(outcomes))
		}
		e.Drain(func(_ []byte, err error) { outcomes <- err })
		why := errors.New("closed by the test")
		e.Close(why)
		for range records + 1 {
			if err := <-outcomes; !errors.Is(err, why) {
				t.Errorf("outcome %v", err)
			}
		}
	})
}

func TestOutcomesKeepTheirOrderAtClose(t *testing.T) {
	s := stream.New(stream.Leases{}, func([]byte) {})
	var outcomes []int
	s.Send(stream.NewRecord(0), func([]byte, error) {
		s.Send(stream.NewRecord(0), func([]byte, error) { outcomes = append(outcomes, 3) })
		outcomes = append(outcomes, 1)
	})
	s.Send(stream.NewRecord(0), func([]byte, error) { outcomes = append(outcomes, 2) })
	s.Close(stream.ErrPeerEnded)
	s.Run(func([]byte) []byte { return nil })
	if !slices.Equal(outcomes, []int{1, 2, 3}) {
		t.Errorf("the outcomes come in the order %v", outcomes)
	}
}

func TestPacketsOfOtherLeasesAreNotTaken(t *testing.T) {
	var packet []byte
	stream.New(stream.Leases{Own: 1, Peer: 2}, func(p []byte) { packet = p }).Send(numbered(1, 0), nil)
	for leases, want := range map[stream.Leases]bool{{Own: 2, Peer: 1}: true, {Own: 3, Peer: 1}: false, {Own: 2, Peer: 3}: false, {Own: 1, Peer: 2}: false} {
		if s := stream.New(leases, nil); s.Takes(packet) != want || s.Takes(packet[:20]) {
			t.Errorf("the stream of %+v takes the packet: %v", leases, !want)
		}
	}
}
