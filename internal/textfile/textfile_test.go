package textfile

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"
	"unicode/utf16"
)

// in16 returns a text in UTF-16.
func in16(text string, order binary.AppendByteOrder) string {
	var b []byte
	for _, u := range utf16.Encode([]rune(text)) {
		b = order.AppendUint16(b, u)
	}
	return string(b)
}

func TestDecode(t *testing.T) {
	const text = "name: Köln 🚋\r\nnext: 1\n"
	for name, file := range map[string]string{
		"clean":                text,
		"UTF-8 with mark":      "\ufeff" + text,
		"UTF-16 little-endian": in16("\ufeff"+text, binary.LittleEndian),
		"UTF-16 big-endian":    in16("\ufeff"+text, binary.BigEndian),
		"joined files":         "\ufeffname: Köln 🚋\r\n\ufeffnext: 1\n",
	} {
		if got, err := Decode([]byte(file)); err != nil || string(got) != text {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}

func TestDecodeNamesTheCause(t *testing.T) {
	for name, c := range map[string]struct{ file, want string }{
		"Windows-1252":     {"a\nb\nK\xf6ln\n", "line 3: byte 0xF6 is not UTF-8, so the file is in another encoding, such as Windows-1252"},
		"half a character": {"a\nK\xc3", "line 2: the file was cut off"},
		"half a unit":      {in16("\ufeffa\nb", binary.LittleEndian)[:7], "line 2: the file was cut off"},
		"half a pair":      {in16("\ufeffab\n🚋", binary.LittleEndian)[:10], "line 2: the file was cut off"},
		"lone surrogate":   {in16("\ufeffab🚋", binary.LittleEndian)[:8] + "c\x00", "line 1: the file was cut off, or has a character"},
		"no mark":          {in16("a: b", binary.LittleEndian), "UTF-16 without a byte-order mark"},
		"zeros":            {"a: b\n\x00\x00\x00", "line 2: a zero byte"},
		"gzip":             {"\x1f\x8b\x08\x00", "compressed with gzip"},
		"ZIP":              {"PK\x03\x04\x14\x00", "ZIP archive"},
		"UTF-32":           {"\xff\xfe\x00\x00a\x00\x00\x00", "UTF-32"},
	} {
		if got, err := Decode([]byte(c.file)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %q, %v; want an error with %q", name, got, err, c.want)
		}
	}
}

func TestJSON(t *testing.T) {
	const want = `{"a":"// no comment, ]","b":[1,2],"c":"\\"}`
	for _, file := range []string{
		want,
		"\ufeff" + want + "\r\n",
		"// exported\n{\"a\": \"// no comment, ]\", /* two\nlines */ \"b\": [1, 2, /* last */ ], \"c\": \"\\\\\",\n} // end",
	} {
		text, err := JSON([]byte(file))
		if err != nil {
			t.Errorf("%s: %v", file, err)
			continue
		}
		var value any
		if err := json.Unmarshal(text, &value); err != nil {
			t.Errorf("%s becomes %s: %v", file, text, err)
		}
		if got, _ := json.Marshal(value); string(got) != want {
			t.Errorf("%s means %s", file, got)
		}
		if strings.Count(string(text), "\n") != strings.Count(file, "\n") {
			t.Errorf("%q has other lines than %q", text, file)
		}
	}
}

func TestJSONNamesTheCause(t *testing.T) {
	for file, want := range map[string]string{
		"":                              "the file is empty",
		" \n":                           "the file is empty",
		"<!DOCTYPE html>":               "HTML",
		"{\"a\": 1,\n\"b\": [":          "line 2: the file was cut off",
		"{\"a\": 1,\n\"b\": \"x":        "line 2: the file was cut off",
		"{\"a\": 1, /* \n":              "the file was cut off",
		"{\n\"a\": }":                   "line 2: invalid character '}'",
		"{\n\"a\":\u00a01}":             "line 2: invalid character '\\u00a0' (U+00A0) looking for beginning of value",
		"{\n\u201ca\u201d: 1}":          "line 2: invalid character '“' (U+201C) looking for beginning of object key string",
		"{}\n\n{\"b\": 1}":              "line 3: more follows",
		"{\"a\": 1 / 2}":                "line 1: invalid character '/'",
		"{\"a\": \"K\xf6ln\"}":          "Windows-1252",
		"{\"a\": 1}\n{\"a\": 1}\n<html": "line 2: more follows",
	} {
		if text, err := JSON([]byte(file)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %q, %v; want an error with %q", file, text, err, want)
		}
	}
	if _, err := JSON([]byte("[1")); !errors.Is(err, ErrCutOff) {
		t.Errorf("half a list: %v", err)
	}
}

func FuzzJSON(f *testing.F) {
	for _, seed := range []string{`{"a":[1,],}`, "[1 /* */,//\n2]", "\ufeff{}", "\xff\xfe{\x00}\x00", `{"a":"\`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		if text, err := JSON(file); err == nil && !json.Valid(text) {
			t.Errorf("%q becomes %q, which is not JSON", file, text)
		}
	})
}

func TestSecretsAreNotConverted(t *testing.T) {
	random := rand.NewChaCha8([32]byte{})
	for _, begin := range []string{"", "a\x00", "\x00a", "\xff\xfe", "\xfe\xff", "\ufeff", "\x1f\x8b"} {
		for range 1000 {
			key := make([]byte, 32)
			random.Read(key) //nolint:errcheck // it has no error
			file := begin + string(key) + "\n"
			if got, err := Secret([]byte(file)); err != nil || string(got) != file {
				t.Fatalf("%q becomes %q, %v", file, got, err)
			}
		}
	}
	for _, file := range []string{"pässword", "pässword\n", "pässword\r\n", "\ufeffpässword\r\n"} {
		if got, err := Secret([]byte(file)); err != nil || string(got) != "pässword" {
			t.Errorf("%q becomes %q, %v", file, got, err)
		}
	}
	for _, order := range []binary.AppendByteOrder{binary.LittleEndian, binary.BigEndian} {
		if _, err := Secret([]byte(in16("\ufeffpassword\r\n", order))); err == nil || !strings.Contains(err.Error(), "UTF-16") {
			t.Errorf("a text in UTF-16 gives %v", err)
		}
	}
}

func TestPEM(t *testing.T) {
	const block, der = "-----BEGIN A-----\nQQ==\n-----END A-----\n", "0\x82\x00\ufeff\xff"
	for file, want := range map[string]string{
		"\ufeff" + block + "\ufeff" + block: block + block, in16("\ufeff"+block, binary.LittleEndian): block, "J\xf6rg\n" + block: "J\xf6rg\n" + block, der: der,
	} {
		if got := string(PEM([]byte(file))); got != want {
			t.Errorf("%q gives %q, want %q", file, got, want)
		}
	}
}
