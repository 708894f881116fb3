// Command reference writes most of docs/reference: a page for every kind, from its CustomResourceDefinition and its samples, the list of
// kinds, the conditions, from package condition, the configuration and its limits, from package config, the routes, from openapi.json,
// and the metrics, from the lists that tests write. The pages of kinds show the rules that the API server checks.
package main

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/hack/internal/manifests"
)

// sources are where the pages come from, relative to the root of the repository.
type sources struct {
	crds, samples, conditions, openAPI string
	configuration                      []string // packages with the types of the broker's configuration
	metrics                            []string // packages whose tests list metrics
}

var repository = sources{
	crds: "config/crd/bases", samples: "config/samples", conditions: "controllers/condition", openAPI: "broker/internal/admin/httpapi/openapi.json",
	configuration: []string{"broker/config", "broker/object"},
	metrics:       []string{"broker/server", "broker/internal/compat/rabbitmq/exporter", "controllers/metrics"},
}

// writtenByTests are the generated pages that TestCommandsAreDocumented writes, in the packages of the programs.
var writtenByTests = []string{"commands.md", "kubectl-commands.md"}

const folder = "docs/reference"

func main() {
	pages, err := render(repository, ".")
	if err == nil {
		err = write(pages)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "reference:", err)
		os.Exit(1)
	}
}

// write puts the pages into their folder and removes generated pages that have no source any more. Hand-written pages stay.
func write(pages map[string]string) error {
	if err := os.MkdirAll(folder, 0o755); err != nil {
		return err
	}
	old, err := filepath.Glob(filepath.Join(folder, "*.md"))
	if err != nil {
		return err
	}
	for _, path := range old {
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		name := filepath.Base(path)
		if pages[name] == "" && !slices.Contains(writtenByTests, name) && strings.HasPrefix(string(text), generated) {
			if err := os.Remove(path); err != nil {
				return err
			}
		}
	}
	for name, text := range pages {
		if err := os.WriteFile(filepath.Join(folder, name), []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// render returns the pages by file name.
func render(from sources, root string) (map[string]string, error) {
	kinds, err := readKinds(filepath.Join(root, from.crds))
	if err != nil {
		return nil, err
	}
	samples, err := manifests.Samples(filepath.Join(root, from.samples))
	if err != nil {
		return nil, err
	}
	reasons, err := readConstants(filepath.Join(root, from.conditions))
	if err != nil {
		return nil, err
	}
	common := commonFieldsOf(kinds)
	pages := map[string]string{"conditions.md": conditionsPage(reasons), "README.md": listPage(kinds, common)}
	for _, k := range kinds {
		var examples []string
		for _, o := range samples {
			if o.Kind == k.Spec.Names.Kind {
				examples = append(examples, o.Text)
			}
		}
		if len(examples) == 0 {
			return nil, fmt.Errorf("%s has no sample in %s: write one", k.Spec.Names.Kind, from.samples)
		}
		pages[fileOf(k)] = kindPage(k, examples, common)
	}
	c, err := readComments(within(root, from.configuration)...)
	if err != nil {
		return nil, err
	}
	keys, err := c.keys(reflect.ValueOf(config.Default()), "")
	if err != nil {
		return nil, err
	}
	broker := slices.IndexFunc(kinds, func(k kind) bool { return k.Spec.Names.Kind == "MessageBroker" })
	pages["configuration.md"] = configurationPage(keys, kinds[broker])
	if pages["limits.md"], err = limitsPage(keys); err != nil {
		return nil, err
	}
	if pages["metrics.md"], err = metricsPage(within(root, from.metrics)...); err != nil {
		return nil, err
	}
	pages["routes.md"], err = routesPage(filepath.Join(root, from.openAPI))
	return pages, err
}

func within(root string, dirs []string) (paths []string) {
	for _, dir := range dirs {
		paths = append(paths, filepath.Join(root, dir))
	}
	return paths
}

// kind is one CustomResourceDefinition.
type kind struct {
	apiextensionsv1.CustomResourceDefinition
}

func fileOf(k kind) string { return k.Spec.Names.Singular + ".md" }

// version returns the one that is stored.
func (k kind) version() apiextensionsv1.CustomResourceDefinitionVersion {
	i := slices.IndexFunc(k.Spec.Versions, func(v apiextensionsv1.CustomResourceDefinitionVersion) bool { return v.Storage })
	return k.Spec.Versions[i]
}

func (k kind) schema() apiextensionsv1.JSONSchemaProps { return *k.version().Schema.OpenAPIV3Schema }

func readKinds(dir string) (kinds []kind, _ error) {
	definitions, err := manifests.Definitions(dir)
	for _, d := range definitions {
		kinds = append(kinds, kind{d.CustomResourceDefinition})
	}
	return kinds, err
}
