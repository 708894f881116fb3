package spec

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/turnstone-mq/turnstone/internal/textfile"
)

// beginsAsJSON matches a text whose syntax errors are best explained as errors of JSON.
var beginsAsJSON = regexp.MustCompile(`^[\s\[{]*\{\s*"`)

// parse returns the root of a text; nil if the text is empty. JSON is no subset of YAML, whose escapes differ, so it has its own parser.
func parse(file []byte) (root *yaml.Node, isJSON bool, err error) {
	text, err := textfile.Decode(file)
	if err != nil {
		return nil, false, err
	}
	strict, notJSON := textfile.JSON(text)
	if notJSON == nil {
		p := jsonParser{decoder: json.NewDecoder(bytes.NewReader(strict)), text: strict, line: 1}
		p.decoder.UseNumber()
		root, err = p.value()
		return root, true, err
	}
	if root, err = parseYAML(text); err != nil && beginsAsJSON.Match(text) {
		err = notJSON
	}
	return root, false, err
}

func parseYAML(text []byte) (root *yaml.Node, err error) {
	for d := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var document yaml.Node
		switch err := d.Decode(&document); {
		case errors.Is(err, io.EOF):
			return root, nil
		case err != nil:
			why := strings.TrimPrefix(err.Error(), "yaml: ")
			if strings.HasSuffix(why, "found character that cannot start any token") {
				why += ", such as a tab: indent with spaces"
			}
			return nil, errors.New(why)
		case len(document.Content) == 0 || document.Content[0].ShortTag() == "!!null":
		case root != nil:
			return nil, fmt.Errorf("line %d: the file has several documents of YAML, separated by ---: make them one", document.Line)
		default:
			root = document.Content[0]
		}
	}
}

// A jsonParser makes the nodes of a valid text of JSON.
type jsonParser struct {
	decoder *json.Decoder
	text    []byte
	line    int
	counted int64 // bytes whose ends of lines are in line
}

func (p *jsonParser) value() (*yaml.Node, error) {
	token, err := p.decoder.Token()
	if err != nil {
		return nil, err
	}
	p.line += bytes.Count(p.text[p.counted:p.decoder.InputOffset()], []byte("\n"))
	p.counted = p.decoder.InputOffset()
	n := &yaml.Node{Kind: yaml.ScalarNode, Line: p.line}
	switch token := token.(type) {
	case nil:
		n.Value = "null"
	case string:
		n.Value, n.Style = token, yaml.DoubleQuotedStyle
	case json.Delim:
		n.Kind = yaml.SequenceNode
		if token == '{' {
			n.Kind = yaml.MappingNode
		}
		for p.decoder.More() {
			item, err := p.value()
			if err != nil {
				return nil, err
			}
			n.Content = append(n.Content, item)
		}
		_, err = p.decoder.Token()
	default:
		n.Value = fmt.Sprint(token)
	}
	return n, err
}

// isPlain reports whether a node is a scalar that neither quotes nor a tag make a text.
func isPlain(n *yaml.Node) bool {
	return n.Kind == yaml.ScalarNode && (n.Style == 0 || n.Style == yaml.TaggedStyle && n.ShortTag() != "!!str")
}

// resolved returns the node for which an alias stands, and any other node itself.
func resolved(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}
