package rule

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/model/selector"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// The keys of the tables with one entry that stand for values which arguments cannot hold.
const (
	DateTimeKey = "dateTime" // a text as in RFC 3339
	DurationKey = "duration" // a text as in ISO 8601
	DoubleKey   = "double"   // a number that stays approximate although it is whole
)

// table returns the values of an argument that is a table; nil if it is absent.
func table(args object.Arguments, name string) (map[string]selector.Value, error) {
	v, ok := args[name]
	if !ok {
		return nil, nil
	}
	entries, ok := v.(map[string]any)
	if !ok || len(entries) > maxEntries {
		return nil, fmt.Errorf("argument %q must be a table with at most %d entries", name, maxEntries)
	}
	values := make(map[string]selector.Value, len(entries))
	for _, key := range slices.Sorted(maps.Keys(entries)) {
		var err error
		if values[key], err = valueOf(entries[key]); err != nil {
			return nil, inArgument(name, fmt.Errorf("%.64q %w", key, err))
		}
	}
	return values, nil
}

func valueOf(v any) (selector.Value, error) {
	switch v := v.(type) {
	case nil:
		return selector.Value{}, nil
	case bool:
		return selector.Bool(v), nil
	case int64:
		return selector.Int(v), nil
	case float64:
		return selector.Float(v), nil
	case string:
		return selector.String(v), nil
	case map[string]any:
		if len(v) == 1 {
			return typedValue(v)
		}
	}
	return selector.Value{}, errNoValue
}

var errNoValue = errors.New("must be a string, a number, a boolean, or a table with only dateTime, duration or double")

func typedValue(entry map[string]any) (selector.Value, error) {
	if text, ok := entry[DateTimeKey].(string); ok {
		t, err := time.Parse(time.RFC3339, text)
		if err != nil {
			return selector.Value{}, fmt.Errorf("has the dateTime %.64q: expected the form 2030-01-31T12:00:00Z", text)
		}
		return selector.Time(t.UnixMilli()), nil
	}
	if text, ok := entry[DurationKey].(string); ok {
		ms, ok := parseDuration(text)
		if !ok {
			return selector.Value{}, fmt.Errorf("has the duration %.64q: expected the form P1DT2H3M4.5S", text)
		}
		return selector.Duration(ms), nil
	}
	switch n := entry[DoubleKey].(type) {
	case int64:
		return selector.Float(float64(n)), nil
	case float64:
		return selector.Float(n), nil
	}
	return selector.Value{}, errNoValue
}

// The lengths of units in milliseconds.
const (
	second = 1000
	minute = 60 * second
	hour   = 60 * minute
	day    = 24 * hour
)

// Milliseconds returns the length of a duration of ISO 8601 that has no sign; NaN for any other text. Years and months have the
// lengths that .NET gives them.
func Milliseconds(text string) float64 {
	text, ok := strings.CutPrefix(text, "P")
	date, clock, _ := strings.Cut(text, "T")
	if !ok || date+clock == "" {
		return math.NaN()
	}
	return sumOf(date, "YMWD", 365*day, 30*day, 7*day, day) + sumOf(clock, "HMS", hour, minute, second)
}

// parseDuration returns the whole milliseconds of a duration of ISO 8601.
func parseDuration(text string) (ms int64, ok bool) {
	text, negative := strings.CutPrefix(text, "-")
	sum := Milliseconds(text)
	if !(sum < 1<<62) {
		return 0, false
	}
	if negative {
		sum = -sum
	}
	return int64(math.Round(sum)), true
}

// parseClock returns the milliseconds of a duration in the form [days.]hours:minutes:seconds.
func parseClock(text string) (ms int64, ok bool) {
	parts := strings.SplitN(text, ":", 3)
	if len(parts) < 3 {
		return 0, false
	}
	days, hours, hasDays := strings.Cut(parts[0], ".")
	if !hasDays {
		days, hours = "0", days
	}
	return parseDuration("P" + days + "DT" + hours + "H" + parts[1] + "M" + parts[2] + "S")
}

// sumOf adds numbers that are followed by some of the symbols, in their order. Each symbol has a length. The sum is NaN for any other text.
func sumOf(text, symbols string, lengths ...float64) (ms float64) {
	for i, length := range lengths {
		digits, rest, found := strings.Cut(text, symbols[i:i+1])
		if !found {
			continue
		}
		n, err := strconv.ParseFloat(digits, 64) // infinite if it is too large
		if errors.Is(err, strconv.ErrSyntax) || strings.Trim(digits, "0123456789.") != "" {
			return math.NaN()
		}
		ms, text = ms+n*length, rest
	}
	if text != "" {
		return math.NaN()
	}
	return ms
}
