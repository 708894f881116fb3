package manage

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/internal/spec"
)

var seriesTable = layout[client.Series]{
	columns: "NAME POINTS SIZE UPDATED VALUE", key: "NAME",
	row: func(s client.Series) []any {
		last := cmp.Or(s.Last, &client.Point{})
		return []any{s.Name, s.Points, size(s.Bytes), unlessNever(last.Time), last.Value}
	},
}

var pointTable = layout[client.Point]{
	columns: "ID TIME VALUE ATTRIBUTES", key: "ID",
	row: func(p client.Point) []any { return []any{p.ID, exact(p.Time), p.Value, pairsText(p.Attributes)} },
}

var intervalTable = layout[client.Interval]{
	columns: "START COUNT AVG MIN MAX SUM LAST", key: "START",
	row: func(i client.Interval) []any {
		row := []any{exact(i.Start), i.Count}
		for _, x := range [...]float64{i.Avg, i.Min, i.Max, i.Sum, i.Last} {
			if i.Numbers == 0 {
				row = append(row, "")
			} else {
				row = append(row, strconv.FormatFloat(x, 'g', 10, 64))
			}
		}
		return row
	},
}

var seriesNames = pager[client.Series]((*client.Client).ListSeries).names(func(s client.Series) string { return s.Name })

func (c *call) series(name string) client.SeriesKey {
	return client.SeriesKey{VirtualHost: c.vhost(), Name: name}
}

func history() verb {
	list := &fleetList[client.Series]{layout: seriesTable, noun: "series", from: (*client.Client).ListSeries, filters: byPrefix}
	return subject("history", "List, read, sum up, write and delete series of points", list.verb(),
		showSeries(), listPoints(), listIntervals(), appendPoint(), keepPoints(), deletePoints(), deleteSeries())
}

func showSeries() verb {
	return verb{
		use: "show SERIES", short: "Show a series with its retention and its last point", complete: []completer{seriesNames},
		run: func(ctx context.Context, c *call, args []string) error {
			s, err := c.Client.Series(ctx, c.series(args[0]))
			if err != nil {
				return err
			}
			r, last := s.Retention, cmp.Or(s.Last, &client.Point{})
			return c.describe(s, field{"Series", s.Name}, field{"Vhost", c.vhost()}, field{"Points", s.Points}, field{"Size", size(s.Bytes)},
				field{"Oldest", unlessNever(s.Oldest)}, field{"Newest", unlessNever(last.Time)}, field{"Last value", last.Value},
				field{"Max age", (time.Duration(r.MaxAgeSeconds) * time.Second).String()}, field{"Max points", unlessZero(int(r.MaxPoints))},
				field{"Max size", size(r.MaxBytes)}, field{"Annotations", pairsText(s.Annotations)})
		},
	}
}

// parseTime parses a time, or how long ago it was.
func parseTime(s string) (time.Time, error) {
	if ago, err := spec.ParseDuration(s); err == nil {
		return time.Now().Add(-ago), nil
	}
	t, err := time.Parse(time.RFC3339, s)
	if err != nil {
		return t, errors.New("want a time such as 2030-01-31T12:00:00Z, or how long ago, such as 90m")
	}
	return t, nil
}

func addRangeFlags(set *pflag.FlagSet, r *client.TimeRange) {
	set.Func("from", "only points from `TIME` on; a duration means so long ago", parseInto(&r.From, parseTime))
	set.Func("to", "only points before `TIME`; a duration means so long ago", parseInto(&r.To, parseTime))
}

func listPoints() verb {
	var q client.PointQuery
	list := &fleetList[client.Point]{layout: pointTable, noun: "points", filters: func(set *pflag.FlagSet, _ *client.FleetQuery) {
		addRangeFlags(set, &q.TimeRange)
		set.BoolVar(&q.OldestFirst, "oldest-first", false, "begin with the oldest point")
	}}
	v := list.verb()
	v.use, v.short, v.complete = "points SERIES", "List the points of a series, the newest first", []completer{seriesNames}
	v.example = "  turnstone history points plant/1/temperature --from 24h -o csv"
	v.run = func(ctx context.Context, c *call, args []string) error {
		list.from = func(cl *client.Client, ctx context.Context, page client.FleetQuery) (client.FleetPage[client.Point], error) {
			q.After, q.Count = page.After, page.Count
			return cl.Points(ctx, c.series(args[0]), q)
		}
		return list.run(ctx, c, nil)
	}
	return v
}

func listIntervals() verb {
	var r client.TimeRange
	every := time.Hour
	return verb{
		use: "intervals SERIES", short: "Sum up the points of a series by interval", complete: []completer{seriesNames}, formats: []format{formatCSV},
		example: "  turnstone history intervals plant/1/temperature --from 24h --every 15m",
		flags: func(set *pflag.FlagSet) {
			addRangeFlags(set, &r)
			set.Func("every", "`DURATION` of an interval (default 1h)", durationFlag(&every))
		},
		run: func(ctx context.Context, c *call, args []string) error {
			if every < time.Second || every%time.Second != 0 {
				return Usagef("--every: want whole seconds, such as 30s or 2h")
			}
			all, err := c.Client.Intervals(ctx, c.series(args[0]), r, int(every.Seconds()))
			if err != nil {
				return err
			}
			return intervalTable.show(c.printer, selection{}, eachOf(all), "no points found in "+c.named("series", args[0]))
		},
	}
}

func appendPoint() verb {
	var p client.Point
	return verb{
		use: "append SERIES VALUE", short: "Append a point to a series", long: "The series is created if it does not exist.", complete: []completer{seriesNames},
		example: "  turnstone history append plant/1/temperature 21.5\n  turnstone history append plant/1/temperature 20.9 --at 1h --attribute unit=C",
		flags: func(set *pflag.FlagSet) {
			set.Func("at", "`TIME` of the point; a duration means so long ago (default now)", parseInto(&p.Time, parseTime))
			set.Func("attribute", "`NAME=VALUE` that is kept with the point; repeatable", pairsFlag(&p.Attributes))
		},
		run: func(ctx context.Context, c *call, args []string) error {
			p.Value = args[1]
			ids, err := c.Client.AppendPoints(ctx, c.series(args[0]), p)
			if err != nil {
				return err
			}
			return c.report(client.PointIDs{IDs: ids}, "appended point %s to %s", ids[0], c.named("series", args[0]))
		},
	}
}

func keepPoints() verb {
	var age time.Duration
	var points, bytes int64
	return verb{
		use: "keep SERIES", short: "Set the retention of a series", complete: []completer{seriesNames},
		long:    "The series is created if it does not exist. Points beyond the new retention are deleted. Zero restores a default.",
		example: "  turnstone history keep plant/1/temperature --max-age 90d",
		flags: func(set *pflag.FlagSet) {
			set.Func("max-age", "keep points for `DURATION`; a new series has 30 days", durationFlag(&age))
			set.Int64Var(&points, "max-points", 0, "keep the newest `N` points; a new series has no limit")
			set.Func("max-bytes", "keep the newest points up to `SIZE`; a new series has 64 MiB", parseInto(&bytes, spec.Bytes.Parse))
		},
		run: func(ctx context.Context, c *call, args []string) error {
			given := func(flag string, value int64) *int64 {
				if c.given(flag) {
					return &value
				}
				return nil
			}
			change := client.RetentionChange{
				MaxAgeSeconds: given("max-age", int64(age.Seconds())), MaxPoints: given("max-points", points), MaxBytes: given("max-bytes", bytes),
			}
			if change == (client.RetentionChange{}) || age%time.Second != 0 {
				return Usagef("give --max-age in whole seconds, --max-points or --max-bytes")
			}
			d, err := c.Client.SetRetention(ctx, c.series(args[0]), change)
			if err != nil {
				return err
			}
			return c.reportPut(d, "series", args[0])
		},
	}
}

func deletePoints() verb {
	return verb{
		use: "delete-points SERIES ID...", short: "Delete points of a series", complete: []completer{seriesNames},
		run: func(ctx context.Context, c *call, args []string) error {
			const ifExists = false
			return c.forEach(args[1:], ifExists, func(id string) error {
				if err := c.Client.DeletePoint(ctx, c.series(args[0]), id); err != nil {
					return err
				}
				return c.reportOutcome("deleted", "point", id)
			})
		},
	}
}

func deleteSeries() verb {
	v := verb{use: "delete SERIES...", short: "Delete series with their points", complete: []completer{seriesNames}}
	return deleteFromFleet(v, "series", func(ctx context.Context, c *call, name string) error {
		return c.Client.DeleteSeries(ctx, c.series(name))
	})
}
