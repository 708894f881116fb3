package httpapi

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/invopop/jsonschema"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// schemas writes the JSON schemas of Go types. A field is required unless its tag omits it, and its comment is its description.
// The constants of a named type are its enumeration. The tag jsonschema adds bounds, and the enumerations of plain strings.
type schemas struct {
	reflector jsonschema.Reflector
	constants map[string][]any // by type, as in "object.Kind"
	named     jsonschema.Definitions
}

func newSchemas(t *testing.T) *schemas {
	s := &schemas{constants: make(map[string][]any), named: make(jsonschema.Definitions)}
	taken := make(map[string]reflect.Type)
	s.reflector = jsonschema.Reflector{Anonymous: true, AllowAdditionalProperties: true, Mapper: s.scalar, Namer: func(typ reflect.Type) string {
		name := nameOf(typ)
		if other := cmp.Or(taken[name], typ); name != "" && other != typ {
			t.Fatalf("%v and %v would both have the schema %s: add one of them to otherNames", typ, other, name)
		}
		taken[name] = typ
		return name
	}}
	for _, folder := range []string{"../../../admin/client", "../../../object"} {
		if err := s.reflector.AddGoComments(reflect.TypeFor[Server]().PkgPath(), folder, jsonschema.WithFullComment()); err != nil {
			t.Fatal(err)
		}
		s.readConstants(t, folder)
	}
	s.reflector.LookupComment = func(typ reflect.Type, field string) string {
		generic, _, _ := strings.Cut(typ.Name(), "[")
		comment := s.reflector.CommentMap[strings.TrimSuffix(typ.PkgPath()+"."+generic+"."+field, ".")]
		return strings.Join(strings.Fields(comment), " ")
	}
	var specs []*jsonschema.Schema
	for _, kind := range object.AllKinds {
		spec := s.of(kind.SpecType())
		if !slices.ContainsFunc(specs, func(other *jsonschema.Schema) bool { return other.Ref == spec.Ref }) {
			specs = append(specs, spec)
		}
	}
	s.of(reflect.TypeFor[object.Object]())
	s.of(reflect.TypeFor[object.Change]())
	s.of(reflect.TypeFor[client.LinkProgress]()) // the page names this part of a link and of a flow
	s.named["Object"].Properties.Value("spec").AnyOf = specs
	s.named["Change"].Properties.Value("spec").AnyOf = specs
	s.named["Change"].Required = []string{"kind"} // a deletion needs no spec, and a binding needs no name
	return s
}

// of returns the schema of a type, and adds the named schemas that it refers to.
func (s *schemas) of(typ reflect.Type) *jsonschema.Schema {
	schema := s.reflector.ReflectFromType(typ)
	maps.Copy(schema.Definitions, s.named) // an earlier schema may have been completed
	s.named, schema.Definitions, schema.Version = schema.Definitions, nil, ""
	return schema
}

// otherNames are the schemas that do not have the name of their type.
var otherNames = map[string]string{
	"object.DevicePolicySpec": "DeclaredDevicePolicySpec", "httpapi.done": "Done",
	"client.Counts[uint64]": "Counters", "client.Counts[float64]": "Rates",
}

// nameOf returns the name of a type's schema, such as QueuePage for client.Page[client.Queue]; empty for a type that is no struct.
func nameOf(typ reflect.Type) string {
	if typ.Kind() != reflect.Struct {
		return ""
	}
	if _, item, isPage := strings.Cut(typ.Name(), "Page["); isPage {
		return strings.Trim(path.Ext(item), ".]") + "Page"
	}
	return cmp.Or(otherNames[typ.String()], typ.Name())
}

// scalar returns the schema of a type for which the library's schema would say too little; nil for others.
func (s *schemas) scalar(typ reflect.Type) *jsonschema.Schema {
	switch kind := typ.Kind(); {
	case typ == reflect.TypeFor[none]():
		return &jsonschema.Schema{Type: "string"}
	case kind == reflect.String:
		return &jsonschema.Schema{Type: "string", Enum: s.constants[typ.String()]}
	case kind == reflect.Int64:
		return &jsonschema.Schema{Type: "integer", Format: "int64"}
	case kind == reflect.Uint64:
		return &jsonschema.Schema{Type: "integer", Format: "int64", Minimum: "0"}
	}
	return nil
}

// readConstants records the strings that a package declares as constants of its own types.
func (s *schemas) readConstants(t *testing.T, folder string) {
	names, _ := filepath.Glob(folder + "/*.go") // the pattern is valid
	for _, name := range names {
		f, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for n := range ast.Preorder(f) {
			if spec, ok := n.(*ast.ValueSpec); ok && spec.Type != nil {
				typ := f.Name.Name + "." + types.ExprString(spec.Type)
				for _, value := range spec.Values {
					if text, err := strconv.Unquote(types.ExprString(value)); err == nil {
						s.constants[typ] = append(s.constants[typ], text)
					}
				}
			}
		}
	}
}
