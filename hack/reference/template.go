package main

import (
	"embed"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"text/template"
)

// templates have the headings and the prose of the pages that arrange a list by subject.
//
//go:embed templates
var templates embed.FS

// An entry is a row or a section, with the key by which a template places it.
type entry struct{ key, text string }

// arrange returns the page of a template, in which {{entries PATTERN...}} stands for the entries that are not placed yet and whose whole
// keys match the regular expressions, in the order of those. Each pattern must match, and each entry must get a place.
func arrange(page string, left []entry) (string, error) {
	place := func(patterns ...string) (string, error) {
		var placed []string
		for _, pattern := range patterns {
			re, err := regexp.Compile("^(?:" + pattern + ")$")
			if err != nil {
				return "", err
			}
			before := len(placed)
			left = slices.DeleteFunc(left, func(e entry) bool {
				matches := re.MatchString(e.key)
				if matches {
					placed = append(placed, e.text)
				}
				return matches
			})
			if len(placed) == before {
				return "", fmt.Errorf("no entry matches %q", pattern)
			}
		}
		return strings.TrimSuffix(strings.Join(placed, "\n"), "\n"), nil
	}
	name := page + ".tmpl"
	t, err := template.New(name).Funcs(template.FuncMap{"entries": place}).ParseFS(templates, "templates/"+name)
	if err != nil {
		return "", err
	}
	var b strings.Builder
	if err := t.Execute(&b, nil); err != nil {
		return "", err
	}
	if len(left) > 0 {
		return "", fmt.Errorf("%q has no place in hack/reference/templates/%s: add a pattern for it", left[0].key, name)
	}
	return generated + b.String(), nil
}
