package template

import (
	"bytes"
	"errors"
	"net/url"
	"strings"
	"unicode/utf8"
)

// A place is where a placeholder stands, which decides how its value is escaped.
type place uint8

const (
	inText place = iota
	inPath
	inQuery
	inHeader
	inXML
	inJSONString
	asJSON
	inLevel      // of a topic
	inLastLevels // at the end of a topic
)

const hexDigits = "0123456789ABCDEF"

// check refuses a value that no escaping makes harmless in the place.
func (p place) check(v Value) error {
	switch {
	case p == inPath && len(v.Text) == 0:
		return errors.New("a placeholder in the path has no value")
	case (p == inLevel || p == inLastLevels) && !fitsTopic(v.Text):
		return errors.New("a value in a topic must be UTF-8 without +, # and NUL")
	case p == inLevel && v.Kind != OwnTopic && bytes.IndexByte(v.Text, '/') >= 0:
		return errors.New("a value with a slash can only be at the end of a topic")
	}
	return nil
}

// fitsTopic reports whether a text may be part of a topic name. [MQTT-3.3.2-2], [MQTT-4.7.3-2]
func fitsTopic(text []byte) bool {
	for _, c := range text {
		if c == '+' || c == '#' || c == 0 {
			return false
		}
	}
	return utf8.Valid(text)
}

func (p place) append(dst []byte, v Value) []byte {
	switch p {
	case inPath:
		if v.Kind == secret { // the operator's own text, which may be several segments
			return appendPercent(dst, v.Text, "/")
		}
		return appendPercent(dst, v.Text, "")
	case inQuery:
		return appendPercent(dst, v.Text, "")
	case inHeader:
		for _, c := range v.Text {
			if isControl(rune(c)) {
				c = ' '
			}
			dst = append(dst, c)
		}
		return dst
	case inXML:
		return appendXML(dst, v.Text)
	case inJSONString:
		return appendInString(dst, v.Text)
	case asJSON:
		if v.Kind == Missing {
			return append(dst, "null"...)
		} else if v.Kind != Encoded {
			return AppendJSONString(dst, v.Text)
		}
	}
	return append(dst, v.Text...)
}

func isControl(r rune) bool { return r < ' ' || r == 0x7f }

func isAlphanumeric(c byte) bool { return 'a' <= c|0x20 && c|0x20 <= 'z' || '0' <= c && c <= '9' }

// appendPercent escapes all but the unreserved characters, and some more. RFC 3986 §2.3
func appendPercent(dst, text []byte, more string) []byte {
	for _, c := range text {
		if isAlphanumeric(c) || strings.IndexByte("-._~", c) >= 0 || strings.IndexByte(more, c) >= 0 {
			dst = append(dst, c)
		} else {
			dst = append(dst, '%', hexDigits[c>>4], hexDigits[c&15])
		}
	}
	return dst
}

// escapeLiteral escapes the characters that neither a path nor a query may have. RFC 3986 §3.3, §3.4
func escapeLiteral(text string) string {
	return string(appendPercent(nil, []byte(text), "%/?:@!$&'()*+,;=[]"))
}

// checkPath refuses a URL whose path could lead to another folder. Escaping does not prevent that: many servers decode dots and slashes
// before they resolve a path.
func checkPath(text string) error {
	u, err := url.Parse(text)
	if err != nil {
		return errors.New("the text is not a URL")
	}
	for segment := range strings.FieldsFuncSeq(u.Path, func(r rune) bool { return r == '/' || r == '\\' }) {
		if segment, _, _ = strings.Cut(segment, ";"); segment == "." || segment == ".." {
			return errors.New(`the path has a segment "." or ".."`)
		}
	}
	return nil
}

func appendXML(dst, text []byte) []byte {
	for _, r := range string(text) {
		switch {
		case strings.ContainsRune("<>&'\"\t\n\r", r):
			dst = append(dst, '&', '#', 'x', hexDigits[r>>4], hexDigits[r&15], ';')
		case r < ' ' || r == 0xfffe || r == 0xffff: // XML 1.0 §2.2
			dst = utf8.AppendRune(dst, utf8.RuneError)
		default:
			dst = utf8.AppendRune(dst, r)
		}
	}
	return dst
}

// AppendJSONString appends a text as a JSON string. Bytes that are not UTF-8 become U+FFFD.
func AppendJSONString[T string | []byte](dst []byte, text T) []byte {
	return append(appendInString(append(dst, '"'), text), '"')
}

func appendInString[T string | []byte](dst []byte, text T) []byte {
	for _, r := range string(text) {
		switch {
		case r == '"' || r == '\\':
			dst = append(dst, '\\', byte(r))
		case r < ' ':
			dst = append(dst, '\\', 'u', '0', '0', hexDigits[r>>4], hexDigits[r&15])
		default:
			dst = utf8.AppendRune(dst, r)
		}
	}
	return dst
}
