package frame

import "fmt"

// appendEscaped writes a name or a value. V10 has no escapes, but a line feed, and a colon in a name, are escaped there too: they
// would begin another header.
func appendEscaped[T string | []byte](dst []byte, text T, v Version, colons bool) []byte {
	from := 0
	for i := range len(text) {
		var letter byte
		switch c := text[i]; {
		case c > '\\':
			continue
		case c == '\n':
			letter = 'n'
		case c == ':' && colons:
			letter = 'c'
		case c == '\\' && v > V10:
			letter = '\\'
		case c == '\r' && v > V11:
			letter = 'r'
		default:
			continue
		}
		dst, from = append(append(dst, text[from:i]...), '\\', letter), i+1
	}
	return append(dst, text[from:]...)
}

func (d *Decoder) unescapeHeader(h Header) (_ Header, err error) {
	if h.Name, err = d.unescape(h.Name); err == nil {
		h.Value, err = d.unescape(h.Value)
	}
	return h, err
}

var unescaped = [256]byte{'n': '\n', 'r': '\r', 'c': ':', '\\': '\\'}

// unescape replaces the escapes of a text in place.
func (d *Decoder) unescape(text []byte) ([]byte, error) {
	out := text[:0]
	for i := 0; i < len(text); i++ {
		c := text[i]
		switch {
		case c != '\\':
		case i+1 < len(text) && unescaped[text[i+1]] != 0:
			i++
			c = unescaped[text[i]]
		case !d.Lenient:
			return nil, fmt.Errorf(`a header has the undefined escape %q: write a backslash as \\`, text[i:min(i+2, len(text))])
		}
		out = append(out, c)
	}
	return out, nil
}
