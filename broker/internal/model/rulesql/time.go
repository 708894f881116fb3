package rulesql

import (
	"bytes"
	"math"
	"regexp"
	"strconv"
	"sync"
	"time"
	_ "time/tzdata" // the broker's image has no time zones
)

// unit returns the digits behind the second of an optional argument that names a unit.
func (e *Evaluator) unit(a []value, i int) int {
	return 3 * e.option(a, i, "second", "millisecond", "microsecond", "nanosecond")
}

// instant returns the time of a count since 1970, whose unit has so many digits behind the second.
func (e *Evaluator) instant(count int64, digits int) (t time.Time, ok bool) {
	const year0, year10000 = -62167219200, 253402300800
	perSecond := int64(math.Pow10(digits))
	if seconds := count / perSecond; year0 <= seconds && seconds < year10000 {
		return time.Unix(seconds, count%perSecond*(1e9/perSecond)).UTC(), true
	}
	e.wrong("the time is not within the years 0 to 9999")
	return t, false
}

// count is the reverse of instant.
func (e *Evaluator) count(t time.Time, digits int) value {
	perSecond := int64(math.Pow10(digits))
	whole := e.calculate('*', integerOf(t.Unix()), integerOf(perSecond))
	return e.calculate('+', whole, integerOf(int64(t.Nanosecond())/(1e9/perSecond)))
}

func (e *Evaluator) now() time.Time { return time.UnixMilli(e.in.Now).UTC() }

func (e *Evaluator) rfc3339(t time.Time, digits int) value {
	layout := [...]string{
		"2006-01-02T15:04:05-07:00", "2006-01-02T15:04:05.000-07:00", "2006-01-02T15:04:05.000000-07:00", "2006-01-02T15:04:05.000000000-07:00",
	}[digits/3]
	return textOf(e.close(t.AppendFormat(e.open(), layout)))
}

func nowTimestamp(e *Evaluator, a []value) value { return e.count(e.now(), e.unit(a, 0)) }
func nowRFC3339(e *Evaluator, a []value) value   { return e.rfc3339(e.now(), e.unit(a, 0)) }

func unixToRFC3339(e *Evaluator, a []value) value {
	digits := e.unit(a, 1)
	if t, ok := e.instant(a[0].n, digits); ok {
		return e.rfc3339(t, digits)
	}
	return value{}
}

func rfc3339ToUnix(e *Evaluator, a []value) value {
	t, err := time.Parse(time.RFC3339, string(a[0].bytes()))
	if err != nil {
		return e.wrong("the string is no time of RFC 3339")
	}
	return e.count(t, e.unit(a, 1))
}

// offsetSeconds reads an offset from UTC in seconds or as a string. The broker's local time is UTC, so that all nodes agree.
func offsetSeconds(e *Evaluator, a []value) value {
	const day = 24 * 60 * 60
	switch v := a[0]; {
	case v.kind == integer && -day < v.n && v.n < day:
		return v
	case v.is("local"):
		return integerOf(0)
	case v.kind == text:
		if seconds, rest, ok := cutOffset(v.bytes()); ok && len(rest) == 0 {
			return countOf(seconds)
		}
	}
	return e.wrong("the offset must be Z, local, a string such as +02:00, or seconds")
}

func (e *Evaluator) fixedZone(a []value) *time.Location {
	return time.FixedZone("", int(offsetSeconds(e, a).n))
}

func formatDate(e *Evaluator, a []value) value {
	digits, zone, t, ok := e.unit(a, 0), e.fixedZone(a[1:]), e.now(), true
	if len(a) == 4 {
		t, ok = e.instant(a[3].n, digits)
	}
	if !ok {
		return value{}
	}
	return e.writeTime(t.In(zone), e.percentLayout(a[2].bytes()))
}

func dateToUnix(e *Evaluator, a []value) value {
	zone := time.UTC
	if len(a) == 4 {
		zone = e.fixedZone(a[1:])
	}
	if t, ok := e.readTime(a[len(a)-1].bytes(), e.percentLayout(a[len(a)-2].bytes()), zone); ok {
		return e.count(t, e.unit(a, 0))
	}
	return e.wrong("the string does not fit the format")
}

// formatTime is what AWS calls parse_time.
func formatTime(e *Evaluator, a []value) value {
	zone, rest := time.UTC, []byte(nil)
	if len(a) == 3 {
		zone, rest = e.cutZone(a[2].bytes())
	}
	if t, ok := e.instant(a[1].n, 3); ok && zone != nil && len(rest) == 0 {
		return e.writeTime(t.In(zone), e.letterLayout(a[0].bytes()))
	}
	return value{}
}

func timeToEpoch(e *Evaluator, a []value) value {
	if t, ok := e.readTime(a[0].bytes(), e.letterLayout(a[1].bytes()), time.UTC); ok {
		return integerOf(t.UnixMilli())
	}
	return value{}
}

var (
	offsetPattern = regexp.MustCompile(`^(?:[Zz]\b|([+-])([01]\d|2[0-3])(?::?([0-5]\d))?(?::?([0-5]\d))?)`)
	zonePattern   = regexp.MustCompile(`^[A-Z][\w+-]{1,30}(?:/[A-Z][\w+-]{1,30}){0,2}`)
)

// cutOffset reads Z or ±hh[[:]mm[[:]ss]] from the beginning of a text.
func cutOffset(b []byte) (seconds int, rest []byte, ok bool) {
	match := offsetPattern.FindSubmatch(b[:min(len(b), len("+00:00:00"))])
	if match == nil {
		return 0, b, false
	}
	for _, digits := range match[2:] {
		n, _ := strconv.Atoi(string(digits)) // a part that is absent is 0
		seconds = 60*seconds + n
	}
	if string(match[1]) == "-" {
		seconds = -seconds
	}
	return seconds, b[len(match[0]):], true
}

// zones has the zones of the IANA's database that were asked for, by name. There are about 600.
var zones sync.Map

// zoneWork is the price of looking a zone up in the database.
const zoneWork = 256 << 10

// cutZone reads an offset, also behind UTC or GMT, or the name of a zone from the beginning of a text; nil if there is none.
func (e *Evaluator) cutZone(b []byte) (zone *time.Location, rest []byte) {
	e.spend(longFloatWork)
	if seconds, rest, ok := cutOffset(bytes.TrimPrefix(bytes.TrimPrefix(b, []byte("UTC")), []byte("GMT"))); ok {
		return time.FixedZone("", seconds), rest
	}
	name := string(zonePattern.Find(b[:min(len(b), maxLayoutBytes)]))
	if known, ok := zones.Load(name); ok {
		return known.(*time.Location), b[len(name):]
	}
	if name == "" || name == "Local" || !e.spend(zoneWork) {
		return nil, b
	}
	zone, err := time.LoadLocation(name)
	if err != nil {
		return nil, b
	}
	zones.Store(name, zone)
	return zone, b[len(name):]
}
