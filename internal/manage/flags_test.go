package manage

import (
	"testing"
	"time"
)

func TestDurationsHaveDays(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"7d": 168 * time.Hour, "1d12h": 36 * time.Hour, "1.5h": 90 * time.Minute,
		"d": 0, "-1d": 0, "1d-1h": 0, "1d2": 0, "1.5d": 0, "999999d": 0,
	} {
		var got time.Duration
		if err := durationFlag(&got)(text); got != want || (err != nil) != (want == 0) {
			t.Errorf("%s: got %v, want %v; error %v", text, got, want, err)
		}
	}
}
