package fleet_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/history"
)

func (s *site) appendTo(key string, points ...history.Point) []history.Point {
	s.Helper()
	stored, err := s.History.Append(s.Context(), history.Append{Key: key, Points: points})
	s.check(err)
	return stored
}

func (s *site) keep(key string, r history.Retention) {
	s.Helper()
	_, err := s.History.Configure(s.Context(), key, func(settings *history.Settings, _ bool) error {
		settings.Retention = r
		return nil
	})
	s.check(err)
}

func (s *site) pointsOf(key string, r history.Range, o history.Order, after history.ID) (all []history.Point) {
	s.Helper()
	for p, err := range s.History.Points(s.Context(), key, r, o, after) {
		s.check(err)
		all = append(all, p)
	}
	return all
}

// fill appends so many points with a value, in batches.
func (s *site) fill(key string, n int, value string) {
	s.Helper()
	for batch := range slices.Chunk(slices.Repeat([]history.Point{{Value: value}}, n), min(1000, 200_000/len(value))) {
		s.appendTo(key, batch...)
	}
}

// A seriesModel is a series as a sorted list, which it trims after every step.
type seriesModel struct {
	*site
	rng       *rand.Rand
	retention history.Retention
	points    []history.Point
}

const modelled = "modelled"

func TestHistoryAgainstAModel(t *testing.T) {
	for seed := range uint64(4) {
		t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) {
			withSite(t, func(s *site) {
				m := &seriesModel{site: s, rng: rand.New(rand.NewPCG(seed, 0))}
				m.configure()
				steps := []func(){m.append, m.append, m.append, m.append, m.removeRun, m.replace, m.wait, m.read, m.sumUp}
				for range 250 {
					if rare := []func(){m.configure, m.configure, m.restart, m.delete}; m.rng.IntN(25) == 0 {
						rare[m.rng.IntN(len(rare))]()
					} else {
						steps[m.rng.IntN(len(steps))]()
					}
					m.trim()
					m.compare()
				}
				s.check(s.History.Delete(s.Context(), modelled))
				if n := s.Host.Documents().Len(); n != 0 {
					t.Errorf("%d documents are left", n)
				}
			})
		})
	}
}

func (m *seriesModel) configure() {
	m.retention = history.Retention{
		MaxAgeSeconds: 60 + m.rng.Int64N(600), MaxPoints: m.rng.Int64N(2) * m.rng.Int64N(800), MaxBytes: m.rng.Int64N(2) * m.rng.Int64N(300_000),
	}
	m.keep(modelled, m.retention)
}

func (m *seriesModel) restart() {
	m.stop()
	m.start()
}

func (m *seriesModel) delete() {
	m.check(m.History.Delete(m.Context(), modelled))
	m.points = nil
	m.configure()
}

func (m *seriesModel) wait() { time.Sleep(time.Duration(m.rng.IntN(20_000)) * time.Millisecond) }

func (m *seriesModel) someTime() time.Time {
	return time.Now().Add(time.Second - time.Duration(m.rng.Int64N(1000*m.retention.MaxAgeSeconds))*time.Millisecond)
}

func (m *seriesModel) somePoint() history.Point {
	p := history.Point{Value: strconv.Itoa(m.rng.IntN(200) - 100)}
	switch m.rng.IntN(40) {
	case 0:
		p.Value = strings.Repeat("x", m.rng.IntN(20_000))
	case 1, 2, 3, 4, 5, 6, 7, 8, 9, 10:
		p.Value, p.Attributes = strings.Repeat("y", m.rng.IntN(1500)), history.AttributesOf(map[string]string{"lat": p.Value})
	}
	return p
}

func (m *seriesModel) append() {
	points, areLate := make([]history.Point, 1+m.rng.IntN(2)*m.rng.IntN(60)), m.rng.IntN(2) == 0
	for i := range points {
		if points[i] = m.somePoint(); areLate {
			points[i].Millis = m.someTime().UnixMilli()
		}
	}
	for i, p := range m.appendTo(modelled, points...) {
		if points[i].Number = p.Number; !areLate {
			points[i].Millis = time.Now().UnixMilli()
		}
	}
	m.points = append(m.points, points...)
	slices.SortStableFunc(m.points, func(a, b history.Point) int { return int(a.Millis - b.Millis) })
}

// removeRun removes neighbours, often at an end, so that blocks become empty.
func (m *seriesModel) removeRun() {
	n := min(m.rng.IntN(50), len(m.points))
	from := [...]int{0, len(m.points) - n, m.rng.IntN(len(m.points) - n + 1)}[m.rng.IntN(3)]
	for _, i := range m.rng.Perm(n) {
		want := m.points[from+i]
		if got, err := m.History.Remove(m.Context(), modelled, want.ID); got != want || err != nil {
			m.Fatalf("removing %s gives %s: %v", want, got, err)
		}
		if _, err := m.History.Point(m.Context(), modelled, want.ID); errcode.CodeOf(err) != errcode.NotFound {
			m.Fatalf("the removed point %s gives %v", want, err)
		}
	}
	m.points = slices.Delete(m.points, from, from+n)
}

func (m *seriesModel) replace() {
	if len(m.points) > 0 {
		old, p := &m.points[m.rng.IntN(len(m.points))], m.somePoint()
		old.Value, old.Attributes = p.Value, p.Attributes
		m.check(m.History.Replace(m.Context(), modelled, *old))
	}
}

func (m *seriesModel) bytes() (n int64) {
	for _, p := range m.points {
		n += int64(p.Size())
	}
	return n
}

func (m *seriesModel) trim() {
	r, bytes := m.retention.WithDefaults(), m.bytes()
	for n := int64(len(m.points)); n > 0; n-- {
		if time.Since(m.points[0].Time()).Milliseconds() <= 1000*r.MaxAgeSeconds && (r.MaxPoints == 0 || n <= r.MaxPoints) && (n == 1 || bytes <= r.MaxBytes) {
			return
		}
		bytes, m.points = bytes-int64(m.points[0].Size()), m.points[1:]
	}
}

func (m *seriesModel) compare() {
	s := must(m.History.Get(m.Context(), modelled))
	n := len(m.points)
	if s.Points != int64(n) || s.Bytes != m.bytes() || n > 0 && (s.Last != m.points[n-1] || !s.Oldest.Equal(m.points[0].Time())) {
		m.Fatalf("the series has %d points with %d bytes from %v to %s, want %d with %d", s.Points, s.Bytes, s.Oldest, s.Last, n, m.bytes())
	}
	if got := m.pointsOf(modelled, history.Range{}, history.OldestFirst, history.ID{}); !slices.Equal(got, m.points) {
		m.Fatalf("the series has\n%s, want\n%s", got, m.points)
	}
}

func (m *seriesModel) someRange() (r history.Range, in []history.Point) {
	r.From = m.someTime().Truncate(time.Millisecond)
	r.To = r.From.Add(time.Duration(m.rng.IntN(300)) * time.Second)
	return r, slices.DeleteFunc(slices.Clone(m.points), func(p history.Point) bool { return p.Time().Before(r.From) || !p.Time().Before(r.To) })
}

func (m *seriesModel) read() {
	r, want := m.someRange()
	if n := must(m.History.Count(m.Context(), modelled, r)); n != int64(len(want)) {
		m.Fatalf("the range counts %d points, want %d", n, len(want))
	}
	for _, order := range []history.Order{history.OldestFirst, history.NewestFirst} {
		var after history.ID
		skipped := m.rng.IntN(len(want) + 1)
		if skipped > 0 {
			after = must(history.ParseID(want[skipped-1].String()))
		}
		if got := m.pointsOf(modelled, r, order, after); !slices.Equal(got, want[skipped:]) {
			m.Fatalf("behind %s there are\n%s, want\n%s", after, got, want[skipped:])
		}
		slices.Reverse(want)
	}
}

func (m *seriesModel) sumUp() {
	const length = 10 * time.Second
	var want []history.Interval
	r, points := m.someRange()
	for _, p := range points {
		if start := p.Time().Truncate(length); len(want) == 0 || want[len(want)-1].Start != start {
			want = append(want, history.Interval{Start: start})
		}
		i := &want[len(want)-1]
		i.Count++
		if n, err := strconv.Atoi(p.Value); err == nil {
			x := float64(n)
			if i.Numbers++; i.Numbers == 1 || x < i.Min {
				i.Min = x
			}
			if i.Numbers == 1 || x > i.Max {
				i.Max = x
			}
			i.Sum, i.Last = i.Sum+x, x
		}
	}
	if got := must(m.History.Aggregate(m.Context(), modelled, r, length)); !slices.Equal(got, want) {
		m.Fatalf("the intervals are\n%v, want\n%v", got, want)
	}
}

func TestIdleSeriesLeaveTheDisk(t *testing.T) {
	withSite(t, func(s *site) {
		s.fill("idle", 3000, strings.Repeat("x", 1000)) // more than one transaction removes
		s.keep("idle", history.Retention{MaxAgeSeconds: 60})
		s.appendTo("brief", history.NewPoint(time.Now().Add(time.Minute-history.DefaultMaxAge), "old", nil))
		s.appendTo("lasting", history.Point{Value: "new"})
		time.Sleep(history.SweepInterval + time.Second)
		var keys []string
		for series, err := range s.History.All(s.Context(), "", "") {
			s.check(err)
			keys = append(keys, fmt.Sprint(series.Key, " ", series.Points))
		}
		if documents := s.Host.Documents().Len(); documents != 2 || !slices.Equal(keys, []string{"idle 0", "lasting 1"}) || s.service.History.Removed.Load() != 3001 {
			t.Errorf("%d documents are left for %q, and %d points are removed", documents, keys, s.service.History.Removed.Load())
		}
	})
}

func TestLongSeriesAreCutAndDeletedInSteps(t *testing.T) {
	withSite(t, func(s *site) {
		s.fill("long", 9000, strings.Repeat("x", 1000))
		s.keep("long", history.Retention{MaxPoints: 4000})
		if first := must(s.History.First(s.Context(), "long", history.OldestFirst)); first.Number != 5001 {
			t.Errorf("the oldest point has the number %d", first.Number)
		}
		s.check(s.History.Delete(s.Context(), "long"))
		if _, err := s.History.Get(s.Context(), "long"); errcode.CodeOf(err) != errcode.NotFound || s.Host.Documents().Len() != 0 {
			t.Errorf("%d documents are left: %v", s.Host.Documents().Len(), err)
		}
	})
}

func TestPointsArePackedInWhateverOrderTheyCome(t *testing.T) {
	for _, step := range []time.Duration{time.Second, -time.Second} {
		withSite(t, func(s *site) {
			const n = 5000
			for i := range n {
				s.appendTo("packed", history.NewPoint(time.Now().Add(time.Duration(i)*step), "21.5", nil))
			}
			if store := s.Host.Documents(); store.Len() > 10 || store.Bytes() > 12*n {
				t.Errorf("%d points at steps of %v take %d documents with %d bytes", n, step, store.Len(), store.Bytes())
			}
		})
	}
}

func TestAppendsShareCommitsAndNotTheirFaults(t *testing.T) {
	withSite(t, func(s *site) {
		const clients = 100
		var running sync.WaitGroup
		for _, hasFaults := range []bool{false, true} {
			release := make(chan struct{})
			commits := s.service.History.Commits.Load()
			for i := range clients {
				running.Go(func() {
					a := history.Append{Key: "shared", Points: []history.Point{{Value: strconv.Itoa(i)}}}
					a.Notify = func(history.Sender, history.Settings, []history.Point) { <-release }
					if hasFaults && i%10 == 9 {
						a.Points[0].Millis = 1
					}
					if stored, err := s.History.Append(s.Context(), a); (err != nil) != (a.Points[0].Millis == 1) || err == nil && stored[0].Value != strconv.Itoa(i) {
						t.Errorf("client %d gets %v: %v", i, stored, err)
					}
				})
				synctest.Wait()
			}
			close(release)
			running.Wait()
			if n := s.service.History.Commits.Load() - commits; !hasFaults && n != 2 {
				t.Errorf("the appends take %d commits, want one for the first and one for the others", n)
			}
		}
		if n := must(s.History.Count(s.Context(), "shared", history.Range{})); n != 2*clients-clients/10 {
			t.Errorf("the series has %d points", n)
		}
	})
}

func TestHistoryRefusesWhatIsBeyondItsLimits(t *testing.T) {
	withSite(t, func(s *site) {
		one := func(at time.Time, value string, attributes map[string]string) []history.Point {
			return []history.Point{{Value: "valid"}, history.NewPoint(at, value, attributes)}
		}
		for want, a := range map[string]history.Append{
			"control characters":       {Key: "a\nb", Points: one(time.Time{}, "", nil)},
			"1 to 1000 points":         {Key: "k", Points: make([]history.Point, 1001)},
			"larger than the limit":    {Key: "k", Points: one(time.Time{}, strings.Repeat("x", history.MaxValueBytes+1), nil)},
			"UTF-8":                    {Key: "k", Points: one(time.Time{}, "\xff", nil)},
			"attributes":               {Key: "k", Points: one(time.Time{}, "", map[string]string{"a": strings.Repeat("x", 300)})},
			"older than the retention": {Key: "k", Points: one(time.Unix(0, 0), "", nil)},
			"a day ahead":              {Key: "k", Points: one(time.Now().Add(25*time.Hour), "", nil)},
		} {
			if _, err := s.History.Append(s.Context(), a); errcode.CodeOf(err) != errcode.Invalid || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		}
		if n := s.Host.Documents().Len(); n != 0 {
			t.Errorf("refused appends have left %d documents", n)
		}
		for i := range history.MaxIntervals + 1 {
			s.appendTo("k", history.NewPoint(time.Now().Add(time.Duration(i)*time.Second), "1", nil))
		}
		if _, err := s.History.Aggregate(s.Context(), "k", history.Range{}, time.Second); errcode.CodeOf(err) != errcode.TooMany {
			t.Errorf("too many intervals give %v", err)
		}
	})
}

func TestAppendSetsTheRetention(t *testing.T) {
	withSite(t, func(s *site) {
		for i, step := range []struct {
			most int64
			want int
		}{{2, 1}, {2, 2}, {2, 2}, {10, 3}, {1, 1}} {
			a := history.Append{Key: "k", Points: []history.Point{{Value: "v"}}, Retention: &history.Retention{MaxPoints: step.most}}
			must(s.History.Append(s.Context(), a))
			if got := must(s.History.Get(s.Context(), "k")); got.Points != int64(step.want) || got.MaxPoints != step.most {
				s.Errorf("step %d: %+v", i, got)
			}
		}
	})
}
