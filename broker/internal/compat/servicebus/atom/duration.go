package atom

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/model/rule"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/namespace"
)

// neverText is the longest duration of .NET.
const neverText = "P10675199DT2H48M5.4775807S"

const day = 24 * time.Hour

// barePoint matches a decimal point that lacks a digit on one side, which the API refuses.
var barePoint = regexp.MustCompile(`\D\.|\.\D`)

// parseDuration returns a duration of ISO 8601 in whole milliseconds, or namespace.Never if it is too long for that.
func parseDuration(text string) (_ time.Duration, ok bool) {
	ms := rule.Milliseconds(strings.ToUpper(text))
	switch {
	case math.IsNaN(ms) || barePoint.MatchString(text):
		return 0, false
	case ms >= float64(namespace.Never.Milliseconds()):
		return namespace.Never, true
	}
	return time.Duration(math.Round(ms)) * time.Millisecond, true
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
