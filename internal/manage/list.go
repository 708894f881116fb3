package manage

import (
	"bufio"
	"cmp"
	"context"
	"encoding/csv"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode"

	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/internal/console"
)

// A layout is the table of items of one type.
type layout[T any] struct {
	// columns are separated by spaces. A column is TITLE, or TITLE=FIELD if the broker sorts it by a field of another name.
	columns string
	row     func(T) []any
	key     string // the title of the column that -o name prints
}

func (l layout[T]) titles() []string {
	titles := strings.Fields(l.columns)
	for i := range titles {
		titles[i], _, _ = strings.Cut(titles[i], "=")
	}
	return titles
}

// sortField returns the broker's name for a column. Other names pass unchanged.
func (l layout[T]) sortField(name string) string {
	for column := range strings.FieldsSeq(l.columns) {
		if title, field, _ := strings.Cut(column, "="); strings.EqualFold(title, name) {
			return cmp.Or(field, strings.ToLower(title))
		}
	}
	return name
}

// A selection is the part of a table that is printed. The zero value is all of it.
type selection struct {
	columns   []string
	noHeaders bool
}

func (l layout[T]) addSelectionFlags(set *pflag.FlagSet, s *selection) {
	set.StringSliceVar(&s.columns, "columns", nil, "print only the columns in `LIST`: "+strings.ToLower(strings.Join(l.titles(), ",")))
	set.BoolVar(&s.noHeaders, "no-headers", false, "omit the header")
}

// print writes the items that each yields, as they come, and returns their number.
func (l layout[T]) print(p printer, s selection, each func(yield func(T) error) error) (n int, err error) {
	if p.format == formatJSON {
		return printArray(p, each)
	}
	if p.format == formatName {
		s = selection{columns: []string{l.key}, noHeaders: true}
	}
	picked, header, err := l.pick(s.columns)
	if err != nil {
		return 0, err
	}
	write, flush, text := p.rowWriter()
	err = each(func(item T) error {
		if n++; n == 1 && !s.noHeaders {
			if err := write(header...); err != nil {
				return err
			}
		}
		values, cells := l.row(item), make([]string, len(picked))
		for i, column := range picked {
			cells[i] = text(values[column])
		}
		return write(cells...)
	})
	if err == nil && n == 0 && p.format == formatCSV && !s.noHeaders {
		err = write(header...)
	}
	return n, cmp.Or(err, flush())
}

// show prints a list. In place of an empty table, it prints the remark none.
func (l layout[T]) show(p printer, s selection, each func(yield func(T) error) error, none string) error {
	if p.format == formatJSON && len(s.columns) > 0 {
		return Usagef("--columns is for tables and CSV: JSON has all fields")
	}
	n, err := l.print(p, s, each)
	if err == nil && n == 0 && p.format == formatTable {
		p.remark("%s", none)
	}
	return err
}

// pick returns the positions and titles of the named columns, or of all.
func (l layout[T]) pick(names []string) (positions []int, header []string, err error) {
	titles := l.titles()
	if len(names) == 0 {
		names = titles
	}
	for _, name := range names {
		i := slices.Index(titles, strings.ToUpper(name))
		if i < 0 {
			return nil, nil, Usagef("--columns: no column %q: want some of %s", name, strings.ToLower(strings.Join(titles, ",")))
		}
		positions, header = append(positions, i), append(header, titles[i])
	}
	return positions, header, nil
}

// csvCell returns the text of a value as a cell that a spreadsheet does not evaluate: clients choose names. Negative numbers stay numbers.
func csvCell(v any, text string) string {
	if value := reflect.ValueOf(v); value.CanInt() || value.CanFloat() {
		return text
	}
	if begin := strings.TrimLeftFunc(text, unicode.IsSpace); begin != "" && strings.ContainsRune("=+-@", rune(begin[0])) {
		return "'" + text
	}
	return text
}

// rowWriter returns the functions that write rows and format cells. Names are unchanged, except on a terminal and in formulas.
func (p printer) rowWriter() (write func(...string) error, flush func() error, text func(any) string) {
	text = exact
	if console.IsTerminal(p.out) {
		text = func(v any) string { return console.Visible(exact(v)) }
	}
	switch p.format {
	case formatCSV:
		w := csv.NewWriter(p.out)
		plain := text
		text = func(v any) string { return csvCell(v, plain(v)) }
		return func(cells ...string) error { return w.Write(cells) }, func() error { w.Flush(); return w.Error() }, text
	case formatName:
		w := bufio.NewWriter(p.out)
		return func(cells ...string) error { _, err := fmt.Fprintln(w, cells[0]); return err }, w.Flush, text
	}
	t := console.NewTable(p.out)
	return t.Row, t.Flush, readable
}

// printArray writes a JSON array with a line for each item. After an error the array stays open, so that no program
// takes it for the whole list.
func printArray[T any](p printer, each func(yield func(T) error) error) (n int, err error) {
	w, separator := bufio.NewWriter(p.out), "[\n"
	err = each(func(item T) error {
		text, err := encode(item)
		if err == nil {
			_, err = w.WriteString(separator + text)
		}
		n, separator = n+1, ",\n"
		return err
	})
	switch {
	case err != nil:
	case n == 0:
		fmt.Fprintln(w, "[]")
	default:
		fmt.Fprintln(w, "\n]")
	}
	return n, cmp.Or(err, w.Flush())
}

// section writes a table below the description of an object, unless it is empty or the output is JSON.
func (l layout[T]) section(p printer, title string, items []T) error {
	if len(items) == 0 || p.format == formatJSON {
		return nil
	}
	fmt.Fprintf(p.out, "\n%s:\n", title)
	_, err := l.print(p, selection{}, eachOf(items))
	return err
}

func eachOf[T any](items []T) func(func(T) error) error {
	return func(yield func(T) error) error {
		for _, item := range items {
			if err := yield(item); err != nil {
				return err
			}
		}
		return nil
	}
}

// A source yields the items of a list.
type source[T any] func(ctx context.Context, c *call, q client.Query, yield func(T) error) error

// listed returns the source of a list of the admin API.
func listed[T any](name string) source[T] {
	return func(ctx context.Context, c *call, q client.Query, yield func(T) error) error {
		return client.Each(ctx, c.Client, name, q, yield)
	}
}

// list returns the verb that prints the items of a source. filters adds the flags that only this list has; it may be nil.
func (l layout[T]) list(noun string, from source[T], filters func(*pflag.FlagSet, *client.Query)) verb {
	var q client.Query
	var s selection
	return verb{
		short: "List " + noun, allVhosts: true, formats: []format{formatCSV, formatName},
		flags: func(set *pflag.FlagSet) {
			if filters != nil {
				filters(set, &q)
			}
			set.StringVar(&q.Name, "name", "", "only names that contain `TEXT`")
			set.BoolVar(&q.Regex, "regex", false, "--name is a regular expression")
			set.StringVar(&q.Sort, "sort", "", "sort by `COLUMN`")
			set.BoolVarP(&q.Reverse, "reverse", "r", false, "reverse the order")
			set.IntVar(&q.PageSize, "limit", 0, "print at most `N` rows")
			l.addSelectionFlags(set, &s)
		},
		run: func(ctx context.Context, c *call, _ []string) error {
			if q.PageSize < 0 {
				return Usagef("--limit: want 0 or more")
			}
			q.VirtualHost, q.Sort = c.VirtualHost, l.sortField(q.Sort)
			return l.show(c.printer, s, func(yield func(T) error) error { return from(ctx, c, q, yield) }, "no "+noun+" found")
		},
	}
}
