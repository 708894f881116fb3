package management

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"runtime"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

// TestPagesMakeUpTheList compares the pages of random lists, many of whose sort values are equal, with the sorted list.
func TestPagesMakeUpTheList(t *testing.T) {
	numbers := table[int, int]{
		key:     func(int) (string, string) { return "", "" },
		tie:     cmp.Compare[int],
		numbers: map[string]func(int) float64{"rest": func(n int) float64 { return float64(n % 3) }},
		item:    func(n int) int { return n },
	}
	random := seed.Rand(t)
	for n := range 60 {
		rows := random.Perm(n)
		want := slices.SortedFunc(slices.Values(rows), func(a, b int) int { return cmp.Or(b%3-a%3, a-b) })
		for _, size := range []int{0, 1, 7, n, math.MaxInt} {
			var got []int
			q := Query{Sort: "rest", Reverse: true, PageSize: size}
			pages := must(numbers.list(Observer(), rows, q)).PageCount
			for q.Page = 1; q.Page <= pages+1; q.Page++ {
				got = slices.AppendSeq(got, must(numbers.list(Observer(), rows, q)).Items)
			}
			if !slices.Equal(got, want) {
				t.Fatalf("pages of %d of %v: %v, want %v", size, rows, got, want)
			}
		}
	}
}

func TestQueries(t *testing.T) {
	f := newFixture(t)
	for i, name := range []string{"b", "Ab", "c", "a"} {
		f.declare(name)
		f.publish(name, i)
	}
	for _, c := range []struct {
		q    Query
		want string
	}{
		{Query{}, "[Ab a b c] of 4"},
		{Query{Reverse: true, PageSize: 3}, "[c b a] of 4"},
		{Query{Sort: "ready", Page: 2, PageSize: 3}, "[a] of 4"},
		{Query{Name: "A"}, "[Ab a] of 2"},
		{Query{Name: "^[ab]$", Regex: true}, "[a b] of 2"},
		{Query{Page: math.MaxInt, PageSize: math.MaxInt}, "[] of 4"},
	} {
		l := must(f.Queues(f.root, c.q))
		var names []string
		for q := range l.Items {
			names = append(names, q.Name)
		}
		if got := fmt.Sprint(names, " of ", l.Filtered); got != c.want || l.Total != 4 {
			t.Errorf("%+v: %s and a total of %d, want %s", c.q, got, l.Total, c.want)
		}
	}
	for _, q := range []Query{{Sort: "colour"}, {Name: "(", Regex: true}, {Page: -1}, {VirtualHost: "none"}} {
		if _, err := f.Queues(f.root, q); err == nil {
			t.Errorf("%+v was accepted", q)
		}
	}
}

// processorTime returns the time that the process has run, which other processes of a busy machine do not add to.
func processorTime() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		panic(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

func reportCPU(b *testing.B, before time.Duration) {
	b.ReportMetric((processorTime()-before).Seconds()*1000/float64(b.N), "cpu-ms/op")
}

// BenchmarkQueues lists and samples 100,000 queues, each with a message and a policy.
func BenchmarkQueues(b *testing.B) {
	f := newFixture(b)
	f.put(object.KindPolicy, "/", "all", object.PolicySpec{Pattern: "^orders", Definition: object.Arguments{"max-length": 1000}})
	for i := range 100_000 {
		name := "orders.region-" + strconv.Itoa(i)
		f.declare(name)
		f.publish(name, 1+i%7/6)
	}
	runtime.GC()
	now := time.Now()
	sampleWith := func(sample func(time.Time)) func(*testing.B) {
		return func(b *testing.B) {
			defer reportCPU(b, processorTime())
			for b.Loop() {
				now = now.Add(SampleInterval)
				sample(now)
			}
		}
	}
	b.Run("idle sample", sampleWith(f.sampler.sampleQueues))
	b.Run("sample", sampleWith(f.sampler.sampleAll))
	b.Run("status", func(b *testing.B) {
		for b.Loop() {
			must(f.Status(f.root))
		}
	})
	for _, c := range []struct {
		name string
		q    Query
	}{
		{"page-by-name", Query{Sort: "name", PageSize: 100}},
		{"middle-page-by-ready", Query{Sort: "ready", Reverse: true, Page: 500, PageSize: 100}},
		{"page-by-rate", Query{Sort: "rates.publish", Reverse: true, PageSize: 100, History: true}},
		{"page-of-search", Query{Name: "n-12", PageSize: 100}},
		{"all", Query{}},
	} {
		b.Run(c.name, func(b *testing.B) {
			b.ReportAllocs()
			defer reportCPU(b, processorTime())
			for out := json.NewEncoder(io.Discard); b.Loop(); {
				must(f.Queues(f.root, c.q)).Items(func(q client.Queue) bool { return out.Encode(q) == nil })
			}
		})
	}
}
