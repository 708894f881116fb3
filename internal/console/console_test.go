package console

import (
	"strings"
	"testing"
)

func TestVisible(t *testing.T) {
	for text, want := range map[string]string{
		`a/b %2F <script> "q" \.`:  `a/b %2F <script> "q" \.`,
		"שלום":                     "שלום",
		"\x1b[2J\t\n\x7f\u009b":    `\u001b[2J\u0009\u000a\u007f\u009b`,
		"\u202e\u2066\u061c\u2028": `\u202e\u2066\u061c\u2028`,
		"a\x9b":                    `a\x9b`,
	} {
		if got := Visible(text); got != want {
			t.Errorf("Visible(%q) = %s, wanted %s", text, got, want)
		}
	}
}

func TestTableAlignsByWidth(t *testing.T) {
	var out strings.Builder
	table := NewTable(&out)
	for _, row := range [][]string{{"NAME", "A", "B"}, {"注文表", "", "1"}, {"\a", "2", ""}} {
		if err := table.Row(row...); err != nil {
			t.Fatal(err)
		}
	}
	const want = "NAME     A   B\n注文表       1\n\\u0007   2\n"
	if err := table.Flush(); err != nil || out.String() != want {
		t.Errorf("the table is\n%s%v", out.String(), err)
	}
}
