package rule

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/model/selector"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/golden"
	"github.com/turnstone-mq/turnstone/internal/testkit/heap"
)

// Scenarios are text: commands, a line "----", their output, a blank line. Each command is echoed with its result.
//
//	message JSON      a table as in x-filter-equals, for the rest of the block
//	parameters JSON   for the rest of the block
//	sql TEXT | jms TEXT | equals JSON | action TEXT | arguments JSON
func TestScenarios(t *testing.T) {
	golden.Scenarios(t, func(t *testing.T) func(string) string {
		return func(commands string) string {
			var out strings.Builder
			f, parameters := new(Fields), map[string]any{}
			for _, line := range golden.Lines(commands) {
				var args object.Arguments
				switch command, text, _ := strings.Cut(line, " "); command {
				case "message":
					f = fieldsOf(t, text)
				case "parameters":
					parameters = decode(t, text)
				case "sql":
					args = object.Arguments{object.FilterSQL: text, object.FilterParameters: parameters}
				case "jms":
					args = object.Arguments{object.FilterSelector: text}
				case "equals":
					args = object.Arguments{object.FilterEquals: decode(t, text)}
				case "action":
					args = object.Arguments{object.ActionSQL: text, object.ActionParameters: parameters}
				default:
					args = decode(t, text)
				}
				if args != nil {
					fmt.Fprintf(&out, "%s  =>  %s\n", line, outcome(args, f))
				}
			}
			return out.String()
		}
	})
}

func decode(t testing.TB, text string) map[string]any {
	t.Helper()
	var a object.Arguments
	if err := json.Unmarshal([]byte(text), &a); err != nil {
		t.Fatal(err)
	}
	return a
}

func fieldsOf(t testing.TB, text string) *Fields {
	t.Helper()
	values, err := table(object.Arguments{"message": decode(t, text)}, "message")
	if err != nil {
		t.Fatal(err)
	}
	f := new(Fields)
	for _, key := range slices.Sorted(maps.Keys(values)) {
		switch name, _ := selector.ScopedName(key); {
		case name.Header != 0:
			f.Headers[name.Header] = values[key]
		case values[key].Kind() == selector.Absent:
			f.Properties = append(f.Properties, Property{Name: name.Property, Value: selector.Null()})
		default:
			f.Properties = append(f.Properties, Property{Name: name.Property, Value: values[key]})
		}
	}
	return f
}

func outcome(args object.Arguments, f *Fields) string {
	r, err := Compile(args)
	switch {
	case err != nil:
		return err.Error()
	case r == nil:
		return "always"
	case r.Never():
		return "never"
	}
	if matches, failed := r.Matches(f); failed {
		return "failed"
	} else if !matches || !r.Acts() {
		return fmt.Sprint(matches)
	}
	changes, ok := r.Run(f)
	if !ok {
		return "failed"
	}
	var all []string
	for _, c := range changes {
		name := c.Name.Property
		if c.Name.Header != 0 {
			name = fmt.Sprint("header ", c.Name.Header)
		}
		all = append(all, name+": "+show(c.Value))
	}
	return "{" + strings.Join(all, ", ") + "}"
}

func show(v selector.Value) string {
	switch {
	case v == selector.Null():
		return "null"
	case v.Kind() == selector.Text:
		return "'" + v.AsText() + "'"
	case v.Kind() == selector.Approximate:
		return fmt.Sprintf("%.1f", v.AsFloat())
	case v.Kind() == selector.Boolean:
		return fmt.Sprint(v.AsBool())
	case v.Kind() == selector.Absent:
		return "removed"
	}
	return map[selector.Kind]string{selector.Instant: "time ", selector.Span: "span "}[v.Kind()] + fmt.Sprint(v.AsInt())
}

func TestBounds(t *testing.T) {
	large := strings.Repeat("x", 30<<10)
	f := &Fields{Properties: []Property{{Name: "a", Value: selector.String(large)}}}
	for want, args := range map[string]object.Arguments{
		"at most 65536":        {object.FilterSQL: strings.Repeat(" ", 1<<17)},
		"inside one another":   {object.FilterSQL: strings.Repeat("p(", 100)},
		"more than 4096 names": {object.ActionSQL: strings.Repeat("SET a=1;", 3000)},
		"with its parameters":  {object.FilterSQL: "a IN (@p, @p, @p)", object.FilterParameters: map[string]any{"p": large}},
		"failed":               {object.FilterSQL: strings.Repeat("a + ", 100) + "a = 'x'"},
		"fail":                 {object.ActionSQL: "SET b = a + a"},
	} {
		if got := outcome(args, f); !strings.Contains(got, want) {
			t.Errorf("got %.100s, want %s", got, want)
		}
	}
}

func TestSizeCoversTheHeap(t *testing.T) {
	for _, text := range []string{
		"a = 1", strings.Repeat("a + b > 1 OR ", 200) + "c", "a IN (" + strings.Repeat("1,", 999) + "1)", "a LIKE '" + strings.Repeat("%a_b", 200) + "'",
		"a LIKE '" + strings.Repeat("%a", 500) + "'",
	} {
		rules := make([]*Rule, 200)
		before := heap.Live()
		for i := range rules {
			rules[i], _ = Compile(object.Arguments{object.FilterSQL: text})
		}
		if held := (heap.Live() - before) / int64(len(rules)); held > rules[0].Size() {
			t.Errorf("%.30s holds %d bytes, and counts as %d", text, held, rules[0].Size())
		}
	}
}

func FuzzSQL(f *testing.F) {
	for _, s := range []string{
		`sys.Label LIKE 'a!%' + s ESCAPE '!' AND user.[a]]b] != 010 OR NOT EXISTS("n") AND p('s') NOT IN (n, @t, newid())`,
		"t - @t <= @d + @d OR n / 0 IS NULL OR -n % 2.5e1 > +1",
		"SET sys.TimeToLive = '1.2:3:4'; REMOVE s, set n = n * 2 SET [x y] = property(s) + 'x'",
	} {
		f.Add(s)
	}
	fields := fieldsOf(f, `{"sys.Label": "a%s", "user.s": "n", "user.n": 5, "user.f": 0.5, "user.z": null, "user.t": {"dateTime": "2030-01-01T00:00:00Z"}}`)
	parameters := decode(f, `{"t": {"dateTime": "2020-01-01T00:00:00Z"}, "d": {"duration": "PT1S"}, "s": "%", "z": null}`)
	f.Fuzz(func(t *testing.T, text string) {
		parseDuration(text)
		parseClock(text)
		before := slices.Clone(fields.Properties)
		for _, args := range []object.Arguments{{object.FilterSQL: text, object.FilterParameters: parameters}, {object.ActionSQL: text, object.ActionParameters: parameters}} {
			if err := Check(args); err != nil {
				if e, ok := errors.AsType[*selector.Error](err); !ok || e.Position < 0 || e.Position > len(text)+1 {
					t.Fatalf("%q: %#v", text, err)
				}
			}
			if outcome(args, fields); !slices.Equal(before, fields.Properties) {
				t.Fatalf("%q has changed the original", text)
			}
		}
	})
}
