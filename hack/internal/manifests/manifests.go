// Package manifests reads the YAML files of the repository and writes generated folders, for the commands argocd, bundle and reference.
package manifests

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"sigs.k8s.io/yaml"
)

// A Definition is a CustomResourceDefinition with the name and the text of its file.
type Definition struct {
	apiextensionsv1.CustomResourceDefinition
	File, Text string
}

// Definitions returns the CustomResourceDefinitions in a folder. It fails if there are none.
func Definitions(dir string) (all []Definition, _ error) {
	files, _ := filepath.Glob(filepath.Join(dir, "*.yaml"))
	if len(files) == 0 {
		return nil, fmt.Errorf("no CustomResourceDefinition in %s", dir)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		d := Definition{File: filepath.Base(file), Text: string(text)}
		if err := yaml.UnmarshalStrict(text, &d.CustomResourceDefinition); err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		all = append(all, d)
	}
	return all, nil
}

// An Object is a document with a kind. Its text is as it is written, comments included.
type Object struct {
	Kind, Text string
	Fields     map[string]any
}

// Objects returns the objects in a file. It fails if there are none.
func Objects(file string) (all []Object, _ error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	for document := range strings.SplitSeq(string(text), "\n---\n") {
		o := Object{Text: strings.TrimSpace(document) + "\n"}
		if err := yaml.Unmarshal([]byte(document), &o.Fields); err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		o.Kind, _ = o.Fields["kind"].(string)
		if o.Kind != "" {
			all = append(all, o)
		}
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%s has no object", file)
	}
	return all, nil
}

// Samples returns the objects in the files of a folder, apart from its kustomization.
func Samples(dir string) (all []Object, _ error) {
	files, _ := filepath.Glob(filepath.Join(dir, "*.yaml"))
	for _, file := range files {
		if filepath.Base(file) == "kustomization.yaml" {
			continue
		}
		objects, err := Objects(file)
		if err != nil {
			return nil, err
		}
		all = append(all, objects...)
	}
	return all, nil
}

// YAML returns the text of plain values, which can always be encoded.
func YAML(v any) string {
	text, err := yaml.Marshal(v)
	if err != nil {
		panic(err)
	}
	return string(text)
}

// Replace removes a folder, and writes the files, whose keys are their paths.
func Replace(folder string, files map[string]string) error {
	if err := os.RemoveAll(folder); err != nil {
		return err
	}
	for path, text := range files {
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}
