package atom

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"
)

// The types of JSON nodes that are no plain values.
const objectType, arrayType = "object", "array"

// decodeJSON returns the root of a valid text. An error is a nodeError.
func decodeJSON(text []byte) (*node, error) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	root := new(node)
	return root, readJSON(d, root, 0)
}

// readJSON reads the next value of a valid text into a node.
func readJSON(d *json.Decoder, n *node, depth int) error {
	token, err := d.Token()
	if n.offset == 0 {
		n.offset = max(int(d.InputOffset())-1, 0)
	}
	if err != nil || depth > maxDepth {
		return nodeError{n, fmt.Errorf("values are nested more than %d deep", maxDepth)}
	}
	switch t := token.(type) {
	case nil:
		n.typ = nilType
	case string:
		n.typ, n.text = stringType, t
	case bool:
		n.typ, n.text = booleanType, strconv.FormatBool(t)
	case json.Number:
		n.typ, n.text = longType, t.String()
		if _, err := t.Int64(); err != nil {
			n.typ = doubleType
		}
	case json.Delim:
		if n.typ = objectType; t == '[' {
			n.typ = arrayType
		}
		for d.More() && err == nil {
			c := new(node)
			if n.typ == objectType {
				key, _ := d.Token() // the text is valid
				c.name, _ = key.(string)
				c.offset = max(int(d.InputOffset())-len(c.name)-2, 0)
			}
			n.children, err = append(n.children, c), readJSON(d, c, depth+1)
		}
		d.Token() //nolint:errcheck // the closing bracket
	}
	return err
}
