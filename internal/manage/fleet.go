package manage

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/internal/console"
	"github.com/turnstone-mq/turnstone/internal/textfile"
)

// A pager returns a page of a list in a fleet.
type pager[T any] func(*client.Client, context.Context, client.FleetQuery) (client.FleetPage[T], error)

// itemsPerRequest is the largest page that the broker returns.
const itemsPerRequest = 500

// each yields the items of a list page by page, up to a limit unless that is zero.
func (p pager[T]) each(ctx context.Context, c *call, q client.FleetQuery, limit int) func(yield func(T) error) error {
	q.VirtualHost = c.vhost()
	return func(yield func(T) error) error {
		for n := 0; limit == 0 || n < limit; {
			if q.Count = itemsPerRequest; limit > 0 {
				q.Count = min(q.Count, limit-n)
			}
			page, err := p(c.Client, ctx, q)
			if err == nil {
				err = eachOf(page.Items)(yield)
			}
			if err != nil || page.Next == "" {
				return err
			}
			n, q.After = n+len(page.Items), page.Next
		}
		return nil
	}
}

// names returns the completer of a list. The query of a completer has the word as a regular expression, and names have no backslash.
func (p pager[T]) names(name func(T) string) completer {
	return func(ctx context.Context, c *call, q client.Query) (names []string, err error) {
		prefix := strings.ReplaceAll(strings.TrimPrefix(q.Name, "^"), `\`, "")
		err = p.each(ctx, c, client.FleetQuery{Prefix: prefix}, q.PageSize)(func(item T) error {
			names = append(names, name(item))
			return nil
		})
		return names, err
	}
}

// A fleetList is a list in the fleet of one virtual host, with its flags.
type fleetList[T any] struct {
	layout[T]
	noun    string
	from    pager[T]
	filters func(*pflag.FlagSet, *client.FleetQuery)

	query     client.FleetQuery
	limit     int
	selection selection
}

func byPrefix(set *pflag.FlagSet, q *client.FleetQuery) {
	set.StringVar(&q.Prefix, "prefix", "", "only names that begin with `TEXT`")
}

func (l *fleetList[T]) verb() verb {
	return verb{
		short: "List the " + l.noun + " of one virtual host", formats: []format{formatCSV, formatName}, run: l.run,
		flags: func(set *pflag.FlagSet) {
			l.filters(set, &l.query)
			set.StringVar(&l.query.After, "after", "", "begin behind the row with this `"+l.key+"`")
			set.IntVar(&l.limit, "limit", 0, "print at most `N` rows")
			l.addSelectionFlags(set, &l.selection)
		},
	}
}

func (l *fleetList[T]) run(ctx context.Context, c *call, _ []string) error {
	if l.limit < 0 {
		return Usagef("--limit: want 0 or more")
	}
	return l.show(c.printer, l.selection, l.from.each(ctx, c, l.query, l.limit), fmt.Sprintf("no %s found in vhost %q", l.noun, c.vhost()))
}

// A fleetOutcome is the result of a change in a fleet that returns no object.
type fleetOutcome struct {
	VirtualHost string `json:"vhost"`
	Name        string `json:"name"`
	Outcome     string `json:"outcome"`
}

func (c *call) reportOutcome(outcome, noun, name string) error {
	return c.report(fleetOutcome{c.vhost(), name, outcome}, "%s %s", outcome, c.named(noun, name))
}

func (c *call) reportPut(d client.Declared, noun, name string) error {
	if d.Created {
		return c.reportOutcome("created", noun, name)
	}
	return c.reportOutcome("updated", noun, name)
}

// deleteEach completes a verb that deletes the objects that its arguments name. The function remove reports its result.
func deleteEach(v verb, noun string, remove func(ctx context.Context, c *call, name string) error) verb {
	var ifExists bool
	own := v.flags
	v.aliases = append([]string{"rm"}, v.aliases...)
	v.flags = func(set *pflag.FlagSet) {
		if own != nil {
			own(set)
		}
		set.BoolVar(&ifExists, "if-exists", false, "succeed if the "+noun+" does not exist")
	}
	v.run = func(ctx context.Context, c *call, args []string) error {
		return c.forEach(args, ifExists, func(name string) error { return remove(ctx, c, name) })
	}
	return v
}

// deleteFromFleet is deleteEach for a function that reports nothing.
func deleteFromFleet(v verb, noun string, remove func(ctx context.Context, c *call, name string) error) verb {
	return deleteEach(v, noun, func(ctx context.Context, c *call, name string) error {
		if err := remove(ctx, c, name); err != nil {
			return err
		}
		return c.reportOutcome("deleted", noun, name)
	})
}

// pairsFlag returns the function of a repeatable flag that takes NAME=VALUE. The value is always text.
func pairsFlag(to *map[string]string) func(string) error {
	return func(s string) error {
		name, value, ok := strings.Cut(s, "=")
		if !ok || name == "" {
			return errors.New("want NAME=VALUE")
		}
		if *to == nil {
			*to = make(map[string]string)
		}
		(*to)[name] = value
		return nil
	}
}

// parseVersion parses the value of --if-version, whose variable stays nil unless the flag is given.
func parseVersion(s string) (*uint64, error) {
	n, err := strconv.ParseUint(s, 10, 64)
	if err != nil {
		return nil, errors.New("want a whole number")
	}
	return &n, nil
}

func pairsText(pairs map[string]string) string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(pairs)) {
		all = append(all, name+"="+pairs[name])
	}
	return strings.Join(all, " ")
}

// unlessNever returns a time as a field or a cell, which is empty for the zero time.
func unlessNever(t time.Time) any {
	if t.IsZero() {
		return ""
	}
	return t
}

// maxTextFile bounds a file with a document, a policy or a certificate. The broker's limits are lower.
const maxTextFile = 4 << 20

// readText returns a file in UTF-8. The name - is standard input.
func (c *call) readText(name string) ([]byte, error) {
	text, err := console.ReadInput(name, c.cmd.InOrStdin(), maxTextFile)
	if err == nil {
		text, err = textfile.Decode(text)
	}
	if err != nil {
		return nil, Usagef("read %s: %w", name, err)
	}
	return text, nil
}

// textOf returns the text of an optional argument, or else of the file that --file names.
func (c *call) textOf(argument string, args []string, file string) ([]byte, error) {
	switch {
	case (len(args) > 0) == (file != ""):
		return nil, Usagef("give either %s or --file", argument)
	case file != "":
		return c.readText(file)
	}
	return []byte(args[0]), nil
}

// jsonOf is textOf for JSON. It decodes nothing, so numbers keep their digits.
func (c *call) jsonOf(args []string, file string) (json.RawMessage, error) {
	text, err := c.textOf("JSON", args, file)
	if err != nil {
		return nil, err
	}
	var compact bytes.Buffer
	if err := json.Compact(&compact, text); err != nil {
		return nil, Usagef("the document is not JSON: %w", err)
	}
	return compact.Bytes(), nil
}

// withoutHTMLEscapes undoes the escapes that the admin API adds to JSON.
var withoutHTMLEscapes = strings.NewReplacer(`\\`, `\\`, `\u003c`, "<", `\u003e`, ">", `\u0026`, "&")

// indented writes JSON for people. It decodes nothing, so numbers keep their digits.
func (p printer) indented(text []byte) error {
	var b bytes.Buffer
	if err := json.Indent(&b, text, "", "  "); err != nil {
		return fmt.Errorf("print JSON: %w", err)
	}
	return p.lines(withoutHTMLEscapes.Replace(b.String()))
}

// lines writes a text of several lines for people.
func (p printer) lines(text string) error {
	for line := range strings.Lines(text) {
		if err := p.line("%s", strings.TrimRight(line, "\r\n")); err != nil {
			return err
		}
	}
	return nil
}
