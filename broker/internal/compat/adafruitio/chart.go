package adafruitio

import (
	"cmp"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/history"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

const (
	// chartRows bounds a chart of raw values, and one whose resolution the broker chooses.
	chartRows  = 640
	usualHours = 24
	maxHours   = 24 * 365 * 100
)

// resolutions are the lengths of a chart's intervals, in minutes.
var resolutions = []int{1, 5, 10, 30, 60, 120, 240, 480, 960}

// countField is the one field that an interval without numbers has.
const countField = "val_count"

var chartFields = map[string]func(*history.Interval) float64{
	"avg":      (*history.Interval).Average,
	"sum":      func(i *history.Interval) float64 { return i.Sum },
	"min":      func(i *history.Interval) float64 { return i.Min },
	"max":      func(i *history.Interval) float64 { return i.Max },
	"val":      func(i *history.Interval) float64 { return i.Last },
	countField: func(i *history.Interval) float64 { return float64(i.Count) },
}

type chart struct {
	Feed struct {
		ID   uint32 `json:"id"`
		Key  string `json:"key"`
		Name string `json:"name"`
	} `json:"feed"`
	Parameters chartParameters `json:"parameters"`
	Columns    [2]string       `json:"columns"`
	Data       [][2]any        `json:"data"`
}

type chartParameters struct {
	Start      time.Time `json:"start_time"`
	End        time.Time `json:"end_time"`
	Hours      int       `json:"hours"`
	Resolution int       `json:"resolution,omitempty"` // zero for raw values
	Field      string    `json:"field,omitempty"`
}

func (c *call) chartParameters() (p chartParameters, _ error) {
	r, noRange := c.timeRange()
	hours, noHours := c.number("hours")
	resolution, noResolution := c.number("resolution")
	if err := cmp.Or(noRange, noHours, noResolution); err != nil {
		return p, err
	}
	p.End = cmp.Or(r.To, time.Now().Truncate(time.Second).Add(time.Second)).UTC()
	p.Start = cmp.Or(r.From, p.End.Add(-time.Duration(min(cmp.Or(hours, usualHours), maxHours))*time.Hour)).UTC()
	length := p.End.Sub(p.Start)
	p.Hours, p.Resolution, p.Field = int(length.Round(time.Hour).Hours()), resolution, cmp.Or(c.query.Get("field"), "avg")
	for i := 0; resolution == 0 && i < len(resolutions) && length.Minutes() > float64(chartRows*p.Resolution); i++ {
		p.Resolution = resolutions[i]
	}
	switch {
	case length <= 0 || p.Start.Year() < 0 || p.End.Year() > 9999:
		return p, registry.Invalid("start_time must be before end_time, and both in the years 0 to 9999")
	case !slices.Contains(resolutions, p.Resolution):
		return p, registry.Invalid("resolution must be one of %v", resolutions)
	case chartFields[p.Field] == nil:
		return p, registry.Invalid("field must be avg, sum, min, max, val or val_count")
	case c.query.Get("raw") == "true":
		p.Resolution, p.Field = 0, ""
	}
	return p, nil
}

func getChart(c *call, p chartParameters) (any, error) {
	s, err := c.History.Get(c.ctx, c.topic)
	if err != nil {
		return nil, err
	}
	f, r := c.feedOf(s), history.Range{From: p.Start, To: p.End}
	out := chart{Parameters: p, Columns: [2]string{"date", cmp.Or(p.Field, "value")}, Data: [][2]any{}}
	out.Feed.ID, out.Feed.Key, out.Feed.Name = f.ID, f.Key, f.Name
	if p.Resolution == 0 {
		values, _, err := c.newest(r, history.ID{}, chartRows)
		for _, d := range slices.Backward(values) {
			out.Data = append(out.Data, [2]any{d.CreatedAt, d.Value})
		}
		return out, err
	}
	intervals, err := c.History.Aggregate(c.ctx, c.topic, r, time.Duration(p.Resolution)*time.Minute)
	for _, i := range intervals {
		if i.Numbers > 0 || p.Field == countField {
			out.Data = append(out.Data, [2]any{i.Start, formatNumber(chartFields[p.Field](&i))})
		}
	}
	return out, err
}
