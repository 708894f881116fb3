// Package manual renders the parts of docs/reference that only a test can reach: the commands of a program, and the metrics of a package.
// The tests compare the results with golden files, which hack/generate rewrites.
package manual

import (
	"slices"
	"strings"
)

// A Metric is a row of docs/reference/metrics.md.
type Metric struct {
	Name, Type, Help string
	Labels           []string // or the families of a metric under RabbitMQ's name
}

// Metrics returns a package's testdata/metrics.tsv, which hack/reference reads: a sorted line for each distinct metric.
func Metrics(metrics []Metric) []byte {
	var lines []string
	for _, m := range metrics {
		labels := strings.Join(slices.Sorted(slices.Values(m.Labels)), ", ")
		lines = append(lines, strings.Join([]string{m.Name, m.Type, labels, m.Help}, "\t")+"\n")
	}
	slices.Sort(lines)
	return []byte(strings.Join(slices.Compact(lines), ""))
}
