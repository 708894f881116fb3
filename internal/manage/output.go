package manage

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/console"
)

// A format is a value of --output.
type format string

const (
	formatTable format = "table"
	formatJSON  format = "json"
	formatCSV   format = "csv"
	formatName  format = "name"
	formatRaw   format = "raw"
)

// addFlag adds --output, with table, JSON and more formats.
func (f *format) addFlag(cmd *cobra.Command, more ...format) {
	*f = formatTable
	value := OneOf(f, append([]format{formatTable, formatJSON}, more...)...)
	cmd.Flags().VarP(value, "output", "o", "`FORMAT`: "+strings.Join(value.Choices(), ", "))
}

// A printer writes the results of a command to standard output, and remarks to standard error.
type printer struct {
	out, remarks io.Writer
	format       format
}

func printerOf(cmd *cobra.Command, f format) printer {
	return printer{out: cmd.OutOrStdout(), remarks: cmd.ErrOrStderr(), format: f}
}

// remark writes a line that is not part of the result.
func (p printer) remark(format string, args ...any) {
	fmt.Fprintln(p.remarks, console.Visible(fmt.Sprintf(format, args...)))
}

// line writes a line for people.
func (p printer) line(format string, args ...any) error {
	_, err := fmt.Fprintln(p.out, console.Visible(fmt.Sprintf(format, args...)))
	return err
}

// report writes a result as a line of JSON, or as a sentence.
func (p printer) report(result any, format string, args ...any) error {
	if p.format == formatJSON {
		return p.json(result)
	}
	return p.line(format, args...)
}

func (p printer) json(v any) error {
	text, err := encode(v)
	if err == nil {
		_, err = fmt.Fprintln(p.out, text)
	}
	return err
}

// encode returns v as a line of JSON that is safe on a terminal. Its strings decode to the original ones.
func encode(v any) (string, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	err := e.Encode(v)
	return console.Visible(strings.TrimSuffix(b.String(), "\n")), err
}

// A field is a line in the description of one object. Fields with an empty value are left out.
type field struct {
	label string
	value any
}

// describe writes an object as JSON, or its fields.
func (p printer) describe(v any, fields ...field) error {
	if p.format == formatJSON {
		return p.json(v)
	}
	var rows [][]string
	for _, f := range fields {
		if text := readable(f.value); text != "" {
			rows = append(rows, []string{f.label + ":", text})
		}
	}
	return p.table(rows)
}

func (p printer) table(rows [][]string) error {
	t := console.NewTable(p.out)
	for _, row := range rows {
		if err := t.Row(row...); err != nil {
			return err
		}
	}
	return t.Flush()
}

// size is a number of bytes.
type size int64

// readable returns a value for people.
func readable(v any) string {
	switch v := v.(type) {
	case size:
		return console.Bytes(int64(v))
	case float64:
		return strings.TrimSuffix(strconv.FormatFloat(v, 'f', 1, 64), ".0")
	case object.Arguments:
		var pairs []string
		for _, name := range slices.Sorted(maps.Keys(v)) {
			pairs = append(pairs, name+"="+argumentText(v[name]))
		}
		return strings.Join(pairs, " ")
	}
	return exact(v)
}

// exact returns a value for programs: without units and rounding.
func exact(v any) string {
	switch v := v.(type) {
	case time.Time:
		return v.UTC().Format(time.RFC3339)
	case []string:
		return strings.Join(v, ",")
	case object.Arguments:
		if len(v) == 0 {
			return ""
		}
		return argumentText(v)
	}
	return fmt.Sprint(v)
}

// argumentText returns the value of an argument as --arg takes it.
func argumentText(v any) string {
	if s, ok := v.(string); ok && !json.Valid([]byte(s)) {
		return s
	}
	text, err := encode(v)
	if err != nil {
		return fmt.Sprint(v)
	}
	return text
}

// enabled returns the names whose value is true, in order.
func enabled(features map[string]bool) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(features)), func(name string) bool { return !features[name] })
}

// count returns a number with its noun, whose plural ends in s.
func count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
