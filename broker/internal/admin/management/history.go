package management

import (
	"context"
	"iter"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/history"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

func describePoint(p history.Point) (id string, _ client.Point) {
	id = p.String()
	return id, client.Point{ID: id, Time: p.Time(), Value: p.Value, Attributes: p.Attributes.Map()}
}

func describeSeries(s history.Series) (name string, _ client.Series) {
	out := client.Series{Name: s.Key, Retention: client.Retention(s.WithDefaults()), Annotations: s.Annotations, Points: s.Points, Bytes: s.Bytes, Oldest: s.Oldest}
	if s.Points > 0 {
		_, last := describePoint(s.Last)
		out.Last = &last
	}
	return s.Key, out
}

// ListSeries returns a page of the series.
func (f *Fleet) ListSeries(ctx context.Context, q client.FleetQuery) (client.FleetPage[client.Series], error) {
	from := func(after string) iter.Seq2[history.Series, error] { return f.fleet.History.All(ctx, q.Prefix, after) }
	return readPage(f, client.FleetQuery{After: q.After, Count: q.Count}, from, describeSeries)
}

// Series returns the state of a series.
func (f *Fleet) Series(ctx context.Context, name string) (client.Series, error) {
	s, err := f.fleet.History.Get(ctx, name)
	if err != nil {
		return client.Series{}, err
	}
	_, out := describeSeries(s)
	return counted(f, out)
}

// PutSeries changes the retention of a series, and creates the series if necessary.
func (e FleetEditor) PutSeries(ctx context.Context, name string, change client.RetentionChange) (client.Declared, error) {
	var created bool
	s, err := e.fleet.History.Configure(ctx, name, func(s *history.Settings, exists bool) error {
		for field, value := range map[*int64]*int64{&s.MaxAgeSeconds: change.MaxAgeSeconds, &s.MaxPoints: change.MaxPoints, &s.MaxBytes: change.MaxBytes} {
			if value != nil {
				*field = *value
			}
		}
		created = !exists
		return nil
	})
	if err != nil {
		return client.Declared{}, err
	}
	return e.recordPut("series", name, created, "maxAgeSeconds", s.MaxAgeSeconds, "maxPoints", s.MaxPoints, "maxBytes", s.MaxBytes), nil
}

// DeleteSeries deletes a series with its points.
func (e FleetEditor) DeleteSeries(ctx context.Context, name string) error {
	err := e.fleet.History.Delete(ctx, name)
	return e.recordUnless(err, "series deleted", name)
}

// Points returns a page of the points of a series.
func (f *Fleet) Points(ctx context.Context, name string, q client.PointQuery) (page client.FleetPage[client.Point], err error) {
	var after history.ID
	if q.After != "" {
		if after, err = history.ParseID(q.After); err != nil {
			return page, err
		}
	}
	from := func(string) iter.Seq2[history.Point, error] {
		return f.fleet.History.Points(ctx, name, history.Range(q.TimeRange), history.Order(q.OldestFirst), after)
	}
	return readPage(f, client.FleetQuery{Count: q.Count}, from, describePoint)
}

// AppendPoints adds points to a series. Like messages, they are not in the audit log.
func (e FleetEditor) AppendPoints(ctx context.Context, name string, in client.Points) (out client.PointIDs, err error) {
	points := make([]history.Point, len(in.Points))
	for i, p := range in.Points {
		if p.ID != "" {
			return out, registry.Invalid("points[%d]: the broker gives a point its id: leave it out", i)
		}
		points[i] = history.NewPoint(p.Time, p.Value, p.Attributes)
	}
	points, err = e.fleet.History.Append(ctx, history.Append{Key: name, Points: points})
	for _, p := range points {
		out.IDs = append(out.IDs, p.String())
	}
	return out, err
}

// Point returns a point of a series.
func (f *Fleet) Point(ctx context.Context, name, id string) (client.Point, error) {
	at, err := history.ParseID(id)
	if err != nil {
		return client.Point{}, err
	}
	p, err := f.fleet.History.Point(ctx, name, at)
	if err != nil {
		return client.Point{}, err
	}
	_, out := describePoint(p)
	return counted(f, out)
}

// ReplacePoint gives a point another value and other attributes.
func (e FleetEditor) ReplacePoint(ctx context.Context, name, id string, p client.Point) error {
	at, err := history.ParseID(id)
	if err != nil {
		return err
	}
	if p.ID != "" && p.ID != id || !p.Time.IsZero() && !p.Time.Equal(at.Time()) {
		return registry.Invalid("the id and the time of a point cannot change: delete it, and append another")
	}
	err = e.fleet.History.Replace(ctx, name, history.Point{ID: at, Value: p.Value, Attributes: history.AttributesOf(p.Attributes)})
	return e.recordUnless(err, "point replaced", name, "id", id)
}

// DeletePoint deletes a point of a series.
func (e FleetEditor) DeletePoint(ctx context.Context, name, id string) error {
	at, err := history.ParseID(id)
	if err != nil {
		return err
	}
	_, err = e.fleet.History.Remove(ctx, name, at)
	return e.recordUnless(err, "point deleted", name, "id", id)
}

// Intervals sums up a range of a series.
func (f *Fleet) Intervals(ctx context.Context, name string, r client.TimeRange, length time.Duration) (client.Intervals, error) {
	all, err := f.fleet.History.Aggregate(ctx, name, history.Range(r), length)
	if err != nil {
		return client.Intervals{}, err
	}
	out := client.Intervals{Intervals: make([]client.Interval, len(all))}
	for i, in := range all {
		out.Intervals[i] = client.Interval{Start: in.Start, Count: in.Count, Numbers: in.Numbers, Avg: in.Average(), Sum: in.Sum, Min: in.Min, Max: in.Max, Last: in.Last}
	}
	return counted(f, out)
}
