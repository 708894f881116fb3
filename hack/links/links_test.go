// Package links_test checks the links in the repository's Markdown files, the references to the manual in its other files, and the
// manual's size.
package links_test

import (
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

const (
	root    = "../.."
	summary = "docs/SUMMARY.md"
	// development is the folder of the second book, which has a summary of its own.
	development = "docs/development/"
	// published is the start of a link to one of the repository's files on GitHub.
	published = "https://github.com/turnstone-mq/turnstone/blob/main/"
)

// A repository maps the paths of its files to their text. Only pages and sources have their text.
type repository map[string]string

func isPage(name string) bool { return path.Ext(name) == ".md" }

// isSource reports whether a file can refer to the manual by a path from the repository's root.
func isSource(name, text string) bool {
	if strings.HasPrefix(name, "hack/links/") { // the examples of this package are broken on purpose
		return false
	}
	return slices.Contains([]string{".go", ".yaml", ".yml", ".sh", ".tpl", ".txt"}, path.Ext(name)) ||
		name == "Makefile" || strings.HasPrefix(text, "#!")
}

// load reads the files that git tracks, and the new files that it does not ignore.
func load(t *testing.T) repository {
	t.Helper()
	list, err := exec.CommandContext(t.Context(), "git", "-C", root, "ls-files", "-z", "--cached", "--others", "--exclude-standard").Output()
	if err != nil {
		t.Fatalf("git ls-files: %v", err)
	}
	r := make(repository)
	for name := range strings.SplitSeq(strings.TrimSuffix(string(list), "\x00"), "\x00") {
		info, err := os.Lstat(path.Join(root, name))
		if errors.Is(err, fs.ErrNotExist) { // deleted, but not committed yet
			continue
		} else if err != nil {
			t.Fatal(err)
		}
		r[name] = ""
		if !info.Mode().IsRegular() {
			continue
		}
		data := testfile.Read(t, path.Join(root, name))
		if text := string(data); isPage(name) || isSource(name, text) {
			r[name] = text
		}
	}
	return r
}

// A link is a reference to a file or a heading.
type link struct {
	file   string
	line   int
	target string // as written; a leading slash stands for the repository's root
}

var reference = regexp.MustCompile(`(?:^|[^\w/.-]|\.\./|` + regexp.QuoteMeta(published) + `)(docs/[\w/.-]+\.md(?:#[\w-]+)?)`)

// links returns the links of a file that lead into the repository.
func (r repository) links(name string) []link {
	var links []link
	if !isPage(name) {
		for i, line := range strings.Split(r[name], "\n") {
			if !strings.Contains(line, "docs/") {
				continue
			}
			for _, m := range reference.FindAllStringSubmatch(line, -1) {
				links = append(links, link{name, i + 1, "/" + m[1]})
			}
		}
		return links
	}
	for i, line := range prose(r[name]) {
		for _, target := range targets(line) {
			if own, ok := strings.CutPrefix(target, published); ok {
				target = "/" + own
			}
			if !strings.Contains(target, ":") {
				links = append(links, link{name, i + 1, target})
			}
		}
	}
	return links
}

// destination returns the path of the file or folder to which l leads, and its anchor.
func (l link) destination() (name, anchor string) {
	name, anchor, _ = strings.Cut(l.target, "#")
	if unescaped, err := url.PathUnescape(name); err == nil {
		name = unescaped
	}
	switch {
	case name == "":
		return l.file, anchor
	case path.IsAbs(name):
		return path.Clean(name[1:]), anchor
	default:
		return path.Join(path.Dir(l.file), name), anchor
	}
}

// broken returns a sorted description of the links that lead nowhere, and the number of all links.
func (r repository) broken() (faults []string, checked int) {
	exists := make(map[string]bool)
	headings := make(map[string][]string)
	for name, text := range r {
		if isPage(name) {
			headings[name] = anchors(text)
		}
		for ; !exists[name]; name = path.Dir(name) {
			exists[name] = true
		}
	}
	for file := range r {
		for _, l := range r.links(file) {
			checked++
			switch name, anchor := l.destination(); {
			case !exists[name]:
				faults = append(faults, fmt.Sprintf("%s:%d: %s does not exist", l.file, l.line, name))
			case anchor != "" && isPage(name) && !slices.Contains(headings[name], anchor):
				faults = append(faults, fmt.Sprintf("%s:%d: %s has no heading #%s", l.file, l.line, name, anchor))
			}
		}
	}
	slices.Sort(faults)
	return faults, checked
}

// unlisted returns the manual's pages that the summaries lack, in order.
func (r repository) unlisted() []string {
	listed := make(map[string]bool)
	for _, file := range []string{summary, development + "SUMMARY.md"} {
		listed[file] = true
		for _, l := range r.links(file) {
			name, _ := l.destination()
			listed[name] = true
		}
	}
	var pages []string
	for name := range r {
		if strings.HasPrefix(name, "docs/") && isPage(name) && !listed[name] {
			pages = append(pages, name)
		}
	}
	slices.Sort(pages)
	return pages
}

func TestLinksLeadSomewhere(t *testing.T) {
	faults, checked := load(t).broken()
	for _, fault := range faults {
		t.Error(fault)
	}
	if checked < 500 {
		t.Errorf("only %d links were found", checked)
	}
}

// mdBook leaves a page out of the site unless the summary lists it.
func TestSummaryListsEveryPage(t *testing.T) {
	for _, page := range load(t).unlisted() {
		t.Errorf("%s is not in the SUMMARY.md of its book", page)
	}
}

func TestFaultsAreFound(t *testing.T) {
	r := repository{
		summary:        "[A](a.md)",
		"docs/a.md":    "# A\n[sound](b/b.md#b) [folder](b) [root](..) [own](#a) [other host](https://example.com/x.md)\n[x](#b)\n[x](B/b.md)",
		"docs/b/b.md":  "# B\n[sound](../../main.go#L1)\n[x](" + published + "docs/c.md)\n[x](../../../outside)",
		"main.go":      "// See docs/a.md#a, and other/docs/c.md.\n// See docs/a.md#c.\nread(\"../docs/c.md\")",
		"alerts.yaml":  "runbook_url: " + published + "docs/d.md",
		"docs/img.png": "",
	}
	want := []string{
		"alerts.yaml:1: docs/d.md does not exist",
		"docs/a.md:3: docs/a.md has no heading #b",
		"docs/a.md:4: docs/B/b.md does not exist",
		"docs/b/b.md:3: docs/c.md does not exist",
		"docs/b/b.md:4: ../outside does not exist",
		"main.go:2: docs/a.md has no heading #c",
		"main.go:3: docs/c.md does not exist",
	}
	if got, _ := r.broken(); !slices.Equal(got, want) {
		t.Errorf("the faults are\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	if got, want := r.unlisted(), []string{"docs/b/b.md"}; !slices.Equal(got, want) {
		t.Errorf("the unlisted pages are %q, want %q", got, want)
	}
}
