package definitions

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/internal/spec"
	"github.com/turnstone-mq/turnstone/internal/textfile"
)

// reader reads the sections of a file, and notes the fields that it passes over.
type reader struct {
	document
	text    []byte // of the file; nil if that is YAML
	unknown []unknownField
}

// unknownField is a field that no version of RabbitMQ is known to write, or one of its HTTP API: files made from answers of that API have
// dozens of them in every item, so that each is named once.
type unknownField struct {
	section, name string // section is empty for a section that is not known itself
	first         string // item that has it
	items         int
}

func (u unknownField) skipped() client.Skipped {
	switch {
	case u.section == "":
		return client.Skipped{What: u.name, Why: "the section is not known", Advisory: true}
	case u.items == 1:
		return client.Skipped{What: u.first + " " + u.name, Why: "the field is not known", Advisory: true}
	}
	return client.Skipped{What: u.first + " " + u.name, Why: fmt.Sprintf("the field is not known; %d items have it", u.items), Advisory: true}
}

// yamlSection matches a line with which a section begins in YAML.
var yamlSection = regexp.MustCompile(`(?m)^(users|vhosts|\w*permissions|\w*parameters|policies|turnstone_\w+|queues|exchanges|bindings):`)

// read reads a file.
func read(file []byte) (*reader, error) {
	file, err := textfile.Decode(file)
	if err != nil {
		return nil, fmt.Errorf("definitions: %w", err)
	}
	text, err := textfile.JSON(file)
	r := &reader{text: text, document: document{Own: make(map[string][]ownObject)}}
	switch {
	case err == nil:
	case !yamlSection.Match(file):
		return nil, fmt.Errorf("definitions are not JSON: %w", err)
	default:
		if text, err = spec.ToJSON[document](file); err != nil {
			return nil, fmt.Errorf("definitions: %w", err)
		}
	}
	d := json.NewDecoder(bytes.NewReader(text))
	if begin, err := d.Token(); err != nil || begin != json.Delim('{') {
		return nil, errors.New("definitions are not JSON with sections, such as {\"queues\": […]}")
	}
	for d.More() {
		name, err := d.Token()
		var value json.RawMessage
		if err == nil {
			err = d.Decode(&value)
		}
		if err == nil {
			err = r.section(name.(string), value)
		}
		if err != nil {
			return nil, fmt.Errorf("definitions: %w", err)
		}
	}
	return r, nil
}

// section reads one section. One that is there twice, as in files that were joined, has the items of both.
func (r *reader) section(name string, value json.RawMessage) error {
	switch name {
	case "users":
		return items(r, name, value, &r.Users)
	case "vhosts":
		return items(r, name, value, &r.VirtualHosts)
	case "permissions":
		return items(r, name, value, &r.Permissions)
	case "topic_permissions":
		return items(r, name, value, &r.TopicPermissions)
	case "parameters":
		return items(r, name, value, &r.Parameters)
	case "global_parameters":
		return items(r, name, value, &r.GlobalParameters)
	case "policies":
		return items(r, name, value, &r.Policies)
	case "queues":
		return items(r, name, value, &r.Queues)
	case "exchanges":
		return items(r, name, value, &r.Exchanges)
	case "bindings":
		return items(r, name, value, &r.Bindings)
	}
	if !slices.ContainsFunc(ownSections, func(s ownSection) bool { return s.name == name }) {
		return r.head(name, value)
	}
	own := r.Own[name]
	err := items(r, name, value, &own)
	r.Own[name] = own
	return err
}

// descriptive are fields beside the sections without any settings.
var descriptive = []string{"original_cluster_name", "explanation"}

// head reads a field beside the sections.
func (r *reader) head(name string, value json.RawMessage) error {
	if !slices.Contains(fieldsOf(reflect.TypeFor[document]()), name) {
		if !slices.Contains(descriptive, name) && (!saysNothing(value) || string(value) == "[]") {
			r.unknown = append(r.unknown, unknownField{name: name})
		}
		return nil
	}
	field, err := json.Marshal(map[string]json.RawMessage{name: value})
	if err == nil {
		err = json.Unmarshal(field, &r.document)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

// items adds the items of a section to a list.
func items[T any](r *reader, section string, value json.RawMessage, to *[]T) error {
	var list []json.RawMessage
	if err := json.Unmarshal(value, &list); err != nil {
		return fmt.Errorf("%s must be a list", section)
	}
	for _, raw := range list {
		at := fmt.Sprintf("%s[%d]", section, len(*to))
		d := json.NewDecoder(bytes.NewReader(raw))
		d.DisallowUnknownFields()
		var item T
		if d.Decode(&item) != nil {
			item = *new(T)
			if err := decodeWithUnits(raw, &item); err != nil {
				return fmt.Errorf("%s%s: %w", r.lineOf(raw), at, plain(err))
			}
			r.note(section, at, raw, fieldsOf(reflect.TypeFor[T]()))
		}
		*to = append(*to, item)
	}
	return nil
}

// decodeWithUnits is json.Unmarshal that also reads durations and sizes. Most items need no such second look, which takes much longer.
func decodeWithUnits[T any](raw json.RawMessage, into *T) error {
	err := json.Unmarshal(raw, into)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); !ok || wrong.Value != "string" {
		return err
	}
	converted, hasNoUnit := spec.ToJSON[T](raw)
	if hasNoUnit != nil {
		return err
	}
	return json.Unmarshal(converted, into)
}

// lineOf returns the beginning of an error about an item, with the line on which the item begins; empty if that is not known.
func (r *reader) lineOf(item json.RawMessage) string {
	before, _, found := bytes.Cut(r.text, item)
	if !found {
		return ""
	}
	return fmt.Sprintf("line %d: ", 1+bytes.Count(before, []byte("\n")))
}

// plain returns an error of the decoder in the words of the file.
func plain(err error) error {
	wrong, ok := errors.AsType[*json.UnmarshalTypeError](err)
	if !ok {
		return err
	}
	want := map[reflect.Kind]string{reflect.String: "a text", reflect.Bool: "true or false", reflect.Slice: "a list", reflect.Struct: "an object"}[wrong.Type.Kind()]
	want = cmp.Or(want, "a whole number")
	if wrong.Field == "" {
		return fmt.Errorf("want %s, not %s", want, wrong.Value)
	}
	return fmt.Errorf("%s: want %s, not %s", wrong.Field, want, wrong.Value)
}

// note records the unknown fields of an item that have a value.
func (r *reader) note(section, at string, raw json.RawMessage, known []string) {
	for _, name := range unknownFields(raw, known) {
		i := slices.IndexFunc(r.unknown, func(u unknownField) bool { return u.section == section && u.name == name })
		if i < 0 {
			i = len(r.unknown)
			r.unknown = append(r.unknown, unknownField{section: section, name: name, first: at})
		}
		r.unknown[i].items++
	}
}

// unknownFields returns the sorted names of the fields of an object that are not known and have a value.
func unknownFields(raw json.RawMessage, known []string) (names []string) {
	var fields map[string]json.RawMessage
	if json.Unmarshal(raw, &fields) != nil {
		return nil // it was read as an object before
	}
	for name, value := range fields {
		if !slices.Contains(known, name) && !saysNothing(value) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// saysNothing reports whether a value is that of a field that was never set.
func saysNothing(value json.RawMessage) bool {
	return slices.Contains([]string{"null", "false", `""`, "[]", "{}"}, string(value))
}

// fieldsOf returns the names that the fields of a struct have in JSON.
func fieldsOf(t reflect.Type) (names []string) {
	for _, f := range reflect.VisibleFields(t) {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "" && name != "-" {
			names = append(names, name)
		}
	}
	return names
}
