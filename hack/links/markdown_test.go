package links_test

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var (
	fence      = regexp.MustCompile("^\\s*(`{3,}|~{3,})([^`]*)$")
	codeSpan   = regexp.MustCompile("``.*?``|`[^`]*`")
	linkTarget = regexp.MustCompile(`\]\(([^)\s]+)(?: "[^"]*")?\)|^\[[^\]^]+\]: +(\S+)|<(?:a|img) [^>]*?(?:href|src)="([^"]+)"`)
	heading    = regexp.MustCompile(`^#{1,6} +(.*?)[ #]*$`)
	inlineLink = regexp.MustCompile(`\[([^\]]*)\]\([^)]*\)`)
	notInSlug  = regexp.MustCompile(`[^\pL\pM\pN_ -]`)
)

// prose returns the lines of a page, with empty lines in place of fenced code. Indented code is not told from the items of a list.
func prose(page string) []string {
	lines := strings.Split(page, "\n")
	var open string // the fence that began the current block
	for i, line := range lines {
		switch m := fence.FindStringSubmatch(line); {
		case m == nil && open == "":
			continue
		case open == "":
			open = m[1]
		case m != nil && strings.HasPrefix(m[1], open) && m[2] == "":
			open = ""
		}
		lines[i] = ""
	}
	return lines
}

// targets returns the destinations of a line's links and images.
func targets(line string) []string {
	var found []string
	for _, m := range linkTarget.FindAllStringSubmatch(codeSpan.ReplaceAllString(line, "code"), -1) {
		found = append(found, m[1]+m[2]+m[3])
	}
	return found
}

// anchors returns the anchors that GitHub gives the headings of a page.
func anchors(page string) []string {
	var found []string
	for _, line := range prose(page) {
		m := heading.FindStringSubmatch(line)
		if m == nil {
			continue
		}
		text := strings.ToLower(inlineLink.ReplaceAllString(m[1], "$1"))
		slug := strings.ReplaceAll(notInSlug.ReplaceAllString(text, ""), " ", "-")
		anchor := slug
		for n := 1; slices.Contains(found, anchor); n++ {
			anchor = slug + "-" + strconv.Itoa(n)
		}
		found = append(found, anchor)
	}
	return found
}

func TestAnchors(t *testing.T) {
	for page, want := range map[string][]string{
		"# AMQP 0-9-1 and 1.0":                 {"amqp-0-9-1-and-10"},
		"## The broker's `max_size`: a & b ##": {"the-brokers-max_size-a--b"},
		"## See [Größe](other.md)":             {"see-größe"},
		"# A\n## A\n### A":                     {"a", "a-1", "a-2"},
		"```sh\n# comment\n```\n# After":       {"after"},
		"````\n```\n# comment\n````\n# After":  {"after"},
		"    # comment\n#!/bin/sh":             nil,
	} {
		if got := anchors(page); !slices.Equal(got, want) {
			t.Errorf("%q has the anchors %q, want %q", page, got, want)
		}
	}
}

func TestTargets(t *testing.T) {
	for line, want := range map[string][]string{
		"[a](a.md#x), [`b`](b.md \"title\") and ![c](c.svg)": {"a.md#x", "b.md", "c.svg"},
		"the end of a wrapped text](a.md)":                   {"a.md"},
		"[name]: a.md":                                       {"a.md"},
		`<img width="640" src="a.png">`:                      {"a.png"},
		"`[a-z](x|y)` and ``[`](x)``":                        nil,
	} {
		if got := targets(line); !slices.Equal(got, want) {
			t.Errorf("%q has the targets %q, want %q", line, got, want)
		}
	}
}
