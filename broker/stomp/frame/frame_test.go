package frame

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
)

var limits = Limits{HeadBytes: 200, Headers: 4, BodyBytes: 20}

// read feeds a decoder with some more bytes at a time, and describes the first frame.
func read(d Decoder, input string, step int) (string, error) {
	src, f := []byte(input), new(Frame)
	for end := 0; end < len(src); {
		end = min(end+step, len(src))
		if n, err := d.Read(src[:end], limits, f); err != nil {
			return "", err
		} else if n > 0 {
			return fmt.Sprintf("%d %s %q %q", n, f.Command, f.Headers, f.Body), nil
		}
	}
	return "incomplete", nil
}

func TestRead(t *testing.T) {
	for _, x := range []struct {
		decoder     Decoder
		input, want string
	}{
		{Decoder{}, "A\n\n\x00rest", `4 A [] ""`},
		{Decoder{}, "A\r\nk:v:w\r\n\r\nbody\x00", `17 A [{"k" "v:w"}] "body"`},
		{Decoder{}, "A\ncontent-length:3\ncontent-length:9\n\na\x00b\x00", `41 A [{"content-length" "3"} {"content-length" "9"}] "a\x00b"`},
		{Decoder{}, "A\nk:\\n \n\n\x00", `10 A [{"k" "\\n "}] ""`},
		{Decoder{Lenient: true}, "A\n k : v \n\n\x00", `12 A [{"k" "v"}] ""`},
		{Decoder{Version: V12}, "A\n\\c:\\n\\r\\\\\n\n\x00", `14 A [{":" "\n\r\\"}] ""`},
		{Decoder{Version: V12, Lenient: true}, "A\nk:\\t\\\n\n\x00", `10 A [{"k" "\\t\\"}] ""`},
		{Decoder{}, "A\nk:v\n\nbody", "incomplete"},
		{Decoder{Version: V11}, "A\nk:\\t\n\n\x00", "undefined escape"},
		{Decoder{}, "A\nno colon\n\n\x00", "is no header"},
		{Decoder{}, "A\nk:\xff\n\n\x00", "must be UTF-8"},
		{Decoder{}, "A\nk:v\x00", "before the empty line"},
		{Decoder{}, "A\ncontent-length:-1\n\n\x00", "no number of bytes"},
		{Decoder{}, "A\ncontent-length:1\n\né\x00", "counts bytes, not characters"},
		{Decoder{}, "A\ncontent-length:21\n\n", "its body has 21 bytes"},
		{Decoder{}, "A\n\n" + strings.Repeat("x", 21), "its body has more than 20 bytes"},
		{Decoder{}, "A\n" + strings.Repeat("k:v\n", 5) + "\n\x00", "more than 4 headers"},
		{Decoder{}, strings.Repeat("A", 200), "its headers have more than 200 bytes"},
	} {
		for _, step := range []int{1, 2, 3, len(x.input)} {
			got, err := read(x.decoder, x.input, step)
			if err != nil && !strings.Contains(err.Error(), x.want) || err == nil && got != x.want {
				t.Errorf("%q in steps of %d: got %s, %v; want %s", x.input, step, got, err, x.want)
			}
		}
	}
}

func TestNoHeaderCanBeInjected(t *testing.T) {
	for v, want := range [...]string{V10: "a\\c\\n:b:\\n\r\\\n", V11: "a\\c\\n:b\\c\\n\r\\\\\n", V12: "a\\c\\n:b\\c\\n\\r\\\\\n"} {
		if got := AppendHeader(nil, Version(v), "a:\n", "b:\n\r\\"); string(got) != want {
			t.Errorf("%v: got %q, want %q", Version(v), got, want)
		}
	}
	for _, h := range [][2]string{{"", "v"}, {"k", "a\x00b"}, {"k\xff", "v"}} {
		if got := AppendHeader(nil, V12, h[0], h[1]); len(got) > 0 {
			t.Errorf("%q is written as %q", h, got)
		}
	}
}

// FuzzRead checks that a frame is the same however it is cut, and after it is written again.
func FuzzRead(f *testing.F) {
	f.Add("SEND\ndestination:/queue/a\\cb\ncontent-length:3\n\na\x00b\x00", uint8(1))
	f.Add("\x00\n\n", uint8(0))
	f.Add("ACK\r\nid:1\r\n\r\n\x00\n", uint8(3))
	f.Fuzz(func(t *testing.T, input string, step uint8) {
		d := Decoder{Version: V12}
		whole, err := read(d, input, len(input))
		if cut, cutErr := read(d, input, 1+int(step)); cut != whole || (err == nil) != (cutErr == nil) {
			t.Fatalf("whole: %s, %v; cut: %s, %v", whole, err, cut, cutErr)
		}
		var first, second Frame
		n, err := d.Read([]byte(input), limits, &first)
		if n == 0 || err != nil || bytes.HasSuffix(first.Command, []byte{'\r'}) {
			return
		}
		if size := Size([]byte(input)); size != n {
			t.Fatalf("Size is %d, and Read takes %d", size, n)
		}
		again := AppendCommand(nil, string(first.Command))
		for _, h := range first.Headers {
			again = AppendHeader(again, V12, h.Name, h.Value)
		}
		_, err = d.Read(AppendBody(again, first.Body), limits, &second)
		if !errors.Is(err, ErrTooLarge) && fmt.Sprint(first) != fmt.Sprint(second) { // escapes may have made it longer
			t.Fatalf("%q became %q, %v", first, second, err)
		}
	})
}
