package rulesql

import (
	"bytes"
	"encoding/json"
	"errors"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/turnstone-mq/turnstone/broker/internal/model/template"
	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

// FuzzScanner compares the scanner, its index and the reading of strings and floats with package encoding/json.
func FuzzScanner(f *testing.F) {
	for _, seed := range []string{
		reading256, ` { "a" : [ 1 , -0.5e+3 , null ] , "a" : { } , "\u0062" : true } `, `"\ud83d\ude00\ud83dx\/\n\u0000é"`, `{"":0}`,
		`-273.15`, `0.00000000000001`, `01`, `1.`, `-`, `1e`, `[1,]`, `{"a":1,}`, `{"a"}`, `"\x"`, `"\u12"`, "\"\xff\"", "\"\t\"", "[\x00]", `tru`, `1 2`, ``,
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, src []byte) {
		e := Evaluator{run: run{payload: src, work: MaxWork, room: MaxMadeBytes}}
		v := e.tryDocument()
		if e.err != nil {
			return
		}
		var want bytes.Buffer
		if valid := utf8.Valid(src) && json.Compact(&want, src) == nil; valid != (v.kind != undefined) {
			t.Fatalf("the text is valid: %v, but is read as %v", valid, v.kind)
		}
		var s string
		var f float64
		var members map[string]json.RawMessage
		switch {
		case v.kind == text:
			if json.Unmarshal(src, &s) != nil || s != string(v.bytes()) || json.Unmarshal(e.json(v), &s) != nil || s != string(v.bytes()) {
				t.Fatalf("got the string %q, want %q", v.bytes(), s)
			}
		case v.kind == float && json.Unmarshal(src, &f) == nil && f != v.float():
			t.Fatalf("got the float %v, want %v", v.float(), f)
		case v.kind != undefined && !bytes.Equal(e.json(v), want.Bytes()):
			t.Fatalf("got %s, want %s", e.json(v), want.Bytes())
		case v.kind == dictionary && json.Unmarshal(want.Bytes(), &members) == nil:
			for name, raw := range members {
				if got := e.member(v, []byte(name)); !e.equal(got, e.decode(raw)) && got.kind != dictionary && got.kind != array && e.err == nil {
					t.Fatalf("the member %q is %s, want %s", name, e.json(got), raw)
				}
			}
		}
	})
}

// FuzzStatement checks that nothing panics, that errors have a place, and that results and filled templates are JSON.
func FuzzStatement(f *testing.F) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil {
		f.Fatal(err)
	}
	for _, file := range files {
		scenarios := testfile.Read(f, file)
		payload := "{}"
		for line := range strings.Lines(string(scenarios)) {
			if command, argument, _ := strings.Cut(line, " "); command == "payload" {
				payload = argument
			} else if command == "SELECT" || command == "=" {
				f.Add("SELECT "+argument, []byte(payload), "payload.a")
			}
		}
	}
	f.Fuzz(func(t *testing.T, sql string, payload []byte, placeholder string) {
		var e Evaluator
		in := sampleInput()
		in.Payload = payload
		for _, g := range []Grammar{Message, Payload} {
			s, err := Parse(sql, g)
			if place := new(*Error); err != nil {
				if !errors.As(err, place) || (*place).Line < 1 || (*place).Column < 1 {
					t.Fatalf("the error has no place: %v", err)
				}
				continue
			}
			selected, err := e.Run(s, &in)
			if g == Payload && err != nil && !errors.Is(err, ErrNotJSON) && !errors.Is(err, ErrTooCostly) {
				t.Fatalf("the Payload grammar fails with %v", err)
			}
			if out := e.Result(); selected && (g == Message || len(out) > 0 && !s.query.isStar()) && !(json.Valid(out) && utf8.Valid(out)) {
				t.Fatalf("the result is %q", out)
			}
			if filler, err := s.NewTemplateParser().Parse(`[${`+placeholder+`},"${`+placeholder+`}"]`, template.JSON, nil); err == nil {
				if out, err := filler.Append(nil, e.Template(), 1<<20); err == nil && !json.Valid(out) {
					t.Fatalf("the template gives %q", out)
				}
			}
		}
	})
}

// Mutations seldom bring a function together with arguments at the edges of their types, so this test does.
func TestFunctionsSurviveOddArguments(t *testing.T) {
	numbers := []string{"0", "1", "-1", "7", "64", "9223372036854775807", "-9223372036854775808", "1" + strings.Repeat("0", 99), "-0.5", "1e308"}
	texts := strings.Fields(`'' 'a' 'é.é' '~' '~.2' '~t' '%' '%::' '%Y%N' '\\' '\x' '$9' '()|' '-' '1e999' 'second' 'Z' 'both' 'float' ` +
		`'base64' 'yyyyMMMdSSSSSSSSSSaz' '''' payload`)
	others := []string{"[]", "[[], {}, null, '']", "{}", "{'a': {'a': 1}}", "null", "true", "missing"}
	pools := map[rune][]string{'n': numbers, 'w': numbers, 'i': numbers, 's': texts, 'r': texts, 'a': others[:2], 'o': others[2:4]}
	all, random, in := slices.Concat(numbers, texts, others), rand.New(rand.NewPCG(1, 2)), sampleInput()
	in.Payload = []byte(`{"payload":"\u0000é"}`)
	var e Evaluator
	for g, table := range functions {
		for _, name := range slices.Sorted(maps.Keys(table)) {
			for signature := range strings.SplitSeq(table[name].signatures, "|") {
				for range 20 * len(signature) {
					var arguments []string
					for _, letter := range signature {
						pool := pools[letter]
						if pool == nil || random.IntN(10) == 0 {
							pool = all
						}
						arguments = append(arguments, pool[random.IntN(len(pool))])
					}
					sql := "SELECT " + name + "(" + strings.Join(arguments, ", ") + ") AS v"
					s, err := Parse(sql, Grammar(g))
					if err != nil {
						continue // a pattern or a scheme
					}
					if _, err := e.Run(s, &in); err == nil && !json.Valid(e.Result()) {
						t.Errorf("%s gives %q", sql, e.Result())
					}
				}
			}
		}
	}
}
