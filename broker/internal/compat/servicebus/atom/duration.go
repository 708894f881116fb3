package atom

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/protocol/namespace"
)

// neverText is the longest duration of .NET.
const neverText = "P10675199DT2H48M5.4775807S"

const day = 24 * time.Hour

// The numbers in a duration of ISO 8601, and their units. Years and months have the lengths that .NET gives them.
var (
	durationForm  = regexp.MustCompile(strings.ReplaceAll(`^P(?:#Y)?(?:#M)?(?:#W)?(?:#D)?(?:T(?:#H)?(?:#M)?(?:#S)?)?$`, "#", `(\d+(?:\.\d+)?)`))
	durationUnits = [...]time.Duration{365 * day, 30 * day, 7 * day, day, time.Hour, time.Minute, time.Second}
)

// parseDuration returns a duration of ISO 8601 in whole milliseconds, or namespace.Never if it is too long for that.
func parseDuration(text string) (_ time.Duration, ok bool) {
	numbers := durationForm.FindStringSubmatch(strings.ToUpper(text))
	if numbers == nil {
		return 0, false
	}
	var ms float64
	for i, number := range numbers[1:] {
		n, _ := strconv.ParseFloat(number, 64) // zero if it is absent, and infinite if it is too large
		ms, ok = ms+n*float64(durationUnits[i].Milliseconds()), ok || number != ""
	}
	if ms >= float64(namespace.Never.Milliseconds()) {
		return namespace.Never, true
	}
	return time.Duration(math.Round(ms)) * time.Millisecond, ok
}

// formatDuration is the reverse of parseDuration, in the form that .NET writes.
func formatDuration(d time.Duration) string {
	if d == namespace.Never {
		return neverText
	}
	part := func(n time.Duration, symbol string) string {
		if n == 0 {
			return ""
		}
		return fmt.Sprintf("%d%s", n, symbol)
	}
	clock := part(d%day/time.Hour, "H") + part(d%time.Hour/time.Minute, "M")
	if rest := d % time.Minute; rest != 0 || d == 0 {
		clock += strconv.FormatFloat(float64(rest.Milliseconds())/1000, 'f', -1, 64) + "S"
	}
	return strings.TrimSuffix("P"+part(d/day, "D")+"T"+clock, "T")
}
