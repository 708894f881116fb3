package adafruitio

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/history"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

// A text is any value of JSON as a feed has it: a string without its quotes, and anything else in its compact form. Null leaves it empty.
type text string

func (t *text) UnmarshalJSON(value []byte) error {
	if value[0] == '"' || value[0] == 'n' {
		return json.Unmarshal(value, (*string)(t))
	}
	var compact bytes.Buffer
	err := json.Compact(&compact, value)
	*t = text(compact.String())
	return err
}

// A sentLocation is a location as clients send it, in numbers or in strings.
type sentLocation struct{ Lat, Lon, Ele text }

func locationOf(fields []string) sentLocation {
	fields = append(fields, "", "", "")
	return sentLocation{text(fields[0]), text(fields[1]), text(fields[2])}
}

// attributes returns nothing for a location of zeros, which the Arduino library sends in the place of none.
func (l sentLocation) attributes() (map[string]string, error) {
	all, isSet := make(map[string]string), false
	for name, field := range map[string]text{"lat": l.Lat, "lon": l.Lon, "ele": l.Ele} {
		if sent := strings.TrimSpace(string(field)); sent != "" {
			x, ok := parseNumber(sent)
			if !ok {
				return nil, registry.Invalid("%s must be a number, and is %.40q", name, sent)
			}
			all[name], isSet = formatNumber(x), isSet || x != 0
		}
	}
	if !isSet {
		clear(all)
	}
	return all, nil
}

func parseNumber(s string) (_ float64, ok bool) {
	x, err := strconv.ParseFloat(s, 64)
	return x, err == nil && !math.IsNaN(x) && !math.IsInf(x, 0)
}

func formatNumber(x float64) string {
	out, _ := json.Marshal(x) // it is finite
	return string(out)
}

// A sentValue is a value as clients send it.
type sentValue struct {
	Value     *text
	CreatedAt text `json:"created_at"`
	sentLocation
}

func (v *sentValue) point() (history.Point, error) {
	if v.Value == nil {
		return history.Point{}, registry.Invalid("a value is required")
	}
	at, noTime := parseTime("created_at", string(v.CreatedAt))
	attributes, noLocation := v.attributes()
	p := history.NewPoint(at, string(*v.Value), attributes)
	return p, cmp.Or(noTime, noLocation, p.Check())
}

// parseTime returns the zero time for an empty text. A time without a zone is in UTC.
func parseTime(field, s string) (time.Time, error) {
	for _, layout := range [...]string{time.RFC3339, "2006-01-02T15:04:05", "2006-01-02T15:04Z07:00", "2006-01-02T15:04:05 UTC", time.DateOnly} {
		if t, err := time.Parse(layout, strings.Replace(s, " ", "T", 1)); err == nil || s == "" {
			return t, nil
		}
	}
	return time.Time{}, registry.Invalid("%s must be a time such as 2030-01-31T12:00:00Z, and is %.40q", field, s)
}

// parseValue returns the point in a message to a feed.
func parseValue(f format, payload string) (history.Point, error) {
	var v sentValue
	if f == inCSV {
		value, rest := cutField(payload)
		fields := strings.SplitN(rest, ",", 3)
		v = sentValue{Value: new(text(value)), sentLocation: locationOf(fields)}
	} else if json.Unmarshal([]byte(payload), &v) != nil || v.Value == nil {
		v = sentValue{Value: new(text(payload))}
	}
	return v.point()
}

// cutField returns the first field of a line of CSV whose other fields have no quotes. The Arduino library puts a value in quotes, but does
// not double the quotes in it.
func cutField(line string) (field, rest string) {
	end := strings.LastIndexByte(line, '"')
	if end < 1 || line[0] != '"' {
		field, rest, _ = strings.Cut(line, ",")
		return field, rest
	}
	if field = line[1:end]; !strings.Contains(strings.ReplaceAll(field, `""`, ""), `"`) {
		field = strings.ReplaceAll(field, `""`, `"`)
	}
	return field, strings.TrimPrefix(line[end+1:], ",")
}

func quoted(field string) string {
	if !strings.ContainsAny(field, ",\"\r\n") {
		return field
	}
	return `"` + strings.ReplaceAll(field, `"`, `""`) + `"`
}

// A location is a location as the broker sends it.
type location struct {
	Lat json.Number `json:"lat,omitempty"`
	Lon json.Number `json:"lon,omitempty"`
	Ele json.Number `json:"ele,omitempty"`
}

// locationIn returns the location of a point. Its attributes may come from the admin API, which takes any text.
func locationIn(p history.Point) location {
	attributes := p.Attributes.Map()
	number := func(name string) json.Number {
		if x, ok := parseNumber(attributes[name]); ok {
			return json.Number(formatNumber(x))
		}
		return ""
	}
	return location{number("lat"), number("lon"), number("ele")}
}

func (l location) appendCSV(dst []byte) []byte {
	return fmt.Appendf(dst, ",%s,%s,%s", l.Lat, l.Lon, l.Ele)
}

// A datum is a point in responses and in canonical messages.
type datum struct {
	ID           string    `json:"id"`
	Value        string    `json:"value"`
	FeedID       uint32    `json:"feed_id"`
	FeedKey      string    `json:"feed_key"`
	CreatedAt    time.Time `json:"created_at"`
	CreatedEpoch int64     `json:"created_epoch"`
	location
}

func (a account) datumOf(key string, p history.Point) datum {
	return datum{p.String(), p.Value, idOf(a.seriesOf(key)), key, p.Time().Truncate(time.Second), p.Time().Unix(), locationIn(p)}
}

func (d *datum) csv() []byte { return d.appendCSV([]byte(quoted(d.Value))) }

// A groupMessage has the changed feeds of a group, by their names in the group.
type groupMessage struct {
	Feeds    map[string]string `json:"feeds"`
	Location location          `json:"location,omitzero"`
}

// locationLine is the name of the line of CSV that has a group's location.
const locationLine = "location"

func (m *groupMessage) csv() (out []byte) {
	for _, name := range slices.Sorted(maps.Keys(m.Feeds)) {
		out = fmt.Appendf(out, "%s,%s\n", name, quoted(m.Feeds[name]))
	}
	if m.Location != (location{}) {
		out = append(m.Location.appendCSV(append(out, locationLine...)), '\n')
	}
	return out
}

// sentValues are the values of a group as clients send them.
type sentValues struct {
	Feeds     namedValues
	Location  sentLocation
	CreatedAt text `json:"created_at"`
}

// namedValues are an object over MQTT, and a list of keys with values over HTTP.
type namedValues map[string]*text

func (n *namedValues) UnmarshalJSON(value []byte) error {
	if value[0] != '[' {
		return json.Unmarshal(value, (*map[string]*text)(n))
	}
	var list []struct {
		Key   string
		Value *text
	}
	err := json.Unmarshal(value, &list)
	*n = make(namedValues)
	for _, item := range list {
		if _, isTwice := (*n)[item.Key]; isTwice {
			return fmt.Errorf("feed %.100q is there twice", item.Key)
		}
		(*n)[item.Key] = item.Value
	}
	return err
}

// parseGroup returns the values in a message to a group.
func parseGroup(f format, payload string) (values sentValues, err error) {
	if f != inCSV {
		if json.Unmarshal([]byte(payload), &values) != nil {
			err = registry.Invalid(`a message to a group must be JSON such as {"feeds": {"KEY": "VALUE"}}`)
		}
		return values, err
	}
	values.Feeds = make(namedValues)
	for line := range strings.Lines(payload) {
		switch name, value, ok := strings.Cut(strings.TrimRight(line, "\r\n"), ","); {
		case !ok && name != "":
			return values, registry.Invalid("each line must be KEY,VALUE, and one is %.100q", name)
		case name == locationLine:
			values.Location = locationOf(strings.SplitN(value, ",", 3))
		case strings.HasPrefix(value, `"`):
			value, _ = cutField(value)
			fallthrough
		case ok:
			values.Feeds[name] = new(text(value))
		}
	}
	return values, nil
}
