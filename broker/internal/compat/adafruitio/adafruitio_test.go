package adafruitio

import (
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/history"
)

func TestTheHourIsToldOnceWhenItBegins(t *testing.T) {
	hour := time.Date(2030, 1, 31, 14, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		before, now time.Duration
		want        string
	}{{-2 * time.Second, -time.Second, ""}, {-time.Second, 0, "14"}, {-time.Second, 3 * time.Second, "14"}, {0, time.Second, ""}} {
		if got := times(hour.Add(c.before), hour.Add(c.now))["hours"]; got != c.want {
			t.Errorf("from %v to %v the hour is %q, want %q", c.before, c.now, got, c.want)
		}
	}
}

// FuzzValues checks that a value which a feed has taken in any format comes back from the CSV that its subscribers get.
func FuzzValues(f *testing.F) {
	for _, payload := range []string{"", `"`, `""`, `"a""b",1,2,3`, `"a"b",0,0,0`, "a\n,1e21", `{"value": [1, "\""], "lat": "-0.5"}`, `{"value": null}`, "null"} {
		for in := range formats {
			f.Add(uint8(in), payload)
		}
	}
	f.Fuzz(func(t *testing.T, in uint8, payload string) {
		sent, err := parseValue(format(in)%formats, payload)
		if err != nil {
			return
		}
		d := account{}.datumOf("key", sent)
		if got, err := parseValue(inCSV, string(d.csv())); err != nil || got != (history.Point{Value: sent.Value, Attributes: sent.Attributes}) {
			t.Errorf("%q is delivered as %q, which means %q: %v", payload, d.csv(), got.Value, err)
		}
	})
}
