package jsondoc

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"reflect"
	"testing"
)

func parse(t *testing.T, text string) Value {
	t.Helper()
	if text == "" {
		return nil
	}
	v, err := Parse([]byte(text), 8)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return v
}

func TestCanonicalForm(t *testing.T) {
	for text, want := range map[string]string{
		` { "b" : 1 , "a" : [ {"d":1,"c":2} , [ ] ] } `:       `{"a":[{"c":2,"d":1},[]],"b":1}`,
		`{"a":1,"\u0061":2}`:                                  `{"a":2}`,
		`{"n":12345678901234567890123456789.50e+400}`:         `{"n":12345678901234567890123456789.50e+400}`,
		`["\u00e4\/\"\\\n\t<", "}],:"]`:                       `["ä/\"\\\n\u0009<","}],:"]`,
		"\ufeff{\"from\":\"an editor\"}\r\n":                  `{"from":"an editor"}`,
		"{\"from\":\"a program in C\"}\x00":                   `{"from":"a program in C"}`,
		`[[[[[[[["as deep as the limit of this test"]]]]]]]]`: `[[[[[[[["as deep as the limit of this test"]]]]]]]]`,
	} {
		if got := parse(t, text); string(got) != want {
			t.Errorf("%q becomes %s, want %s", text, got, want)
		}
	}
	for text, want := range map[string]error{"[[[1]]]": ErrTooDeep, "\"\xff\"": ErrEncoding, "": nil, "{": nil, "1 2": nil} {
		if _, err := Parse([]byte(text), 2); err == nil || want != nil && !errors.Is(err, want) {
			t.Errorf("%q fails with %v, want %v", text, err, want)
		}
	}
}

func TestDifference(t *testing.T) {
	for _, c := range [][3]string{
		{`{"a":1,"b":{"c":2,"d":3}}`, `{"a":1,"b":{"c":2,"d":4},"e":5}`, `{"b":{"d":3}}`},
		{`{"a":{"b":{"c":1}},"z":1}`, `{"a":{"b":{"c":1}}}`, `{"z":1}`},
		{`{"a":[1,2]}`, `{"a":[1,2,3]}`, `{"a":[1,2]}`},
		{`{"a":{"b":1}}`, `{"a":1}`, `{"a":{"b":1}}`},
		{`{"a":{"b":"{"}}`, `{"a":{}}`, `{"a":{"b":"{"}}`},
		{`{"a":{"b":{}}}`, `{"a":{}}`, `{"a":{"b":{}}}`},
		{`{"a":1}`, ``, `{"a":1}`},
		{``, `{"a":1}`, ``},
		{`{"a":20,"b":[{"c":0.5}],"d":-0}`, `{"a":2.0e1,"b":[{"c":5E-1}],"d":0}`, ``},
		{`{"a":9007199254740993}`, `{"a":9007199254740992}`, `{"a":9007199254740993}`},
		{`{"a":1e99999999999}`, `{"a":1e99999999998}`, `{"a":1e99999999999}`},
	} {
		if got := Difference(parse(t, c[0]), parse(t, c[1])); string(got) != c[2] {
			t.Errorf("%s differs from %s by %s, want %s", c[0], c[1], got, c[2])
		}
	}
}

func decode(t *testing.T, text []byte) (v any) {
	t.Helper()
	d := json.NewDecoder(bytes.NewReader(text))
	if d.UseNumber(); d.Decode(&v) != nil {
		t.Fatalf("%q is no JSON", text)
	}
	return v
}

// merged is the algorithm of RFC 7386 on decoded values.
func merged(target, patch any) any {
	members, isObject := patch.(map[string]any)
	if !isObject {
		return patch
	}
	out, _ := target.(map[string]any)
	if out == nil {
		out = make(map[string]any)
	}
	for name, value := range members {
		if out[name] = merged(out[name], value); value == nil {
			delete(out, name)
		}
	}
	return out
}

func FuzzMerge(f *testing.F) {
	f.Add(`{"a":{"b":1,"c":[null]},"m":"x","z":1}`, `{"a":{"b":null,"d":{"e":null}},"k":2,"m":{"n":1},"y":null}`)
	f.Add(`{"a b":1,"a":{"\"":2}}`, `{"a":3,"a!":{}}`)
	f.Add(`[1]`, `{"a":1}`)
	f.Add(`{"a":1}`, `"text"`)
	f.Fuzz(func(t *testing.T, first, second string) {
		target, wrongTarget := Parse([]byte(first), 8)
		patch, wrongPatch := Parse([]byte(second), 8)
		if cmp.Or(wrongTarget, wrongPatch) != nil {
			return
		}
		got := Merge(target, patch)
		if want := merged(decode(t, target), decode(t, patch)); !reflect.DeepEqual(decode(t, got), want) || !bytes.Equal(got, parse(t, string(got))) {
			t.Fatalf("%s with %s gives %s, want %v", target, patch, got, want)
		}
		target = Merge(nil, target)
		if times := Merge(Stamp(target, 1), Stamp(patch, 1)); !bytes.Equal(times, Stamp(Merge(target, patch), 1)) {
			t.Fatalf("the stamps %s lack the shape of %s", times, got)
		}
	})
}
