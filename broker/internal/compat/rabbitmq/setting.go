package rabbitmq

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"
)

// A setting is a key of rabbitmq.conf with its value, also if it comes from another file or from a variable.
type setting struct {
	key, value string
	at         string // FILE:LINE, or the variable
	term       *term  // of a query in advanced.config
	taken      bool   // a step has dealt with it
}

// String names the setting without its value.
func (s *setting) String() string { return s.at + " " + s.key }

// within reports whether the key is a name, or lies below it.
func (s *setting) within(name string) bool {
	return s.key == name || strings.HasPrefix(s.key, name+".")
}

// The values that mean an empty list, and no limit.
const (
	none     = "none"
	infinity = "infinity"
)

// settings are in the order in which they were read.
type settings []*setting

// put adds a setting, in place of an earlier one of its key.
func (l *settings) put(at, key, value string) {
	*l = append(slices.DeleteFunc(*l, func(s *setting) bool { return s.key == key }), &setting{key: key, value: value, at: at})
}

// clear removes the settings within a name.
func (l *settings) clear(name string) {
	*l = slices.DeleteFunc(*l, func(s *setting) bool { return s.within(name) })
}

// has reports whether there is a setting within a name.
func (l settings) has(name string) bool {
	return slices.ContainsFunc(l, func(s *setting) bool { return s.within(name) })
}

// find returns the setting of a key; nil if there is none.
func (l settings) find(key string) *setting {
	if n := slices.IndexFunc(l, func(s *setting) bool { return s.key == key }); n >= 0 {
		return l[n]
	}
	return nil
}

// take returns the setting of the first key that has one; nil if none has.
func (l settings) take(keys ...string) *setting {
	for _, key := range keys {
		if s := l.find(key); s != nil {
			s.taken = true
			return s
		}
	}
	return nil
}

// takeAll returns the settings within a name.
func (l settings) takeAll(name string) (out settings) {
	for _, s := range l {
		if s.within(name) {
			s.taken = true
			out = append(out, s)
		}
	}
	return out
}

// takeList is takeAll in the order of the numbers behind the name.
func (l settings) takeList(name string) settings {
	position := func(s *setting) int {
		number, _, _ := strings.Cut(strings.TrimPrefix(s.key, name+"."), ".")
		n, _ := strconv.Atoi(number) // items with names keep their order
		return n
	}
	out := l.takeAll(name)
	slices.SortStableFunc(out, func(a, b *setting) int { return cmp.Compare(position(a), position(b)) })
	return out
}

// values returns the items of a list.
func (l settings) values() (out []string) {
	for _, s := range l {
		if s.value != none {
			out = append(out, s.value)
		}
	}
	return out
}

// text returns the value of a setting, which may be nil.
func (s *setting) text() string {
	if s == nil {
		return ""
	}
	return s.value
}

// truth returns the value of a setting, or a default for nil.
func (i *importer) truth(s *setting, otherwise bool) bool {
	switch {
	case s == nil:
	case s.value == "true" || s.value == "false":
		return s.value == "true"
	default:
		i.fail(s, "want true or false")
	}
	return otherwise
}

// number returns the value of a setting; math.MaxInt64 for infinity.
func (i *importer) number(s *setting) int64 {
	if s.value == infinity || s.value == "undefined" {
		return math.MaxInt64
	}
	n, err := strconv.ParseInt(s.value, 10, 64)
	if err != nil || n < 0 {
		i.fail(s, "want a whole number without a sign or a unit")
	}
	return n
}
