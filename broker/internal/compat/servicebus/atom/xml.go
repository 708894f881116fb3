package atom

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// A node is an element of XML or a value of JSON. Name spaces and the order of elements do not count, since the SDKs differ in both.
type node struct {
	name     string
	typ      string // the attribute xsi:type without its prefix, or what stands for it in JSON
	text     string
	children []*node
	offset   int // in a file of JSON
}

// child returns the first child with a name in any case; nil if there is none, or if the node is nil.
func (n *node) child(name string) *node {
	for _, c := range n.all() {
		if strings.EqualFold(c.name, name) && c.typ != nilType {
			return c
		}
	}
	return nil
}

// all returns the children of a node, which may be nil.
func (n *node) all() []*node {
	if n == nil {
		return nil
	}
	return n.children
}

// textOf returns the text of a child; empty if there is none.
func (n *node) textOf(name string) string {
	if c := n.child(name); c != nil {
		return c.text
	}
	return ""
}

// nilType is the type of a node that stands for no value.
const nilType = "nil"

// The bounds of a body. Time is linear in its size.
const (
	maxBodyBytes = 128 << 10
	maxDepth     = 16
	maxNodes     = 4096
)

// decodeXML returns the root of a document. It refuses a DTD, and so knows only XML's predefined entities.
func decodeXML(r io.Reader) (*node, error) {
	body, err := io.ReadAll(r)
	if err != nil {
		return nil, errcode.Wrapf(errcode.Invalid, err, "cannot read a body of at most %d bytes: %v", maxBodyBytes, err)
	}
	d := xml.NewDecoder(bytes.NewReader(body))
	d.CharsetReader = func(string, io.Reader) (io.Reader, error) { return nil, errors.New("send UTF-8, and declare that") }
	root, err := parseXML(d)
	if err != nil {
		return nil, invalid("the body is invalid: %.200v", err)
	}
	return root, nil
}

func parseXML(d *xml.Decoder) (*node, error) {
	type level struct {
		*node
		chars []byte
	}
	document := new(node)
	open, nodes := []level{{node: document}}, 0
	for {
		token, err := d.Token()
		if errors.Is(err, io.EOF) && len(document.children) == 1 {
			return document.children[0], nil
		} else if errors.Is(err, io.EOF) {
			return nil, errors.New("it must have one element of XML")
		} else if err != nil {
			return nil, err
		}
		last := &open[len(open)-1]
		switch t := token.(type) {
		case xml.Directive:
			return nil, errors.New("a DTD is not allowed")
		case xml.StartElement:
			if nodes++; nodes > maxNodes || len(open) > maxDepth {
				return nil, fmt.Errorf("it must have at most %d elements, which are nested at most %d deep", maxNodes, maxDepth)
			}
			n := &node{name: t.Name.Local, typ: typeOf(t.Attr)}
			last.children, open = append(last.children, n), append(open, level{node: n})
		case xml.CharData:
			last.chars = append(last.chars, t...)
		case xml.EndElement: // the decoder has matched it with its start
			last.text, open = string(last.chars), open[:len(open)-1]
		}
	}
}

func typeOf(attributes []xml.Attr) (typ string) {
	for _, a := range attributes {
		switch {
		case a.Name.Space == "" || a.Name.Space == "xmlns":
		case a.Name.Local == "nil" && a.Value == "true":
			return nilType
		case a.Name.Local == "type":
			typ = a.Value[strings.IndexByte(a.Value, ':')+1:]
		}
	}
	return typ
}

// A writer writes XML. The names of elements and attributes are constants, and all values are escaped. Package xml cannot choose the
// prefixes, on which the SDK for JavaScript depends.
type writer struct{ bytes.Buffer }

// element writes an element whose attributes are pairs of a name and a value.
func (w *writer) element(name string, content func(), attributes ...string) {
	w.WriteString("<" + name)
	for ; len(attributes) > 0; attributes = attributes[2:] {
		w.WriteString(" " + attributes[0] + `="`)
		w.escape(attributes[1])
		w.WriteByte('"')
	}
	w.WriteByte('>')
	content()
	w.WriteString("</" + name + ">")
}

// value writes an element with a text, a number, a boolean, a time or a duration.
func (w *writer) value(name string, v any, attributes ...string) {
	switch typed := v.(type) {
	case time.Time:
		v = typed.UTC().Format("2006-01-02T15:04:05.999Z")
	case time.Duration:
		v = formatDuration(typed)
	}
	w.element(name, func() { w.escape(fmt.Sprint(v)) }, attributes...)
}

// escaper leaves line feeds as they are, since the SDK for JavaScript does not resolve numeric references. It leaves apostrophes, since
// clients search the raw body of an error for sentences that have some.
var escaper = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;", `"`, "&quot;", "\r", "&#xD;")

// escape writes a text, with U+FFFD for what XML cannot hold.
func (w *writer) escape(text string) {
	w.WriteString(escaper.Replace(strings.Map(func(c rune) rune {
		if c < ' ' && c != '\t' && c != '\n' && c != '\r' || c == 0xfffe || c == 0xffff {
			return utf8.RuneError
		}
		return c
	}, text)))
}

func (w *writer) isFeed() bool { return bytes.HasPrefix(w.Bytes(), []byte("<feed")) }
