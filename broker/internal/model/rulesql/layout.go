package rulesql

import (
	"bytes"
	"math"
	"strconv"
	"time"
)

// A layout is a format of times, into which the formats of both grammars are translated. The nil layout is that of a wrong format. Package
// time has no layouts with literal digits or names, which is why they are not used.
type layout []element

// An element is a letter of Java's formats and how often it stands, or for the width 0 a literal byte.
type element struct {
	letter byte
	width  int
}

const (
	maxLayoutBytes = 256
	// offsetWithSeconds is the letter for ±hh:mm:ss.
	offsetWithSeconds = ':'
)

var percentElements = map[string]element{
	"Y": {'y', 4}, "m": {'M', 2}, "d": {'d', 2}, "H": {'H', 2}, "M": {'m', 2}, "S": {'s', 2}, "N": {'S', 9}, "6N": {'S', 6}, "3N": {'S', 3},
	"z": {'Z', 1}, ":z": {'Z', 2}, "::z": {offsetWithSeconds, 1}, "%": {'%', 0},
}

func (e *Evaluator) affordsLayout(format []byte) bool {
	if len(format) > maxLayoutBytes {
		e.wrong("the format has more than %d bytes", maxLayoutBytes)
		return false
	}
	return e.spend(floatWork * len(format))
}

// percentLayout reads a format such as %Y-%m-%d.
func (e *Evaluator) percentLayout(format []byte) layout {
	if !e.affordsLayout(format) {
		return nil
	}
	l := make(layout, 0, len(format))
	for len(format) > 0 {
		next, size := element{letter: format[0]}, 1
		if format[0] == '%' {
			var known bool
			size = min(len(format), len(format)-len(bytes.TrimLeft(format[1:], ":36"))+1)
			if next, known = percentElements[string(format[1:size])]; !known {
				e.wrong("the format has the unknown placeholder %.8q", format[:size])
				return nil
			}
		}
		l, format = append(l, next), format[size:]
	}
	return l
}

// letterLayout reads a format such as yyyy-MM-dd'T'HH.
func (e *Evaluator) letterLayout(format []byte) layout {
	if !e.affordsLayout(format) {
		return nil
	}
	l, quoted := make(layout, 0, len(format)), false
	for i := 0; i < len(format); i++ {
		switch c := format[i]; {
		case bytes.HasPrefix(format[i:], []byte("''")):
			l, i = append(l, element{letter: c}), i+1
		case c == '\'':
			quoted = !quoted
		case quoted || c|0x20 < 'a' || c|0x20 > 'z':
			l = append(l, element{letter: c})
		case i > 0 && format[i-1] == c:
			l[len(l)-1].width++
		default:
			l = append(l, element{c, 1})
		}
	}
	return l
}

// standard returns the layout of package time for an element that is a name or an offset; "" for another.
func (el element) standard() string {
	switch long := el.width > 3; {
	case el.letter == 'M' && long:
		return "January"
	case el.letter == 'M' && el.width == 3:
		return "Jan"
	case el.letter == 'E' && long:
		return "Monday"
	case el.letter == 'E':
		return "Mon"
	case el.letter == 'a':
		return "PM"
	case el.letter == 'z':
		return "MST"
	case el.letter == 'Z' && el.width == 1:
		return "-0700"
	case el.letter == 'Z' && el.width == 2:
		return "-07:00"
	case el.letter == 'X':
		return [...]string{"Z07", "Z0700", "Z07:00"}[min(el.width, 3)-1]
	case el.letter == offsetWithSeconds:
		return "-07:00:00"
	}
	return ""
}

// number returns the value of an element that is a number.
func (el element) number(t time.Time) (n int, ok bool) {
	weekYear, week := t.ISOWeek()
	i := bytes.IndexByte([]byte("yYuxMwdDeHkKhms"), el.letter)
	if i < 0 {
		return 0, false
	}
	hour := t.Hour()
	n = [...]int{
		t.Year(), t.Year(), t.Year(), weekYear, int(t.Month()), week, t.Day(), t.YearDay(), (int(t.Weekday())+6)%7 + 1,
		hour, (hour+23)%24 + 1, hour % 12, (hour+11)%12 + 1, t.Minute(), t.Second(),
	}[i]
	if isYear := i < len("yYux"); isYear && el.width == 2 {
		n %= 100
	}
	return n, true
}

func appendPadded(dst []byte, n, width int) []byte {
	digits := strconv.Itoa(n)
	for range width - len(digits) {
		dst = append(dst, '0')
	}
	return append(dst, digits...)
}

func (e *Evaluator) writeTime(t time.Time, l layout) value {
	if l == nil {
		return value{}
	}
	out := e.open()
	for _, el := range l {
		if el.width == 0 {
			out = append(out, el.letter)
		} else if standard := el.standard(); standard != "" {
			out = t.AppendFormat(out, standard)
		} else if n, ok := el.number(t); ok {
			out = appendPadded(out, n, el.width)
		} else if el.letter == 'S' && el.width <= 9 {
			out = appendPadded(out, t.Nanosecond()/int(math.Pow10(9-el.width)), el.width)
		} else if el.letter == 'G' {
			out = append(out, "AD"...)
		} else if el.letter == 'Z' || el.letter == 'V' {
			out = appendZoneName(out, t)
		} else {
			return value{}
		}
	}
	return textOf(e.close(out))
}

func appendZoneName(dst []byte, t time.Time) []byte {
	if name := t.Location().String(); name != "" {
		return append(dst, name...)
	}
	return t.AppendFormat(dst, "-07:00")
}

// A reading has the parts of a time that were read so far.
type reading struct {
	rest                                               []byte
	year, month, day, hour, minute, second, nanosecond int
	afternoon                                          int
	zone                                               *time.Location
}

// readTime reads a time, which is in a zone unless it names its own. An offset at the end of a layout may be absent.
func (e *Evaluator) readTime(b []byte, l layout, zone *time.Location) (t time.Time, ok bool) {
	r := reading{rest: b, year: 1970, month: 1, day: 1, zone: zone}
	for i, el := range l {
		if !e.readElement(&r, el, i+1 < len(l) && l[i+1].width > 0) {
			return t, false
		}
	}
	if l == nil || len(r.rest) > 0 || r.month < 1 || r.month > 12 || r.hour > 24 || r.minute > 59 || r.second > 59 ||
		time.Date(r.year, time.Month(r.month), r.day, 0, 0, 0, 0, time.UTC).Day() != r.day {
		return t, false
	}
	return time.Date(r.year, time.Month(r.month), r.day, r.hour+12*r.afternoon, r.minute, r.second, r.nanosecond, r.zone), true
}

// readElement reads one element. A number that abuts on the next element has no more digits than its width.
func (e *Evaluator) readElement(r *reading, el element, abuts bool) (ok bool) {
	digits := max(el.width, 2)
	if abuts {
		digits = el.width
	}
	if el.width == 0 {
		r.rest, ok = bytes.CutPrefix(r.rest, []byte{el.letter})
		return ok
	}
	switch el.letter {
	case 'y', 'Y', 'u':
		if el.width != 2 {
			return r.number(&r.year, 4)
		}
		ok = r.number(&r.year, 2)
		r.year += 2000
	case 'M':
		if el.width < 3 {
			return r.number(&r.month, digits)
		}
		r.month, ok = r.name(el, 12, func(i int) time.Time { return time.Date(0, time.Month(i+1), 1, 0, 0, 0, 0, time.UTC) })
		r.month++
	case 'E':
		_, ok = r.name(el, 7, func(i int) time.Time { return time.Time{}.AddDate(0, 0, i) })
	case 'a':
		r.afternoon, ok = r.name(el, 2, func(i int) time.Time { return time.Time{}.Add(time.Duration(i) * 12 * time.Hour) })
		r.hour %= 12
	case 'd':
		return r.number(&r.day, digits)
	case 'H', 'k':
		return r.number(&r.hour, digits)
	case 'h', 'K':
		ok = r.number(&r.hour, digits) && r.hour <= 12
		r.hour %= 12
	case 'm':
		return r.number(&r.minute, digits)
	case 's':
		return r.number(&r.second, digits)
	case 'S':
		before := len(r.rest)
		ok = r.number(&r.nanosecond, el.width)
		r.nanosecond *= int(math.Pow10(9 - (before - len(r.rest))))
	case 'G':
		r.rest, ok = bytes.CutPrefix(r.rest, []byte("AD"))
	case 'z', 'Z', 'X', 'x', 'V', 'O', offsetWithSeconds:
		if len(r.rest) > 0 {
			r.zone, r.rest = e.cutZone(r.rest)
		}
		return r.zone != nil
	}
	return ok
}

// number reads at least one digit.
func (r *reading) number(n *int, maxDigits int) bool {
	end := endOfDigits(r.rest[:min(len(r.rest), maxDigits, 9)], 0)
	read, err := strconv.Atoi(string(r.rest[:end]))
	*n, r.rest = read, r.rest[end:]
	return err == nil
}

// name returns the index of the sample, of n, whose name for an element comes next.
func (r *reading) name(el element, n int, sample func(i int) time.Time) (i int, ok bool) {
	for i := range n {
		if name := sample(i).AppendFormat(nil, el.standard()); len(name) <= len(r.rest) && bytes.EqualFold(name, r.rest[:len(name)]) {
			r.rest = r.rest[len(name):]
			return i, true
		}
	}
	return 0, false
}
