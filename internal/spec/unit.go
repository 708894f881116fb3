package spec

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// A Unit is what a number counts. The syntax includes the syntax of v1.Unit, which the broker may not import.
type Unit uint8

// The units.
const (
	NoUnit Unit = iota
	Bytes
	Seconds
	Millis
)

// unitOfField returns the unit with which the name of a field ends.
func unitOfField(name string) Unit {
	switch name = strings.ToLower(name); {
	case strings.HasSuffix(name, "bytes"), strings.HasSuffix(name, "bytespersecond"):
		return Bytes
	case strings.HasSuffix(name, "seconds"):
		return Seconds
	case strings.HasSuffix(name, "millis"):
		return Millis
	}
	return NoUnit
}

// UnitOfArgument returns the unit of an argument of queues.
func UnitOfArgument(name string) Unit {
	switch name {
	case "x-max-length-bytes", "x-max-in-memory-bytes":
		return Bytes
	case "x-message-ttl", "x-expires", "x-consumer-timeout", "x-lock-duration", "x-duplicate-window", "x-delayed-retry-min", "x-delayed-retry-max":
		return Millis
	}
	return NoUnit
}

// Parse returns the number of units in a text, which is a whole number or has a suffix.
func (u Unit) Parse(text string) (int64, error) {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return n, nil
	}
	if u == Bytes {
		return parseSize(text)
	}
	step, name := time.Second, "seconds"
	if u == Millis {
		step, name = time.Millisecond, "milliseconds"
	}
	length, err := ParseDuration(text)
	if err != nil || length%step != 0 {
		return 0, fmt.Errorf("want whole %s, or a duration such as 90s, 1h30m or 7d, not %.40q", name, text)
	}
	return int64(length / step), nil
}

// ParseDuration is time.ParseDuration for a text that may begin with days of 24 hours.
func ParseDuration(text string) (time.Duration, error) {
	if days, rest, ok := strings.Cut(text, "d"); ok {
		const hoursPerDay = 24
		if n, err := strconv.ParseUint(days, 10, 32); err == nil {
			text = fmt.Sprintf("%dh0s%s", n*hoursPerDay, rest)
		}
	}
	length, err := time.ParseDuration(text)
	if err != nil {
		return 0, errors.New("want a duration such as 90s, 1h30m or 7d")
	}
	return length, nil
}

var sizePattern = regexp.MustCompile(`^(\d{1,15}(?:\.\d{1,3})?) ?(?:([kKMGT])(i?)B?|B)$`)

// parseSize reads a size in which k is 1000 and Ki is 1024. It rounds up to whole bytes.
func parseSize(text string) (int64, error) {
	if parts := sizePattern.FindStringSubmatch(text); parts != nil {
		size, _ := strconv.ParseFloat(parts[1], 64)
		base := 1000.0
		if parts[3] != "" {
			base = 1024
		}
		if parts[2] != "" {
			size *= math.Pow(base, float64(1+strings.Index("KMGT", strings.ToUpper(parts[2]))))
		}
		const roundingError = 1e-4
		if size < 1<<53 {
			return int64(math.Ceil(size - roundingError)), nil
		}
	}
	return 0, fmt.Errorf("want whole bytes, or a size such as 512KiB or 1GB, not %.40q", text)
}
