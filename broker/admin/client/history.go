package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// A SeriesKey names a series of the history.
type SeriesKey struct{ VirtualHost, Name string }

func (k SeriesKey) values(pairs ...string) url.Values {
	return valuesOf(append(pairs, "vhost", k.VirtualHost, "name", k.Name)...)
}

// A Series is points in the order of their times. In a list, Points, Bytes and Oldest may include points that the retention has ended
// within the last minutes.
type Series struct {
	Name string `json:"name"`
	// Retention is the one that applies, with its defaults.
	Retention   Retention         `json:"retention"`
	Annotations map[string]string `json:"annotations,omitempty"` // what a dialect keeps with the series
	Points      int64             `json:"points"`
	Bytes       int64             `json:"bytes"`
	// Oldest is the time of the oldest point, and Last is the newest point. A series without points has neither.
	Oldest time.Time `json:"oldest,omitzero"`
	Last   *Point    `json:"last,omitempty"`
}

// Retention limits the points of a series. The oldest points are removed first.
type Retention struct {
	// MaxAgeSeconds is zero for 30 days.
	MaxAgeSeconds int64 `json:"maxAgeSeconds,omitempty"`
	// MaxPoints is zero for no limit.
	MaxPoints int64 `json:"maxPoints,omitempty"`
	// MaxBytes is zero for 64 MiB.
	MaxBytes int64 `json:"maxBytes,omitempty"`
}

// A RetentionChange sets the fields of a Retention that are not nil.
type RetentionChange struct {
	MaxAgeSeconds *int64 `json:"maxAgeSeconds,omitempty"` // zero is 30 days
	MaxPoints     *int64 `json:"maxPoints,omitempty"`     // zero is no limit
	MaxBytes      *int64 `json:"maxBytes,omitempty"`      // zero is 64 MiB
}

// A Point is a value at a time.
type Point struct {
	// ID is given by the broker.
	ID string `json:"id,omitempty"`
	// Time is kept in milliseconds. A new point without one gets the present time.
	Time       time.Time         `json:"time,omitzero"`
	Value      string            `json:"value"`
	Attributes map[string]string `json:"attributes,omitempty"` // small texts, such as a location
}

// Points are the points of an append.
type Points struct {
	Points []Point `json:"points"`
}

// PointIDs are the ids of appended points, in the order of the request.
type PointIDs struct {
	IDs []string `json:"ids"`
}

// A TimeRange has the times from one up to another, which is excluded. A zero time leaves its side open.
type TimeRange struct{ From, To time.Time }

func (r TimeRange) pairs(more ...string) []string {
	text := func(t time.Time) string {
		if t.IsZero() {
			return ""
		}
		return t.Format(time.RFC3339Nano)
	}
	return append(more, "from", text(r.From), "to", text(r.To))
}

// A PointQuery selects a page of points. The newest come first unless it has OldestFirst.
type PointQuery struct {
	TimeRange
	OldestFirst bool
	// After and Count are those of FleetQuery.
	After string
	Count int
}

// An Interval sums up the points of a stretch of time.
type Interval struct {
	Start time.Time `json:"start"`
	Count int64     `json:"count"`
	// Numbers counts the values that are numbers. The other fields are about those, and zero without any.
	Numbers int64   `json:"numbers"`
	Avg     float64 `json:"avg"`
	Sum     float64 `json:"sum"`
	Min     float64 `json:"min"`
	Max     float64 `json:"max"`
	Last    float64 `json:"last"`
}

// Intervals are the intervals that have points, from the oldest on.
type Intervals struct {
	Intervals []Interval `json:"intervals"`
}

// ListSeries returns a page of the series of a virtual host. The query may have a Prefix.
func (c *Client) ListSeries(ctx context.Context, q FleetQuery) (FleetPage[Series], error) {
	return listFleet[Series](ctx, c, "/v1/series/list", q)
}

// Series returns the state of a series.
func (c *Client) Series(ctx context.Context, k SeriesKey) (Series, error) {
	return ask[Series](ctx, c, http.MethodGet, "/v1/series", k.values(), nil)
}

// SetRetention changes the retention of a series, which it creates if necessary. Points beyond the retention are gone for good.
func (c *Client) SetRetention(ctx context.Context, k SeriesKey, change RetentionChange) (Declared, error) {
	return ask[Declared](ctx, c, http.MethodPut, "/v1/series", k.values(), change)
}

// DeleteSeries deletes a series with its points.
func (c *Client) DeleteSeries(ctx context.Context, k SeriesKey) error {
	return c.do(ctx, http.MethodDelete, "/v1/series", k.values(), nil)
}

// Points returns a page of the points of a series.
func (c *Client) Points(ctx context.Context, k SeriesKey, q PointQuery) (FleetPage[Point], error) {
	pairs := q.pairs("oldestFirst", strconv.FormatBool(q.OldestFirst), "after", q.After, "count", strconv.Itoa(q.Count))
	return ask[FleetPage[Point]](ctx, c, http.MethodGet, "/v1/series/points", k.values(pairs...), nil)
}

// AppendPoints adds all points to a series or none, and returns their ids when they are durable. It creates the series if necessary.
func (c *Client) AppendPoints(ctx context.Context, k SeriesKey, points ...Point) ([]string, error) {
	out, err := ask[PointIDs](ctx, c, http.MethodPost, "/v1/series/points", k.values(), Points{points})
	return out.IDs, err
}

// Point returns the point with an id.
func (c *Client) Point(ctx context.Context, k SeriesKey, id string) (Point, error) {
	return ask[Point](ctx, c, http.MethodGet, "/v1/series/point", k.values("point", id), nil)
}

// ReplacePoint gives the point with an id another value and other attributes. Its time cannot change.
func (c *Client) ReplacePoint(ctx context.Context, k SeriesKey, p Point) error {
	return c.do(ctx, http.MethodPut, "/v1/series/point", k.values("point", p.ID), p)
}

// DeletePoint deletes the point with an id.
func (c *Client) DeletePoint(ctx context.Context, k SeriesKey, id string) error {
	return c.do(ctx, http.MethodDelete, "/v1/series/point", k.values("point", id), nil)
}

// Intervals sums up a range of a series. The intervals begin at multiples of their length since 1970.
func (c *Client) Intervals(ctx context.Context, k SeriesKey, r TimeRange, seconds int) ([]Interval, error) {
	out, err := ask[Intervals](ctx, c, http.MethodGet, "/v1/series/intervals", k.values(r.pairs("seconds", strconv.Itoa(seconds))...), nil)
	return out.Intervals, err
}
