package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// The parts of an object that have a table.
var parts = []string{"spec", "status"}

const fieldHeadings = "| field | type | default | description |\n|---|---|---|---|\n"

// rows returns the table rows of each field of a part, with the rows of the fields below it.
func (k kind) rows(part string) map[string]string {
	rows := map[string]string{}
	for _, f := range fields(part, k.schema().Properties[part]) {
		path := strings.TrimPrefix(f.path, part+".")
		name, _, _ := strings.Cut(path, ".")
		rows[strings.TrimSuffix(name, "[]")] += fmt.Sprintf("| `%s` | %s | %s | %s |\n", path, f.kind, cell(f.standard), cell(f.text))
	}
	return rows
}

// commonFields has the rows of the fields that are equal in most kinds, by part and name. Only the list of kinds shows them.
type commonFields map[string]map[string]string

func commonFieldsOf(kinds []kind) commonFields {
	common := commonFields{}
	for _, part := range parts {
		common[part] = map[string]string{}
		uses := map[string]int{}
		for _, k := range kinds {
			for name, rows := range k.rows(part) {
				if uses[rows]++; uses[rows] > len(kinds)/2 {
					common[part][name] = rows
				}
			}
		}
	}
	return common
}

// table returns the table of a part of a kind, and names the common fields that it leaves out.
func (c commonFields) table(k kind, part string) string {
	own, text := k.rows(part), ""
	var shared []string
	for _, name := range slices.Sorted(maps.Keys(own)) {
		if own[name] == c[part][name] {
			shared = append(shared, "`"+name+"`")
			delete(own, name)
		}
	}
	if len(shared) > 0 {
		text = fmt.Sprintf("It has these [common fields](README.md#common-fields-of-%s): %s.\n\n", part, strings.Join(shared, ", "))
	}
	return text + fieldTable(own)
}

func fieldTable(rows map[string]string) string {
	if len(rows) == 0 {
		return ""
	}
	text := fieldHeadings
	for _, name := range slices.Sorted(maps.Keys(rows)) {
		text += rows[name]
	}
	return text + "\n"
}
