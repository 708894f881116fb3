package activemq

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf16"
)

// A property is an entry in a file of java.util.Properties.
type property struct{ at, key, value string }

const blanks = " \t\f"

var (
	lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")
	// keyAndValue splits a logical line at its first separator without a backslash.
	keyAndValue = regexp.MustCompile(`^((?:\\.|[^\\=: \t\f])*)[ \t\f]*[=:]?[ \t\f]*(.*)$`)
)

// readProperties reads a file as Properties.load does, except that it prefers UTF-8 to Latin-1. Of equal keys, the last one counts.
func readProperties(path string) ([]property, error) {
	const assumeLatin1 = true
	text, err := readText(path, assumeLatin1)
	if err != nil {
		return nil, err
	}
	var list []property
	places := make(map[string]int)
	lines := strings.Split(lineEnds.Replace(string(text))+"\n", "\n")
	for n := 0; n < len(lines); n++ {
		at, line := fmt.Sprintf("%s:%d", filepath.Base(path), n+1), strings.TrimLeft(lines[n], blanks)
		if line == "" || line[0] == '#' || line[0] == '!' {
			continue
		}
		var whole strings.Builder
		for (len(line)-len(strings.TrimRight(line, `\`)))%2 == 1 { // the last line is empty
			whole.WriteString(line[:len(line)-1])
			n++
			line = strings.TrimLeft(lines[n], blanks)
		}
		parts := keyAndValue.FindStringSubmatch(whole.String() + line)
		key, keyErr := unescape(parts[1])
		value, valueErr := unescape(parts[2])
		if keyErr != nil || valueErr != nil {
			return nil, fmt.Errorf(`%s: \u needs four hexadecimal digits: write \\ for a backslash`, at)
		}
		if place, exists := places[key]; exists {
			list[place] = property{at, key, value}
		} else {
			places[key], list = len(list), append(list, property{at, key, value})
		}
	}
	return list, nil
}

func unescape(text string) (string, error) {
	var units []uint16
	for rest := []rune(text); len(rest) > 0; rest = rest[1:] {
		r := rest[0]
		if r == '\\' && len(rest) > 1 {
			rest = rest[1:]
			r = rest[0]
			if n := strings.IndexRune("tnrf", r); n >= 0 {
				r = rune("\t\n\r\f"[n])
			} else if r == 'u' {
				unit, err := strconv.ParseUint(string(rest[1:min(5, len(rest))]), 16, 16)
				if err != nil || len(rest) < 5 {
					return "", strconv.ErrSyntax
				}
				units, rest = append(units, uint16(unit)), rest[4:]
				continue
			}
		}
		units = utf16.AppendRune(units, r)
	}
	return string(utf16.Decode(units)), nil
}

// list splits names at commas.
func list(text string) (names []string) {
	for name := range strings.SplitSeq(text, ",") {
		if name = strings.TrimSpace(name); name != "" {
			names = append(names, name)
		}
	}
	return names
}

const (
	maxPlaceholderDepth = 8
	maxExpandedBytes    = 64 << 10
)

var (
	placeholder    = regexp.MustCompile(`\$\{([^${}]*)\}`)
	errPlaceholder = errors.New("a placeholder has no value: set the environment variable of that name, or write the value into the file")
)

func hasPlaceholder(text string) bool { return strings.Contains(text, "${") }

// expand replaces ${NAME} and ${NAME:DEFAULT}, and leaves placeholders without a value in place. It reports defaults at an element,
// unless that is nil.
func (i *importer) expand(at *element, text string) string {
	for range maxPlaceholderDepth {
		size := len(text)
		text = placeholder.ReplaceAllStringFunc(text, func(whole string) string {
			name, fallback, hasDefault := strings.Cut(strings.TrimPrefix(whole[2:len(whole)-1], "env:"), ":")
			value, found := i.properties[name]
			if !found {
				value, found = i.environment(strings.TrimPrefix(name, "env."))
			}
			if !found && hasDefault {
				if value, found = fallback, true; at != nil {
					i.translate(at.place()+" ${"+name+"}", "its default is used: if the broker ran with another value, set the environment variable of that name")
				}
			}
			if size += len(value); !found || size > maxExpandedBytes {
				return whole
			}
			return value
		})
	}
	return text
}

// expandAll replaces the placeholders of an element and its descendants.
func (i *importer) expandAll(root *element) {
	root.walk(func(e *element) {
		e.text = i.expand(e, e.text)
		for _, a := range e.attributes {
			a.value = i.expand(e, a.value)
		}
	})
}

// loadPlaceholders reads the files that Spring's configurers name.
func (i *importer) loadPlaceholders(root *element) error {
	for _, e := range root.children {
		var locations []string
		isConfigurer := e.name == "property-placeholder"
		e.walk(func(e *element) {
			for _, a := range e.attributes {
				isConfigurer = isConfigurer || a.name == "class" && strings.HasSuffix(a.value, "PlaceholderConfigurer")
				locations = append(locations, list(a.value)...)
			}
			locations = append(locations, list(e.text)...)
		})
		if !isConfigurer {
			continue
		}
		e.readAll()
		for _, location := range locations {
			if !strings.HasSuffix(location, ".properties") {
				continue
			}
			entries, err := i.propertiesAt(e.place()+" "+e.name, i.expand(nil, location))
			if err != nil {
				return err
			}
			for _, p := range entries {
				i.properties[p.key] = p.value
			}
		}
	}
	return nil
}

// propertiesAt reads a file that the configuration names, and reports a missing file.
func (i *importer) propertiesAt(at any, named string) ([]property, error) {
	path, err := locate(i.path, named)
	if err != nil {
		i.skip(at, "%v", err)
		return nil, nil
	}
	return readProperties(path)
}
