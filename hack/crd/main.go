// Command crd completes the CustomResourceDefinitions that controller-gen has written, and the lists of them in other manifests:
//
//   - The integer fields of sizes and times also take text such as 1Gi or 7d, which no marker can say for an integer with bounds.
//   - Every field gets the bounds of its Go type, so that whatever a schema admits decodes.
//   - Objects can be selected by their broker and their virtual host.
//   - Kubernetes' own types lose their inner descriptions, which `kubectl explain pod.spec` has. With them the definition of
//     MessageBroker would be too large for a client-side apply.
//   - Each definition also serves the version v1alpha1, with the same schema.
//
// It runs in the root of the repository.
package main

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	yamlv2 "go.yaml.in/yaml/v2"
	yamlv3 "go.yaml.in/yaml/v3"
	"sigs.k8s.io/yaml"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

// embedded are the fields whose types are Kubernetes' own. Each keeps its own description. "[]" stands for the items of a list.
var embedded = []string{
	"spec.affinity",
	"spec.allowedNamespaces.restricted.[].selector",
	"spec.allowedNamespaces.selector",
	"spec.networkPolicy.adminFrom",
	"spec.networkPolicy.from",
	"spec.networkPolicy.loginServers",
	"spec.resources",
	"spec.service.ipFamilies",
	"spec.tolerations",
	"spec.topologySpreadConstraints",
	"status.conditions",
}

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "crd:", err)
		os.Exit(1)
	}
}

func run() error {
	files, err := filepath.Glob("config/crd/bases/*.yaml")
	if err != nil {
		return err
	}
	for _, file := range files {
		if err := rewrite(file, completed); err != nil {
			return err
		}
	}
	return writeLists(files)
}

func rewrite(file string, change func([]byte) ([]byte, error)) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	if text, err = change(text); err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	return os.WriteFile(file, text, 0o644)
}

// completed returns the final form of a definition. Every description is one line, since a third of a wrapped one is indentation.
func completed(text []byte) ([]byte, error) {
	yamlv2.FutureLineWrap()
	var definition map[string]any
	if err := yaml.Unmarshal(text, &definition); err != nil {
		return nil, err
	}
	versions, _ := at(definition, "spec", "versions").([]any)
	if len(versions) == 0 {
		return nil, errors.New("it is no CustomResourceDefinition: spec.versions is missing")
	}
	stored := versions[0].(map[string]any)
	for _, name := range embedded {
		if field, ok := at(stored, schemaPath(name)...).(map[string]any); ok {
			own := field["description"]
			silence(field)
			field["description"] = own
		}
	}
	widenSpec(at(stored, schemaPath("spec")...))
	bound(at(stored, "schema", "openAPIV3Schema"))
	addSelectableFields(stored)
	unwrap(stored)
	earlier := maps.Clone(stored)
	earlier["name"], earlier["storage"] = v1.EarlierVersion, false
	definition["spec"].(map[string]any)["versions"] = []any{stored, earlier}
	out, err := yaml.Marshal(definition)
	if err == nil {
		out, err = withShortLists(out)
	}
	return append([]byte("---\n"), out...), err
}

// addSelectableFields lets field selectors name the broker and the virtual host, where a version has those fields.
func addSelectableFields(version map[string]any) {
	var fields []any
	for _, name := range []string{"spec.brokerRef.name", "spec.vhost"} {
		if at(version, schemaPath(name)...) != nil {
			fields = append(fields, map[string]any{"jsonPath": "." + name})
		}
	}
	if fields != nil {
		version["selectableFields"] = fields
	}
}

// withShortLists returns a document in which the lists enum, required and anyOf take one line each.
func withShortLists(text []byte) ([]byte, error) {
	var document yamlv3.Node
	if err := yamlv3.Unmarshal(text, &document); err != nil {
		return nil, err
	}
	shortenLists(&document)
	var out bytes.Buffer
	encoder := yamlv3.NewEncoder(&out)
	encoder.SetIndent(2)
	encoder.CompactSeqIndent()
	err := errors.Join(encoder.Encode(&document), encoder.Close())
	return out.Bytes(), err
}

func shortenLists(n *yamlv3.Node) {
	for i, inner := range n.Content {
		isValue := n.Kind == yamlv3.MappingNode && i%2 == 1
		if isValue && inner.Kind == yamlv3.SequenceNode && slices.Contains([]string{"enum", "required", "anyOf"}, n.Content[i-1].Value) {
			inner.Style = yamlv3.FlowStyle
		}
		shortenLists(inner)
	}
}

// schemaPath returns the keys that lead from a version of a definition to the schema of a field.
func schemaPath(field string) []string {
	path := []string{"schema", "openAPIV3Schema"}
	for name := range strings.SplitSeq(field, ".") {
		if name == "[]" {
			path = append(path, "items")
		} else {
			path = append(path, "properties", name)
		}
	}
	return path
}

// at follows keys into maps; nil where there is none.
func at(v any, keys ...string) any {
	for _, k := range keys {
		m, ok := v.(map[string]any)
		if !ok {
			return nil
		}
		v = m[k]
	}
	return v
}

// silence takes the descriptions out of a schema and of all that is in it. A property may be called description: it is a schema,
// and no text.
func silence(schema any) {
	switch s := schema.(type) {
	case map[string]any:
		if _, text := s["description"].(string); text {
			delete(s, "description")
		}
		for _, inner := range s {
			silence(inner)
		}
	case []any:
		for _, inner := range s {
			silence(inner)
		}
	}
}

// unwrap makes every description in a schema one line.
func unwrap(schema any) {
	switch s := schema.(type) {
	case map[string]any:
		if text, ok := s["description"].(string); ok {
			s["description"] = strings.ReplaceAll(text, "\n", " ")
		}
		for _, inner := range s {
			unwrap(inner)
		}
	case []any:
		for _, inner := range s {
			unwrap(inner)
		}
	}
}
