package topology

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"
)

// page is one page of a list in the API server's form, parsed only as far as needed to split it. The objects in it
// are decoded one by one: as a list of Go structures a page is several times as large.
type page struct {
	Metadata struct{ ResourceVersion, Continue string }
	Items    []json.RawMessage
}

// newPage splits a response.
func newPage(text []byte) (*page, error) {
	p := &page{}
	if err := json.Unmarshal(text, p); err != nil {
		return nil, fmt.Errorf("answer of the API server: %w", err)
	}
	return p, nil
}

// withoutManagedFields removes the managed fields from an object's JSON, which the operator does not read and which are
// often more than half of it. It changes the text in place. If it cannot parse the text, it leaves it to the decoder.
func withoutManagedFields(object []byte) []byte {
	const nothing = "null"
	d := jsontext.NewDecoder(bytes.NewBuffer(object))
	if !findMember(d, "metadata") || !findMember(d, "managedFields") {
		return object
	}
	fields, err := d.ReadValue()
	if err != nil || len(fields) < len(nothing) {
		return object
	}
	end := int(d.InputOffset())
	return append(append(object[:end-len(fields)], nothing...), object[end:]...)
}

// findMember enters the decoder's next value, and reports whether it is an object with a member of that name. The member's
// value is then the decoder's next value.
func findMember(d *jsontext.Decoder, name string) bool {
	if open, err := d.ReadToken(); err != nil || open.Kind() != '{' {
		return false
	}
	for d.PeekKind() == '"' {
		if found, err := d.ReadToken(); err != nil || found.String() == name {
			return err == nil
		}
		if d.SkipValue() != nil {
			return false
		}
	}
	return false
}
