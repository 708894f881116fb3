package httpapi

import (
	"net/http"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
)

// time returns the zero time for a missing parameter.
func (p *parameters) time(name string) time.Time {
	text := p.Get(name)
	t, err := time.Parse(time.RFC3339, text)
	if text != "" && err != nil && p.err == nil {
		p.err = failf(http.StatusBadRequest, "%s: %q is not a time such as 2030-01-31T12:00:00Z", name, text)
	}
	return t
}

func (p *parameters) timeRange() client.TimeRange {
	return client.TimeRange{From: p.time("from"), To: p.time("to")}
}

func readPoints(f reader, r fleetRequest) (client.FleetPage[client.Point], error) {
	p := parameters{Values: r.parameters}
	q := client.PointQuery{TimeRange: p.timeRange(), OldestFirst: p.flag("oldestFirst"), After: r.page.After, Count: r.page.Count}
	if p.err != nil {
		return client.FleetPage[client.Point]{}, p.err
	}
	return f.Points(r.context(), r.Name, q)
}

func readIntervals(f reader, r fleetRequest) (client.Intervals, error) {
	p := parameters{Values: r.parameters}
	between, length := p.timeRange(), time.Duration(p.number("seconds"))*time.Second
	if p.err != nil {
		return client.Intervals{}, p.err
	}
	return f.Intervals(r.context(), r.Name, between, length)
}

func getPoint(f reader, r fleetRequest) (client.Point, error) {
	return f.Point(r.context(), r.Name, r.parameters.Get("point"))
}

func replacePoint(e editor, r fleetRequest, p client.Point) (done, error) {
	return done{}, e.ReplacePoint(r.context(), r.Name, r.parameters.Get("point"), p)
}

func deletePoint(e editor, r fleetRequest) error {
	return e.DeletePoint(r.context(), r.Name, r.parameters.Get("point"))
}

func deleteSeries(e editor, r fleetRequest) error { return e.DeleteSeries(r.context(), r.Name) }
