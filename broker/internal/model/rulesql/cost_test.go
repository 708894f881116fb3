package rulesql

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/model/template"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

func mustParse(t testing.TB, text string, g Grammar) *Statement {
	t.Helper()
	s, err := Parse(text, g)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// reading256 is a typical payload of 256 bytes.
const reading256 = `{"device":"pump-000017","site":"north-hall","temp":23.5,"humidity":41,"pressure":1013.25,"battery":87,"ok":true,` +
	`"position":{"lat":48.137154,"lon":11.576124},"tags":["cooling","line-2"],"firmware":"4.12.0-rc1","seq":1234567,"time":"2026-09-21T14:13:20.125Z"}`

// plainRules filter, reshape and republish.
var plainRules = []struct {
	name       string
	grammar    Grammar
	sql, topic string
}{
	{"Message", Message, `SELECT payload.temp AS t, clientid, topic FROM "t/#" WHERE payload.temp > 20`, "hot/${clientid}"},
	{"Payload", Payload, `SELECT temp AS t, clientid() AS clientid, topic() AS topic FROM 't/#' WHERE temp > 20`, "hot/${clientid()}"},
}

// eachPlainRule calls a function with one that handles a message.
func eachPlainRule(t testing.TB, visit func(name string, handle func())) {
	for _, rule := range plainRules {
		for form, payload := range map[string]string{"compact": reading256, "spaced": strings.NewReplacer(`":`, `": `, `,`, `, `).Replace(reading256)} {
			s, in := mustParse(t, rule.sql, rule.grammar), sampleInput()
			in.Payload = []byte(payload)
			topic, err := s.NewTemplateParser().Parse(rule.topic, template.Topic, nil)
			if err != nil {
				t.Fatal(err)
			}
			var e Evaluator
			var out []byte
			visit(rule.name+"/"+form, func() {
				if _, err = e.Run(s, &in); err == nil {
					out, err = topic.Append(out[:0], e.Template(), 100)
				}
				if err != nil || string(out) != "hot/pump7" || string(e.Result()) != `{"t":23.5,"clientid":"pump7","topic":"plant/pump7/state"}` {
					t.Fatalf("got %s on %s, %v", e.Result(), out, err)
				}
			})
		}
	}
}

func TestPlainRulesDoNotAllocate(t *testing.T) {
	eachPlainRule(t, func(name string, handle func()) {
		handle()
		if n := testing.AllocsPerRun(100, handle); n != 0 {
			t.Errorf("%s: %v allocations for a message", name, n)
		}
	})
}

func BenchmarkRule(b *testing.B) {
	eachPlainRule(b, func(name string, handle func()) {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				handle()
			}
		})
	})
}

func BenchmarkScan(b *testing.B) {
	payload, index := []byte(reading256), make([]span, 0, maxIndexed)
	for name, valid := range map[string]func([]byte) bool{
		"scanner":    func(src []byte) bool { return (&scanner{src: src, index: index}).document() != nil },
		"json.Valid": json.Valid,
	} {
		b.Run(name, func(b *testing.B) {
			b.SetBytes(int64(len(payload)))
			for b.Loop() {
				if !valid(payload) {
					b.Fatal("the payload is not valid")
				}
			}
		})
	}
}

func TestStatementsAreBounded(t *testing.T) {
	sources := make([]string, MaxSources+1)
	for i := range sources {
		sources[i] = fmt.Sprintf("'t/%d'", i)
	}
	for _, c := range []struct{ sql, want string }{
		{"SELECT '" + strings.Repeat("x", MaxStatementBytes) + "'", "bytes"},
		{"SELECT " + strings.Repeat("(", 1000), "within each other"},
		{"SELECT " + strings.Repeat("NOT ", 1000) + "a", "within each other"},
		{"SELECT " + strings.Repeat("a[", 1000), "within each other"},
		{"SELECT " + strings.Repeat("(SELECT ", 1000), "within each other"},
		{"SELECT 1" + strings.Repeat("+1", MaxNodes), "names, literals"},
		{"SELECT a" + strings.Repeat(".a", MaxNodes), "names, literals"},
		{"SELECT 1 AS a" + strings.Repeat(".a", MaxJSONDepth), "parts"},
		{"SELECT 1" + strings.Repeat("0", MaxDigits), "too large"},
		{"SELECT * FROM " + strings.Join(sources, ","), "sources"},
		{"SELECT regexp_matches(a, '" + strings.Repeat("a", MaxPatternBytes+1) + "')", "bytes"},
		{"SELECT regexp_matches(a, '(abcdef){1000}')", "instructions"},
		{"SELECT regexp_matches(a, '(?i)" + strings.Repeat(`[B-\x{1E942}]`, 40) + "')", "work to compile"},
	} {
		var e *Error
		if _, err := Parse(c.sql, Payload); !errors.As(err, &e) || !strings.Contains(e.Text, c.want) {
			t.Errorf("%.40s: got %v, want an error about %q", c.sql, err, c.want)
		}
	}
}

func TestWorkIsBounded(t *testing.T) {
	letters := `{"s":"` + strings.Repeat("a", 100_000) + `"}`
	zeros := `{"a":[0` + strings.Repeat(",0", 100_000) + `]}`
	members := func(first string) string {
		var b strings.Builder
		for i := range 20_000 {
			fmt.Fprintf(&b, `,"%d":0`, i)
		}
		return "{" + first + b.String() + "}"
	}
	for _, c := range []struct {
		grammar      Grammar
		sql, payload string
	}{
		{Message, "SELECT pad('x', 9000000000000000000)", ""},
		{Message, "SELECT [1..2000000000]", ""},
		{Message, "SELECT replace(payload.s, 'a', payload.s)", letters},
		{Message, "SELECT regex_replace(payload.s, 'a*b|a', '')", letters},
		{Message, "SELECT regex_replace(payload.s, '.+', pad('', 1000, 'both', '&'))", letters},
		{Message, "SELECT regex_match(payload.s, '(a|b){900}c')", letters},
		{Message, "SELECT tokens(payload.s, payload.s)", letters},
		{Message, "SELECT find(payload.s, substr(payload.s, 50000) + 'b')", letters},
		{Message, "SELECT join_to_string(payload, payload.a)", zeros},
		{Message, "SELECT payload AS a" + strings.Repeat(", a + a AS a", 40), "x"},
		{Message, "SELECT payload AS a" + strings.Repeat(", [a, a] AS a", 40), "x"},
		{Message, "SELECT mput(payload.a, 1, map_new())", zeros},
		{Message, "SELECT payload.a", strings.Repeat("[", MaxJSONDepth+1)},
		{Payload, "SELECT x = y", `{"x":` + members(`"a":1,"b":2`) + `,"y":` + members(`"b":2,"a":1`) + "}"},
		{Payload, "SELECT *, *", members(`"a":1`)},
		{Payload, "SELECT (SELECT VALUE lpad('', 1000) FROM a)", zeros},
		{Payload, "SELECT (SELECT VALUE 1" + strings.Repeat("+1", 100) + " FROM a)", zeros},
		{Payload, "SELECT (SELECT VALUE regexp_matches('', n + '{999}') FROM a AS n)", zeros},
		{Payload, "SELECT (SELECT VALUE parse_time('y', 0, 'No/Where') FROM a)", zeros},
		{Payload, "SELECT transform('enrichArray', {'s': s}, a)", `{"a":[{}` + strings.Repeat(",{}", 1000) + "]," + letters[1:]},
	} {
		t.Run(fmt.Sprintf("%.40s", c.sql), func(t *testing.T) {
			var e Evaluator
			if _, err := e.Run(mustParse(t, c.sql, c.grammar), &Input{Payload: []byte(c.payload)}); !errors.Is(err, ErrTooCostly) {
				t.Errorf("got %v", err)
			}
			// The next message finds the evaluator as new, and without the memory of this one.
			_, err := e.Run(mustParse(t, "SELECT a", Payload), &Input{Payload: []byte(`{"a":1}`)})
			if kept := cap(e.arena) + slotBytes*(cap(e.stack)+cap(e.columns)); err != nil || string(e.Result()) != `{"a":1}` || kept > 4*maxKeptBytes {
				t.Errorf("afterwards: %s, %v, with %d bytes", e.Result(), err, kept)
			}
		})
	}
}

func TestPayloadsOfAMegabyteAreWithinTheLimits(t *testing.T) {
	in := &Input{Payload: []byte(`{"n":1,"a":[` + strings.Repeat(reading256+",", 4096) + `0]}`)}
	for sql, g := range map[string]Grammar{
		"SELECT * WHERE payload.n = 1": Message, "SELECT *, md5(*) AS sum WHERE n = 1": Payload, "SELECT (SELECT temp FROM a WHERE ok)": Payload,
	} {
		if selected, err := new(Evaluator).Run(mustParse(t, sql, g), in); !selected {
			t.Errorf("%s: %v", sql, err)
		}
	}
}

func TestPropertiesAreMadeOnlyOnDemand(t *testing.T) {
	in := sampleInput()
	in.Properties = func() (none packet.Properties) {
		t.Error("the properties were made")
		return none
	}
	in.Payload = []byte("no JSON")
	if _, err := new(Evaluator).Run(mustParse(t, "SELECT topic, payload.a", Message), &in); !errors.Is(err, ErrNotJSON) {
		t.Errorf("got %v", err)
	}
}
