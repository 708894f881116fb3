package activemq

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/magiconair/properties"
)

// A property is an entry in a file of java.util.Properties.
type property struct{ at, key, value string }

// lateSeparator matches a key whose separator is on the next line. The library would take the separator for a part of the value.
var lateSeparator = regexp.MustCompile(`(?m)^[ \t]*[^#!=:\s]+[ \t]+\\\r?\n[ \t]*[=:]`)

// readProperties reads a file of java.util.Properties in UTF-8. Of equal keys, the last one counts.
func readProperties(path string) (all []property, _ error) {
	text, err := readText(path)
	if err != nil {
		return nil, err
	}
	loader := properties.Loader{Encoding: properties.UTF8, DisableExpansion: true}
	file, err := loader.LoadBytes([]byte(text + "\n")) // the last line may end with a backslash
	if err != nil {
		// The library's error would quote a value, which may be a password.
		return nil, fmt.Errorf(`%s: a line has no key, or \u lacks four hexadecimal digits: write \\ for a backslash`, path)
	}
	if lateSeparator.MatchString(text) {
		return nil, fmt.Errorf("%s: write each key and its = on one line", path)
	}
	for _, key := range file.Keys() {
		value, _ := file.Get(key)
		p := property{filepath.Base(path) + " " + key, key, value}
		if strings.ContainsRune(key+value, utf8.RuneError) || strings.Contains(key, "\n") { // the library reads these differently from Java
			return nil, fmt.Errorf(`%s: write a character beyond \uFFFF as it is, and a key on one line`, p.at)
		}
		all = append(all, p)
	}
	return all, nil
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
					i.out.Translate(at.place()+" ${"+name+"}", "its default is used: if the broker ran with another value, set the environment variable of that name")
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
		i.out.Skip(at, "%v", err)
		return nil, nil
	}
	return readProperties(path)
}
