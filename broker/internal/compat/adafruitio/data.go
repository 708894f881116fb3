package adafruitio

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/history"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

// A page of data ends after its limit of points, or when they have maxPageBytes.
const (
	maxPage      = 1000
	maxPageBytes = 256 << 10
)

func postValue(c *call, v sentValue) (any, error) {
	stored, err := c.post([]sentValue{v})
	if err != nil {
		return nil, err
	}
	return stored[0], nil
}

func postBatch(c *call, values []sentValue) (any, error) { return c.post(values) }

func (c *call) post(values []sentValue) (_ []datum, err error) {
	if len(values) > history.MaxAppendPoints {
		return nil, registry.Invalid("a batch can have at most %d values", history.MaxAppendPoints)
	}
	points := make([]history.Point, len(values))
	for i := range values {
		if points[i], err = values[i].point(); err != nil {
			return nil, err
		}
	}
	if err := c.charge(len(points)); err != nil {
		return nil, err
	}
	return c.store(c.key, points)
}

// point returns the point that the last segment of the path stands for.
func (c *call) point() (history.Point, error) {
	switch c.last {
	case "first":
		return c.History.First(c.ctx, c.topic, history.OldestFirst)
	case "last", "retain":
		return c.History.First(c.ctx, c.topic, history.NewestFirst)
	case "next":
		return c.History.Next(c.ctx, c.topic)
	case "previous":
		s, err := c.History.Get(c.ctx, c.topic)
		if err == nil && s.Cursor == (history.ID{}) {
			err = errcode.Errorf(errcode.NotFound, "feed %q has no previous value: ask for the next first", c.key)
		}
		if err != nil {
			return history.Point{}, err
		}
		return c.History.Point(c.ctx, c.topic, s.Cursor)
	}
	id, err := c.id()
	if err != nil {
		return history.Point{}, err
	}
	return c.History.Point(c.ctx, c.topic, id)
}

func (c *call) id() (history.ID, error) {
	id, err := history.ParseID(c.last)
	if err != nil {
		return id, errcode.Wrap(errcode.NotFound, err.Error(), err)
	}
	return id, nil
}

func getValue(c *call) (any, error) {
	p, err := c.point()
	return c.datumOf(c.key, p), err
}

func getRetained(c *call) (any, error) {
	p, err := c.point()
	d := c.datumOf(c.key, p)
	c.response.Header, c.response.Body = http.Header{"Content-Type": {"text/csv"}}, append(d.csv(), '\n')
	return nil, err
}

// updateValue keeps the parts of a point that the request leaves out.
func updateValue(c *call, id history.ID) (any, error) {
	before, err := c.History.Point(c.ctx, c.topic, id)
	at := locationIn(before)
	v := sentValue{Value: new(text(before.Value)), sentLocation: sentLocation{text(at.Lat), text(at.Lon), text(at.Ele)}}
	if err = cmp.Or(err, c.decode("datum", &v)); err != nil {
		return nil, err
	}
	after, err := v.point()
	if err != nil {
		return nil, err
	}
	if after.Millis != 0 && after.Time().Unix() != id.Time().Unix() {
		return nil, registry.Invalid("created_at cannot change: delete the value, and send another")
	}
	after.ID = id
	return c.datumOf(c.key, after), c.History.Replace(c.ctx, c.topic, after)
}

func deleteValue(c *call, id history.ID) (any, error) {
	p, err := c.History.Remove(c.ctx, c.topic, id)
	return c.datumOf(c.key, p), err
}

// timeRange returns the range of the parameters start_time and end_time.
func (c *call) timeRange() (history.Range, error) {
	from, noStart := parseTime("start_time", c.query.Get("start_time"))
	to, noEnd := parseTime("end_time", c.query.Get("end_time"))
	return history.Range{From: from, To: to}, cmp.Or(noStart, noEnd)
}

// number returns a parameter that is a positive whole number; zero if it is missing.
func (c *call) number(name string) (int, error) {
	sent := c.query.Get(name)
	n, err := strconv.ParseUint(cmp.Or(sent, "0"), 10, 31)
	if err != nil || n == 0 && sent != "" {
		return 0, registry.Invalid("%s must be a whole number above 0, and is %.40q", name, sent)
	}
	return int(n), nil
}

// newest returns the newest points of a range before an id, which may be zero.
func (c *call) newest(r history.Range, before history.ID, limit int) (page []datum, hasMore bool, _ error) {
	page, bytes := []datum{}, 0
	for p, err := range c.History.Points(c.ctx, c.topic, r, history.NewestFirst, before) {
		if err != nil || len(page) == limit || bytes >= maxPageBytes {
			return page, true, err
		}
		page, bytes = append(page, c.datumOf(c.key, p)), bytes+p.Size()
	}
	return page, false, nil
}

func listData(c *call) (any, error) {
	var before history.ID
	r, noRange := c.timeRange()
	limit, err := c.number("limit")
	if err == nil && c.query.Has("before") {
		before, err = history.ParseID(c.query.Get("before"))
	}
	if err = cmp.Or(noRange, err); err != nil {
		return nil, err
	}
	limit = min(cmp.Or(limit, maxPage), maxPage)
	page, hasMore, err := c.newest(r, before, limit)
	if err != nil {
		return nil, err
	}
	h := http.Header{"X-Pagination-Count": {strconv.Itoa(len(page))}, "X-Pagination-Limit": {strconv.Itoa(limit)}}
	if before == (history.ID{}) || r == (history.Range{}) { // counting a range reads all of it, which each further page would repeat
		if total, err := c.History.Count(c.ctx, c.topic, r); err == nil { // a page is of use without it
			h.Set("X-Pagination-Total", strconv.FormatInt(total, 10))
		}
	}
	if h.Set("Link", fmt.Sprintf(`<%s>;rel="first"`, c.pageBefore(""))); hasMore {
		// The Python library takes the link behind rel="next", and all others the link in front of it.
		h.Set("Link", fmt.Sprintf(`<%s>;rel="next", <%[1]s>;rel="next"`, c.pageBefore(page[len(page)-1].ID)))
	}
	c.response.Header = h
	return page, nil
}

// pageBefore returns the link to a page of the request's list. It never has the key.
func (c *call) pageBefore(id string) string {
	query := url.Values{}
	for name, value := range map[string]string{"before": id, "limit": c.query.Get("limit"), "start_time": c.query.Get("start_time"), "end_time": c.query.Get("end_time")} {
		if value != "" {
			query.Set(name, value)
		}
	}
	return (&url.URL{Path: "/api/v2/" + c.topic + "/data", RawQuery: query.Encode()}).String()
}
