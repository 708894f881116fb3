package activemq

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/net/html/charset"

	"github.com/turnstone-mq/turnstone/broker/internal/compat/foreign"
	"github.com/turnstone-mq/turnstone/internal/textfile"
)

const (
	maxFileBytes = 4 << 20
	maxDepth     = 64 // of elements in a file
	maxIncludes  = 64 // files in all

	xincludeNamespace = "http://www.w3.org/2001/XInclude"
	schemaNamespace   = "http://www.w3.org/2001/XMLSchema-instance"
)

// An element is an element of XML that remembers what was read of it. Its methods accept nil, which is an absent element.
type element struct {
	name, namespace string
	path            string
	line            int
	attributes      []*attribute
	text            string
	children        []*element
	isRead          bool
}

type attribute struct {
	name, value string
	isRead      bool
}

// String returns the place of the element, and what it concerns.
func (e *element) String() string {
	for _, a := range e.attributes {
		if slices.Contains([]string{"name", "match", "queue", "topic", "physicalName", "username", "type", "class", "class-name"}, a.name) {
			return fmt.Sprintf("%s %s %s", e.place(), e.name, a.value)
		}
	}
	return e.place() + " " + e.name
}

func (e *element) place() string { return fmt.Sprintf("%s:%d", filepath.Base(e.path), e.line) }

// all reads the descendants at a path of names, in which * is any name.
func (e *element) all(path ...string) (found []*element) {
	if e == nil {
		return nil
	}
	if e.isRead = true; len(path) == 0 {
		return []*element{e}
	}
	for _, c := range e.children {
		if c.name == path[0] || path[0] == "*" {
			found = append(found, c.all(path[1:]...)...)
		}
	}
	return found
}

// child reads the first descendant at a path of names.
func (e *element) child(path ...string) *element {
	if e == nil {
		return nil
	}
	if e.isRead = true; len(path) == 0 {
		return e
	}
	for _, c := range e.children {
		if c.name == path[0] {
			return c.child(path[1:]...)
		}
	}
	return nil
}

// find reads the element itself or its child, whichever has the name.
func (e *element) find(name string) *element {
	if e.name == name {
		return e.child()
	}
	return e.child(name)
}

// get reads an attribute, or else the text of a child.
func (e *element) get(name string) string {
	if e == nil {
		return ""
	}
	for _, a := range e.attributes {
		if a.name == name {
			a.isRead = true
			return a.value
		}
	}
	if c := e.child(name); c != nil {
		return c.text
	}
	return ""
}

func (e *element) isTrue(name string) bool  { return strings.EqualFold(e.get(name), "true") }
func (e *element) isFalse(name string) bool { return strings.EqualFold(e.get(name), "false") }

// walk visits the element and its descendants.
func (e *element) walk(visit func(*element)) {
	if e == nil {
		return
	}
	visit(e)
	for _, c := range e.children {
		c.walk(visit)
	}
}

func (e *element) readAll() {
	e.walk(func(e *element) {
		e.isRead = true
		for _, a := range e.attributes {
			a.isRead = true
		}
	})
}

// declaration matches the declaration of XML in a file without a byte-order mark. Its group is the encoding.
var declaration = regexp.MustCompile(`^<\?xml[^>]*encoding\s*=\s*["']([^"']+)`)

// unconverted matches the encodings that package textfile reads. ASCII is a part of UTF-8, but package charset takes it for Windows-1252.
var unconverted = regexp.MustCompile(`(?i)^(utf|(us-)?ascii$)`)

// readText returns a file in UTF-8, with line feeds. Only a byte-order mark or a declaration of XML can name another encoding.
func readText(path string) (string, error) {
	if info, err := os.Stat(path); err != nil {
		return "", err
	} else if !info.Mode().IsRegular() || info.Size() > maxFileBytes {
		return "", fmt.Errorf("%s: want a file of at most %d MiB", path, maxFileBytes>>20)
	}
	file, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	if m := declaration.FindSubmatch(file); m != nil && !unconverted.Match(m[1]) {
		decoded, err := charset.NewReaderLabel(string(m[1]), bytes.NewReader(file))
		if err == nil {
			file, err = io.ReadAll(decoded)
		}
		if err != nil {
			return "", fmt.Errorf("%s: %w: save the file as UTF-8, and declare that", path, err)
		}
	}
	return foreign.Text(path, file)
}

func readXML(path string) (*element, error) {
	text, err := readText(path)
	if err != nil {
		return nil, err
	}
	root, err := parseXML(path, text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return root, nil
}

func parseXML(path, text string) (*element, error) {
	d := xml.NewDecoder(strings.NewReader(text))
	d.CharsetReader = func(_ string, decoded io.Reader) (io.Reader, error) { return decoded, nil }
	open := []*element{{}}
	for {
		line, _ := d.InputPos()
		token, err := d.Token()
		parent := open[len(open)-1]
		switch {
		case errors.Is(err, io.EOF) && len(parent.children) == 1:
			return parent.children[0], nil
		case errors.Is(err, io.EOF):
			return nil, fmt.Errorf("want XML with one root element, and not %d", len(parent.children))
		case err != nil && strings.Contains(err.Error(), "unexpected EOF"):
			return nil, fmt.Errorf("line %d: %w", line, textfile.ErrCutOff)
		case err != nil:
			return nil, err
		}
		switch t := token.(type) {
		case xml.Directive:
			if bytes.Contains(t, []byte("ENTITY")) {
				return nil, fmt.Errorf("line %d: entities are not read: write their text in their place", line)
			}
		case xml.StartElement:
			if len(open) > maxDepth {
				return nil, fmt.Errorf("line %d: elements are nested more than %d deep", line, maxDepth)
			}
			e := &element{name: t.Name.Local, namespace: t.Name.Space, path: path, line: line}
			for _, a := range t.Attr {
				if a.Name.Space != "xmlns" && a.Name.Local != "xmlns" && a.Name.Space != schemaNamespace && a.Name.Local != "schemaLocation" {
					e.attributes = append(e.attributes, &attribute{name: a.Name.Local, value: a.Value})
				}
			}
			parent.children, open = append(parent.children, e), append(open, e)
		case xml.CharData:
			if len(parent.children) == 0 {
				parent.text += string(t)
			}
		case xml.EndElement:
			parent.text, open = strings.TrimSpace(parent.text), open[:len(open)-1]
		}
	}
}

// include replaces the elements of XInclude by the local files that they name.
func (i *importer) include(e *element) error {
	for n, c := range e.children {
		if c.name == "include" && (c.namespace == xincludeNamespace || c.namespace == "xi") {
			path, err := locate(c.path, i.expand(nil, c.get("href")))
			if err == nil && (c.get("xpointer") != "" || c.get("parse") == "text") {
				err = errors.New("only whole files of XML are included")
			}
			if err != nil {
				i.lock(c, err.Error())
				continue
			}
			if i.includes++; i.includes > maxIncludes {
				return fmt.Errorf("%s: more than %d files are included, or a file includes itself", c, maxIncludes)
			}
			if e.children[n], err = readXML(path); err != nil {
				return err
			}
		}
		if err := i.include(e.children[n]); err != nil {
			return err
		}
	}
	return nil
}

// locate returns where a local file is that the file at path names.
func locate(path, named string) (string, error) {
	named = strings.TrimPrefix(strings.TrimPrefix(named, "classpath:"), "file:")
	if named == "" || strings.Contains(named, "://") {
		return "", errors.New("only local files are read: copy the file beside the configuration, and name it there")
	}
	if !filepath.IsAbs(named) { // it is never relative to the working directory
		named = filepath.Join(filepath.Dir(path), named)
	}
	found, err := foreign.Locate(path, named)
	if err != nil {
		return "", fmt.Errorf("cannot find %s: copy it beside %s", filepath.Base(named), filepath.Base(path))
	}
	return found, nil
}
