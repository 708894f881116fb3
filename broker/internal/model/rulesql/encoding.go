package rulesql

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"hash"
)

const lowerDigits, upperDigits = "0123456789abcdef", "0123456789ABCDEF"

func (e *Evaluator) hex(b []byte, digits string) value {
	if !e.fits(2 * len(b)) {
		return value{}
	}
	out := e.open()
	for _, c := range b {
		out = append(out, digits[c>>4], digits[c&15])
	}
	return textOf(e.close(out))
}

func decodeHex(e *Evaluator, a []value) value {
	out, err := hex.AppendDecode(e.open(), a[0].bytes())
	if out = e.close(out); err != nil {
		return e.wrong("the string is not pairs of hexadecimal digits")
	}
	return textOf(out)
}

// hyphenated returns the text of a UUID.
func (e *Evaluator) hyphenated(id []byte) value {
	out := hex.AppendEncode(e.open(), id[:4])
	for _, group := range [...][]byte{id[4:6], id[6:8], id[8:10], id[10:]} {
		out = hex.AppendEncode(append(out, '-'), group)
	}
	return textOf(e.close(out))
}

func digest(newHash func() hash.Hash) function {
	return function{"s", func(e *Evaluator, a []value) value {
		h := newHash()
		h.Write(a[0].bytes())
		return e.hex(e.close(h.Sum(e.open())), lowerDigits)
	}}
}

func (e *Evaluator) base64(b []byte) value {
	if !e.fits(base64.StdEncoding.EncodedLen(len(b))) {
		return value{}
	}
	return textOf(e.close(base64.StdEncoding.AppendEncode(e.open(), b)))
}

func encodeBase64(e *Evaluator, a []value) value { return e.base64(a[0].bytes()) }

func decodeBase64(e *Evaluator, a []value) value {
	out, err := base64.RawStdEncoding.AppendDecode(e.open(), bytes.TrimRight(a[0].bytes(), "=\r\n"))
	if out = e.close(out); err != nil {
		return e.wrong("the string is not Base64")
	}
	return textOf(out)
}

// decodeDocument returns what Base64 holds, as JSON if it is that; null if it is not Base64.
func decodeDocument(e *Evaluator, a []value) value {
	decoded := decodeBase64(e, a)
	if decoded.kind == undefined {
		return valueOf(null, 0)
	}
	if v := e.parse(decoded.bytes()); v.kind != undefined {
		return v
	}
	return decoded
}

func encodeJSON(e *Evaluator, a []value) value {
	if !e.spend(len(a[0].bytes())) {
		return value{}
	}
	return textOf(e.output(e.json(a[0]))).from(encoded)
}

func decodeJSON(e *Evaluator, a []value) value {
	if v := e.inside(a[0]); v.kind != undefined {
		return v
	}
	return e.wrong("the string is not JSON")
}
