package exporter

import "strings"

// A kind is a type of metric, as the text format names it.
type kind string

const (
	counter kind = "counter"
	gauge   kind = "gauge"
	untyped kind = "untyped"
)

// A table has the metrics of one kind of object. A row, of type R, holds the numbers of an object at one moment.
type table[R any] struct {
	// rows reads every object. It is nil for the node, whose only row is its total.
	rows func(*scrape) []R
	// labels appends the labels of a row.
	labels func([]label, *R) []label
	// total reads the row that stands for all objects in the aggregated view; nil leaves the table out of that view.
	total   func(*scrape) R
	metrics []metric[R]
}

// A metric is a column of a table.
type metric[R any] struct {
	name     string // without the prefix
	kind     kind
	families string // that select it in the detailed view, separated by spaces
	help     string
	value    func(*R) float64
}

// write writes the metrics that a scrape wants. It reads the objects only if there is such a metric, and only once.
func (t *table[R]) write(s *scrape, to sink) {
	var wanted []metric[R]
	for _, m := range t.metrics {
		if s.wants(strings.Fields(m.families)) {
			wanted = append(wanted, m)
		}
	}
	switch {
	case len(wanted) == 0:
	case s.view != aggregated && t.rows != nil:
		t.writeRows(s, to, wanted)
	case t.total != nil:
		total := t.total(s)
		for _, m := range wanted {
			to.begin(s.nameOf(m.name), m.kind, m.help)
			to.add(nil, m.value(&total))
		}
	}
}

func (t *table[R]) writeRows(s *scrape, to sink, metrics []metric[R]) {
	rows := t.rows(s)
	if len(rows) == 0 {
		return
	}
	var labels []label
	for _, m := range metrics {
		to.begin(s.nameOf(m.name), m.kind, m.help)
		for i := range rows {
			labels = t.labels(labels[:0], &rows[i])
			to.add(labels, m.value(&rows[i]))
		}
	}
}
