// Command crdtrim takes the descriptions of Kubernetes' own types out of our CustomResourceDefinitions: `kubectl explain pod.spec`
// has them. So it does with types that the same definition describes at another field. With all of that the definition of
// MessageBroker is a third larger, which every client of the API that lists definitions pays for.
//
// It also lets the integer fields of sizes and times take text such as 1Gi or 7d, which no marker of controller-gen can say for an
// integer with bounds. All other validation is unchanged.
//
//	crdtrim FILE...
package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	yamlv2 "go.yaml.in/yaml/v2"
	yamlv3 "go.yaml.in/yaml/v3"
	"sigs.k8s.io/yaml"
)

// embedded are the fields of a spec whose types are Kubernetes' own, or are described elsewhere. Each keeps its own description. "[]"
// stands for the items of a list.
var embedded = []string{
	"affinity",
	"allowedNamespaces.restricted.[].selector",
	"allowedNamespaces.selector",
	"configuration.limits.rates.user",
	"credentials.defaultUser",
	"deviceService",
	"loginSources.[].http.emqx.authorization",
	"loginSources.[].http.tls",
	"loginSources.[].ldap.tls",
	"management.ingress",
	"networkPolicy.adminFrom",
	"networkPolicy.from",
	"networkPolicy.loginServers",
	"probes.readiness",
	"probes.startup",
	"restore.s3",
	"routes.[].parentRefs",
	"service.ipFamilies",
	"tls.listeners.[].secretRef",
	"tolerations",
	"topologySpreadConstraints",
}

func main() {
	for _, file := range os.Args[1:] {
		if err := trim(file); err != nil {
			fmt.Fprintf(os.Stderr, "crdtrim: %s: %v\n", file, err)
			os.Exit(1)
		}
	}
}

// trim rewrites a file in which there is something to take out.
func trim(file string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	trimmed, err := trimmed(text)
	if err != nil || bytes.Equal(trimmed, text) {
		return err
	}
	return os.WriteFile(file, trimmed, 0o644)
}

// trimmed returns a definition without those descriptions, and with the fields that widenSpec changes; any other stays as it is.
// Where it takes descriptions out, apiVersion, kind and
// the conditions of the status are short, too, and every description is one line: a third of a definition that is wrapped is indentation.
func trimmed(text []byte) ([]byte, error) {
	yamlv2.FutureLineWrap()
	var definition map[string]any
	if err := yaml.Unmarshal(text, &definition); err != nil {
		return nil, err
	}
	versions, ok := at(definition, "spec", "versions").([]any)
	if !ok {
		return nil, fmt.Errorf("it is no CustomResourceDefinition: spec.versions is missing")
	}
	found := false
	for _, v := range versions {
		for _, name := range embedded {
			field, ok := at(v, schemaPath(name)...).(map[string]any)
			if !ok {
				continue
			}
			found = true
			own := field["description"]
			silence(field)
			field["description"] = own
		}
	}
	widened := false
	for _, v := range versions {
		widened = widenSpec(at(v, "schema", "openAPIV3Schema", "properties", "spec")) || widened
	}
	if !found && !widened {
		return text, nil
	}
	for _, v := range versions {
		if !found {
			break
		}
		fields := at(v, "schema", "openAPIV3Schema", "properties")
		silence(at(fields, "apiVersion"))
		silence(at(fields, "kind"))
		if conditions, ok := at(fields, "status", "properties", "conditions").(map[string]any); ok {
			own := conditions["description"]
			silence(conditions)
			conditions["description"] = own
		}
	}
	unwrap(definition)
	out, err := yaml.Marshal(definition)
	if err == nil && found {
		out, err = withShortLists(out)
	}
	return append([]byte("---\n"), out...), err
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

// schemaPath returns the keys that lead from a version of a definition to the schema of a field of the spec.
func schemaPath(field string) []string {
	path := []string{"schema", "openAPIV3Schema", "properties", "spec"}
	for _, name := range strings.Split(field, ".") {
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
