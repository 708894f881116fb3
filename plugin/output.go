package plugin

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/duration"
	"k8s.io/cli-runtime/pkg/printers"
	"sigs.k8s.io/yaml"

	"github.com/turnstone-mq/turnstone/internal/console"
	"github.com/turnstone-mq/turnstone/internal/manage"
)

// format is the output format of a command.
type format string

// The formats. The empty one is for people.
const (
	formatWide format = "wide"
	formatJSON format = "json"
	formatYAML format = "yaml"
)

// addFormat adds the flag -o with some formats to a command.
func (f *format) addFormat(c *cobra.Command, formats ...format) {
	value := manage.OneOf(f, formats...)
	c.Flags().VarP(value, "output", "o", "`FORMAT`: "+strings.Join(value.Choices(), ", "))
	complete(c, "output", words(value.Choices()...))
}

// structured prints v as JSON or YAML; it returns false if the output is for people.
func (f format) structured(w io.Writer, v any) (bool, error) {
	switch f {
	case formatJSON:
		e := json.NewEncoder(w)
		e.SetIndent("", "  ")
		e.SetEscapeHTML(false)
		return true, e.Encode(v)
	case formatYAML:
		b, err := yaml.Marshal(v)
		if err == nil {
			_, err = w.Write(b)
		}
		return true, err
	}
	return false, nil
}

// table prints rows below a header, in columns. The Flush of w reports errors.
func table(w *bufio.Writer, indent string, header []string, rows [][]string) {
	t := printers.GetNewTabWriter(w)
	for _, row := range append([][]string{header}, rows...) {
		cells := make([]string, len(row))
		for i, c := range row {
			cells[i] = console.Visible(c)
		}
		fmt.Fprintf(t, "%s%s\n", indent, strings.TrimRight(strings.Join(cells, "\t"), "\t"))
	}
	t.Flush() //nolint:errcheck // w keeps the error
}

// age returns how long ago a time was, as kubectl writes it.
func age(t, now time.Time) string {
	if t.IsZero() {
		return "<unknown>"
	}
	return duration.HumanDuration(now.Sub(t))
}

// plural returns a number with its noun.
func plural(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}
