package maintenance

import (
	"testing"
	"time"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

func TestAt(t *testing.T) {
	type windows = []v1.MaintenanceWindow
	nightly := v1.MaintenanceWindow{Start: "22:30", Duration: "4h"}
	sundays := v1.MaintenanceWindow{Days: []string{"Sunday"}, Start: "04:00", Duration: "1d", TimeZone: "Europe/Berlin"}
	for _, c := range []struct {
		windows   windows
		now, want string // 2026-03-29 is the Sunday on which summer time begins in Berlin
	}{
		{nil, "2026-03-27 12:00", "open"},
		{windows{nightly}, "2026-03-27 22:29", "2026-03-27 22:30"},
		{windows{nightly}, "2026-03-27 22:30", "open"},
		{windows{nightly}, "2026-03-28 02:29", "open"},
		{windows{nightly}, "2026-03-28 02:30", "2026-03-28 22:30"},
		{windows{sundays}, "2026-03-21 12:00", "2026-03-22 03:00"},
		{windows{sundays}, "2026-03-23 02:59", "open"},
		{windows{sundays}, "2026-03-23 03:00", "2026-03-29 02:00"},
		{windows{sundays, nightly}, "2026-03-23 03:00", "2026-03-23 22:30"},
		{windows{sundays, nightly}, "2026-03-22 12:00", "open"},
		{windows{{Days: []string{"Friday"}, Start: "13:00", Duration: "7d"}}, "2026-03-27 12:00", "open"},
		{windows{nightly, {Start: "01:00", Duration: "1h", TimeZone: "Berlin"}}, "2026-03-27 23:00", `maintenanceWindows[1].timeZone: "Berlin" is not a name such as Europe/Berlin`},
		{windows{{Start: "01:00", Duration: "8d"}}, "2026-03-27 12:00", `maintenanceWindows[0].duration: "8d" is not a duration from 1m to 7d`},
	} {
		const layout = "2006-01-02 15:04"
		now, err := time.Parse(layout, c.now)
		if err != nil {
			t.Fatal(err)
		}
		p, err := At(c.windows, now)
		got := p.Next.UTC().Format(layout)
		if err != nil {
			got = err.Error()
		} else if p.Open {
			got = "open"
		}
		if got != c.want {
			t.Errorf("%v at %s: got %s, want %s", c.windows, c.now, got, c.want)
		}
	}
}
