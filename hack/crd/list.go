package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"sigs.k8s.io/yaml"
)

// listFiles have lines that end in a list and a comment such as "# generated: all kinds".
var listFiles = []string{"config/crd/kustomization.yaml", "config/rbac/user_roles.yaml", "charts/turnstone-operator/templates/userroles.yaml"}

var generatedList = regexp.MustCompile(`\[.*\] # generated: (.*)`)

// writeLists writes the lists of resources, from the files of their definitions.
func writeLists(files []string) error {
	lists := map[string][]string{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		var definition map[string]any
		if err := yaml.Unmarshal(text, &definition); err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
		group := "other kinds"
		if at(at(definition, "spec", "versions").([]any)[0], schemaPath("spec.driftPolicy")...) != nil {
			group = "kinds inside brokers"
		}
		for _, list := range []string{group, "all kinds"} {
			lists[list] = append(lists[list], at(definition, "spec", "names", "plural").(string))
		}
		lists["files"] = append(lists["files"], "bases/"+filepath.Base(file))
	}
	fill := func(line []byte) []byte {
		name := generatedList.FindSubmatch(line)[1]
		return fmt.Appendf(nil, "[%s] # generated: %s", strings.Join(lists[string(name)], ", "), name)
	}
	for _, file := range listFiles {
		if err := rewrite(file, func(text []byte) ([]byte, error) { return generatedList.ReplaceAllFunc(text, fill), nil }); err != nil {
			return err
		}
	}
	return nil
}
