package console

import (
	"bufio"
	"io"
	"strings"

	"github.com/rivo/uniseg"
)

const (
	maxHeldRows = 1000 // that determine the widths of the columns before they are written
	maxPadding  = 60   // a wider cell shifts the rest of its row, and does not widen its column
	columnGap   = 3
)

// A Table writes rows in aligned columns, with every cell passed through Visible. It holds a bounded number of rows, so
// the columns of a long table can widen on the way.
type Table struct {
	out    *bufio.Writer // keeps its first error
	held   [][]string
	widths []int
}

// NewTable returns a table that writes to w. The caller must call Flush.
func NewTable(w io.Writer) *Table { return &Table{out: bufio.NewWriter(w)} }

// Row adds a row.
func (t *Table) Row(cells ...string) error {
	row := make([]string, len(cells))
	for i, cell := range cells {
		row[i] = Visible(cell)
		if i == len(t.widths) {
			t.widths = append(t.widths, 0)
		}
		if width := uniseg.StringWidth(row[i]); width <= maxPadding {
			t.widths[i] = max(t.widths[i], width)
		}
	}
	if t.held = append(t.held, row); len(t.held) < maxHeldRows {
		return nil
	}
	return t.Flush()
}

// Flush writes the rows that the table holds.
func (t *Table) Flush() error {
	for _, row := range t.held {
		var line strings.Builder
		padding := 0
		for i, cell := range row {
			if cell != "" { // so that no line ends in padding
				line.WriteString(strings.Repeat(" ", padding) + cell)
				padding = 0
			}
			padding += max(t.widths[i]-uniseg.StringWidth(cell), 0) + columnGap
		}
		line.WriteByte('\n')
		if _, err := t.out.WriteString(line.String()); err != nil {
			return err
		}
	}
	t.held = t.held[:0]
	return t.out.Flush()
}
