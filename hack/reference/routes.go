package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
)

// An operation has the fields of OpenAPI's Operation Object that the page shows.
type operation struct {
	Summary, Description string
	Security             *[]any // present if it needs no login
	Parameters           []struct {
		Name, Description string
		Required          bool
		Schema            schema
	}
	RequestBody body
	Responses   map[string]body
}

type body struct {
	Content map[string]struct{ Schema schema } // by media type
}

type schema struct {
	Ref   string `json:"$ref"`
	Type  string
	Items *schema
	Enum  []apiextensionsv1.JSON
}

// routesPage has a section for each operation of an OpenAPI file. An operation's key is its path.
func routesPage(file string) (string, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return "", err
	}
	var api struct {
		Paths map[string]map[string]operation
	}
	if err := json.Unmarshal(text, &api); err != nil {
		return "", fmt.Errorf("%s: %w", file, err)
	}
	var sections []entry
	for _, route := range slices.Sorted(maps.Keys(api.Paths)) {
		for _, method := range slices.SortedFunc(maps.Keys(api.Paths[route]), deletionLast) {
			heading := fmt.Sprintf("### %s %s\n\n", strings.ToUpper(method), route)
			sections = append(sections, entry{route, heading + api.Paths[route][method].section()})
		}
	}
	return arrange("routes.md", sections)
}

func deletionLast(a, b string) int {
	order := []string{"get", "post", "put", "delete"}
	return cmp.Or(slices.Index(order, a)-slices.Index(order, b), cmp.Compare(a, b))
}

func (o operation) section() string {
	var b strings.Builder
	b.WriteString(strings.TrimSpace(sentence(o.Summary) + " " + o.Description))
	if o.Security != nil {
		b.WriteString(" It needs no login.")
	}
	b.WriteString("\n\n")
	if request := o.RequestBody.describe(); request != "" {
		fmt.Fprintf(&b, "Body: %s. ", request)
	}
	fmt.Fprintf(&b, "Response: %s.\n", o.Responses["200"].describe())
	if len(o.Parameters) > 0 {
		b.WriteString("\n| parameter | type | description |\n|---|---|---|\n")
	}
	for _, p := range o.Parameters {
		kind := p.Schema.name()
		if p.Required {
			kind += ", required"
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s |\n", p.Name, kind, cell(strings.TrimSpace(p.Description+" "+oneOf(p.Schema.Enum))))
	}
	return b.String()
}

// describe names the schemas and the media types of a body.
func (b body) describe() string {
	var forms []string
	for _, mediaType := range slices.Sorted(maps.Keys(b.Content)) {
		switch name := b.Content[mediaType].Schema.name(); mediaType {
		case "application/json":
			forms = append(forms, name)
		case "application/x-ndjson":
			forms = append(forms, "lines of "+name)
		default:
			forms = append(forms, "`"+mediaType+"`")
		}
	}
	return strings.Join(forms, " or ")
}

func (s schema) name() string {
	switch {
	case s.Ref != "":
		return "`" + path.Base(s.Ref) + "`"
	case s.Items != nil:
		return "list of " + s.Items.name()
	}
	return s.Type
}
