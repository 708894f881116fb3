package spec

import (
	"encoding/json"
	"testing"
)

type sample struct {
	Name         string         `json:"name,omitempty"`
	Paused       bool           `json:"paused,omitempty"`
	Count        uint8          `json:"count,omitempty"`
	RetrySeconds int            `json:"retrySeconds,omitempty"`
	MaxBytes     *int64         `json:"maxBytes,omitempty"`
	Headers      map[string]any `json:"headers,omitempty"`
	Arguments    map[string]any `json:"arguments,omitempty"`
	Definition   map[string]any `json:"definition,omitempty"`
	Parts        []sample       `json:"parts,omitempty"`
}

func TestDecode(t *testing.T) {
	for text, want := range map[string]string{
		``:                                  `{}`,
		`{"name": "a\/b \ud83d\udd25"}`:     `{"name":"a/b 🔥"}`,
		`{"headers": {"a": 1.0, "b": "1"}}`: `{"headers":{"a":1,"b":"1"}}`,
		`{name: 01234, paused: yes}`:        `{"name":"01234","paused":true}`,
		`headers: {a: NO, b: 01234, on: 1.10, c: 2027-01-05, d: 1e3}`: `{"headers":{"a":"NO","b":"01234","c":"2027-01-05","d":"1e3","on":"1.10"}}`,
		`headers: {a: true, b: -7, c: 1.5, d: null, e: "7"}`:          `{"headers":{"a":true,"b":-7,"c":1.5,"d":null,"e":"7"}}`,
		`{retrySeconds: 1d2m, maxBytes: 1.5KiB}`:                      `{"retrySeconds":86520,"maxBytes":1536}`,
		`{"retrySeconds": "30s", "maxBytes": "1.1k"}`:                 `{"retrySeconds":30,"maxBytes":1100}`,
		`{arguments: {x-expires: 1s, expires: 1s}, definition: {expires: 1s}, headers: {x-expires: 1s}}`: `{"headers":{"x-expires":"1s"},` +
			`"arguments":{"expires":"1s","x-expires":1000},"definition":{"expires":1000}}`,
		`parts: [&a {name: a, count: 1}, {<<: *a, count: 2}]`: `{"parts":[{"name":"a","count":1},{"name":"a","count":2}]}`,

		"parts:\n- name: a\n  nmae: b":        `line 3: parts[0]: unknown field "nmae": did you mean "name"?`,
		"{\"parts\": [\n{\"count\": \"1\"}]}": `line 2: parts[0].count: want a whole number, not the text "1"`,
		"{\"name\": \"a\",\n\"name\": \"b\"}": `line 2: key "name" is already set: remove one`,
		"{\"name\":\n\"a\"":                   `line 2: the file was cut off: save or download it again`,
		`count: 256`:                          `line 1: count: 256 is out of range`,
		`count: 010`:                          `line 1: count: 010 may be decimal or octal: remove the zero at its beginning`,
		`retrySeconds: 1500ms`:                `line 1: retrySeconds: want whole seconds, or a duration such as 90s, 1h30m or 7d, not "1500ms"`,
		`parts: &a [{parts: *a}]`:             errAliases.Error(),
		`headers: &a {<<: *a}`:                errAliases.Error(),
	} {
		var s sample
		err := Decode([]byte(text), &s)
		got, _ := json.Marshal(s)
		if err != nil {
			got = []byte(err.Error())
		}
		if string(got) != want {
			t.Errorf("%s\n got %s\nwant %s", text, got, want)
		}
	}
}
