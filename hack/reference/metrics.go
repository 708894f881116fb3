package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// metricsPage lists the metrics of some packages, whose tests write testdata/metrics.tsv. A metric's key is NAME{LABELS}.
func metricsPage(dirs ...string) (string, error) {
	var rows []entry
	for _, dir := range dirs {
		path := filepath.Join(dir, "testdata", "metrics.tsv")
		text, err := os.ReadFile(path)
		if err != nil {
			return "", err
		}
		for line := range strings.Lines(string(text)) {
			columns := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
			if len(columns) != 4 {
				return "", fmt.Errorf("%s: want name, type, labels and help in %q", path, line)
			}
			name, kind, labels, help := columns[0], columns[1], columns[2], columns[3]
			rows = append(rows, entry{name + "{" + labels + "}", fmt.Sprintf("| `%s` | %s | %s | %s |", name, kind, cell(help), labels)})
		}
	}
	return arrange("metrics.md", rows)
}
