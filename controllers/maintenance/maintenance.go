// Package maintenance tells whether one of a broker's maintenance windows is open. Package broker restarts serving pods only then.
package maintenance

import (
	"fmt"
	"slices"
	"time"
	_ "time/tzdata" // the operator's image has no time zones

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

const (
	daysPerWeek = 7
	maxDuration = daysPerWeek * 24 * time.Hour
)

// A Period is a time inside or outside of the maintenance windows.
type Period struct {
	Open bool
	// Next is when the next window opens; zero while one is open.
	Next time.Time
}

// At returns the period to which a time belongs. Without windows, every time is open.
func At(windows []v1.MaintenanceWindow, now time.Time) (Period, error) {
	p := Period{Open: len(windows) == 0}
	for i, w := range windows {
		open, next, err := at(w, now)
		if err != nil {
			return Period{}, fmt.Errorf("maintenanceWindows[%d].%w", i, err)
		}
		if p.Open = p.Open || open; p.Next.IsZero() || next.Before(p.Next) {
			p.Next = next
		}
	}
	if p.Open {
		p.Next = time.Time{}
	}
	return p, nil
}

// at reports whether a window is open, and when it opens next. The start is a time on the wall clock, and the duration is elapsed time.
func at(w v1.MaintenanceWindow, now time.Time) (open bool, next time.Time, err error) {
	zone, err := time.LoadLocation(w.TimeZone)
	if err != nil || zone == time.Local {
		return false, next, fmt.Errorf("timeZone: %q is not a name such as Europe/Berlin", w.TimeZone)
	}
	start, err := time.Parse("15:04", w.Start)
	if err != nil {
		return false, next, fmt.Errorf("start: %q is not a time such as 22:30", w.Start)
	}
	duration, err := w.Duration.Parse()
	if err != nil || duration < time.Minute || duration > maxDuration {
		return false, next, fmt.Errorf("duration: %q is not a duration from 1m to 7d", w.Duration)
	}
	year, month, today := now.In(zone).Date()
	for day := today + daysPerWeek; day >= today-daysPerWeek-1; day-- {
		weekday := time.Date(year, month, day, 0, 0, 0, 0, time.UTC).Weekday()
		if len(w.Days) > 0 && !slices.Contains(w.Days, weekday.String()) {
			continue
		}
		if opens := time.Date(year, month, day, start.Hour(), start.Minute(), 0, 0, zone); opens.After(now) {
			next = opens
		} else if now.Before(opens.Add(duration)) {
			open = true
		}
	}
	return open, next, nil
}
