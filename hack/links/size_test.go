package links_test

import (
	"regexp"
	"strings"
	"testing"
)

// The budgets of the hand-written pages for users, in words as wc counts them.
const (
	maxPageWords   = 2_500
	maxManualWords = 95_000
)

// userPages returns the hand-written pages of the manual, and the README.
func (r repository) userPages() repository {
	pages := repository{"README.md": r["README.md"]}
	for name, text := range r {
		inManual := strings.HasPrefix(name, "docs/") && !strings.HasPrefix(name, development)
		if inManual && isPage(name) && !strings.HasPrefix(text, "<!-- Generated") {
			pages[name] = text
		}
	}
	return pages
}

func TestManualKeepsItsBudget(t *testing.T) {
	total := 0
	for name, text := range load(t).userPages() {
		words := len(strings.Fields(text))
		total += words
		if words > maxPageWords {
			t.Errorf("%s has %d words, and may have %d: split it, or link to the reference", name, words, maxPageWords)
		}
	}
	if total > maxManualWords {
		t.Errorf("the hand-written pages have %d words, and may have %d", total, maxManualWords)
	}
	t.Logf("the hand-written pages have %d words", total)
}

// shortHash matches seven or eight hexadecimal digits that stand as a word.
var shortHash = regexp.MustCompile("(?:^|[ (`])([0-9a-f]{7,8})(?:$|[ ).,;:`])")

func TestManualNamesReleasesAndNoCommits(t *testing.T) {
	for name, text := range load(t).userPages() {
		for i, line := range strings.Split(text, "\n") {
			for _, m := range shortHash.FindAllStringSubmatch(line, -1) {
				if strings.ContainsAny(m[1], "abcdef") && strings.ContainsAny(m[1], "0123456789") {
					t.Errorf("%s:%d: %s looks like a commit; name the release", name, i+1, m[1])
				}
			}
		}
	}
}
