// Package logline parses the JSON lines of brokers' logs, and formats them for people. Other lines, such as those of
// a panic, stay as they are.
package logline

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"time"
)

// Line is one line of a log.
type Line struct {
	Time  time.Time // zero when the line has none
	Level slog.Level
	Text  string // for people, without the time
	Raw   string
}

// Parse parses a line. Level is INFO when the line has none.
func Parse(raw []byte) Line {
	l := Line{Raw: string(raw), Text: string(raw)}
	fields, ok := object(raw)
	if !ok {
		return l
	}
	var message string
	var rest strings.Builder
	for _, f := range fields {
		switch f.name {
		case slog.TimeKey:
			l.Time, _ = time.Parse(time.RFC3339Nano, f.text())
		case slog.LevelKey:
			l.Level.UnmarshalText([]byte(f.text())) //nolint:errcheck // an unknown level is INFO
		case slog.MessageKey:
			message = f.text()
		default:
			fmt.Fprintf(&rest, " %s=%s", f.name, quoted(f.text()))
		}
	}
	l.Text = fmt.Sprintf("%-5s %s%s", l.Level, message, rest.String())
	return l
}

// String returns the line for people.
func (l Line) String() string {
	if l.Time.IsZero() {
		return l.Text
	}
	return l.Time.UTC().Format("2006-01-02T15:04:05.000Z") + " " + l.Text
}

type field struct {
	name  string
	value json.RawMessage
}

// text returns a string without its quotes, and everything else as it is in JSON.
func (f field) text() string {
	var s string
	if json.Unmarshal(f.value, &s) == nil {
		return s
	}
	return string(f.value)
}

// object reads the fields of a JSON object in their order.
func object(raw []byte) (out []field, ok bool) {
	d := json.NewDecoder(bytes.NewReader(raw))
	if first, err := d.Token(); err != nil || first != json.Delim('{') {
		return nil, false
	}
	for d.More() {
		var f field
		name, err := d.Token()
		if f.name, ok = name.(string); err != nil || !ok || d.Decode(&f.value) != nil {
			return nil, false
		}
		out = append(out, f)
	}
	_, err := d.Token()
	return out, err == nil
}

func quoted(s string) string {
	if s == "" || strings.ContainsAny(s, " \"=") || strconv.Quote(s) != `"`+s+`"` {
		return strconv.Quote(s)
	}
	return s
}
