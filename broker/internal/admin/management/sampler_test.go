package management

import (
	"reflect"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
)

// pass lets the time of a bubble pass, and its goroutines finish their work.
func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func TestRatesAndHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		go f.Run(t.Context()) // ends with the test
		f.declare("busy")
		f.declare("still")
		f.declare("empty")
		f.publish("still", 3)
		pass(SampleInterval * (maxPoints + 2))
		f.publish("busy", 10)
		must(f.Get(t.Context(), f.root, client.GetRequest{Queue: "busy", Count: 5, AckMode: client.Ack}))
		pass(SampleInterval)

		busy := must(f.Queue(f.root, "", "busy")).Queue
		if want := (client.QueueRates{Publish: 2, Deliver: 1, Settle: 1, Ready: 1}); busy.Rates != want || !slices.Equal(busy.History.Ready[maxPoints-2:], []float32{0, 5}) {
			t.Errorf("busy queue has %+v and %+v, want %+v", busy.Rates, busy.History, want)
		}
		if h := must(f.Queue(f.root, "", "still")).Queue.History; h != nil || len(f.sampler.tracks.queues) != 2 {
			t.Errorf("a queue that does not change has the history %+v, and %d queues have tracks", h, len(f.sampler.tracks.queues))
		}
		if r := must(f.Status(f.root)).Rates; r.Received != 2 || r.Confirmed != 2 || r.Routed != 2 || r.GetManualAck != 1 || r.Acknowledged != 1 {
			t.Errorf("rates are %+v", r)
		}
		plain := f.user("plain", "pw", Management)
		for _, c := range []*Caller{f.root, plain} {
			samples := must(f.History(c, time.Second)).Samples
			if len(samples) != 1 || samples[0].Ready != 8 || samples[0].Received != 2 || samples[0].Delivered != 1 {
				t.Errorf("%s has the samples %+v", c.User(), samples)
			}
		}

		must(f.DeleteQueue(t.Context(), f.root, "", "busy", client.Conditions{}))
		pass(SampleInterval)
		if r := must(f.Status(f.root)).Rates; r.Received != 0 || len(f.sampler.tracks.queues) != 1 {
			t.Errorf("after the deletion: %+v, and %d tracks", r, len(f.sampler.tracks.queues))
		}
	})
}

func TestFirstLookHasTheRate(t *testing.T) {
	for _, queues := range []int{1, maxExactCensus + 1} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t)
			for i := range queues {
				f.declare(strconv.Itoa(i))
			}
			go f.Run(t.Context()) // ends with the test
			f.publish("0", 10)
			pass(time.Hour + time.Minute)
			f.publish("0", 5)
			f.sampler.lastUse.Store(0) // as if a client had published
			pass(SampleInterval)

			if large := queues > maxExactCensus; len(f.sampler.tracks.queues) != 1 || large && (f.sampler.tracks.complete || f.sampler.tracks.queues[0].history != nil) {
				t.Errorf("%d queues have the tracks %+v while no one looks", queues, f.sampler.tracks.queues)
			}
			if r := must(f.Queue(f.root, "", "0")).Queue.Rates; r.Publish != 1 {
				t.Errorf("first rates of one of %d queues are %+v", queues, r)
			}
			if r := slices.Collect(must(f.VirtualHosts(f.root, Query{})).Items)[0].Rates; r.Publish != 1 {
				t.Errorf("first rates of a virtual host with %d queues are %+v", queues, r)
			}
			if samples := must(f.History(f.root, 0)).Samples; len(samples) != maxSamples || samples[0].Ready != 10 {
				t.Errorf("%d samples, the first is %+v", len(samples), samples[0])
			}
		})
	}
}

func TestEveryCounterHasRate(t *testing.T) {
	if got, want := len(fieldsOf(new(client.Rates))), reflect.TypeFor[client.Rates]().NumField(); got != want {
		t.Errorf("fieldsOf returns %d of %d fields", got, want)
	}
}
