package main

import (
	"encoding/json"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"sigs.k8s.io/yaml"

	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

// definitions returns the generated definitions.
func definitions(t *testing.T) (all []apiextensionsv1.CustomResourceDefinition) {
	t.Helper()
	files, err := filepath.Glob("../../config/crd/bases/*.yaml")
	if err != nil || len(files) == 0 {
		t.Fatal(err, files)
	}
	for _, file := range files {
		text := testfile.Read(t, file)
		var crd apiextensionsv1.CustomResourceDefinition
		if err := yaml.UnmarshalStrict(text, &crd); err != nil {
			t.Fatal(err)
		}
		all = append(all, crd)
	}
	return all
}

// Without a conversion webhook, a write through a version that lacks a field removes that field from the stored object.
func TestVersionsAreEqual(t *testing.T) {
	for _, crd := range definitions(t) {
		versions := crd.Spec.Versions
		if len(versions) != 2 || versions[0].Name != "v1" || !versions[0].Storage || !versions[0].Served || crd.Spec.Conversion != nil {
			t.Fatalf("%s does not store v1 and serve one more version without conversion", crd.Name)
		}
		want := versions[0]
		want.Name, want.Storage = "v1alpha1", false
		if !reflect.DeepEqual(versions[1], want) {
			t.Errorf("%s: v1alpha1 differs from v1", crd.Name)
		}
	}
}

// A client-side apply keeps the JSON of a definition in an annotation, which holds 262,144 bytes.
func TestDefinitionsFitIntoAnAnnotation(t *testing.T) {
	const maxBytes = 250_000
	for _, crd := range definitions(t) {
		text, err := json.Marshal(crd)
		if err != nil || len(text) > maxBytes {
			t.Errorf("%s has %d bytes of JSON, more than %d (%v)", crd.Name, len(text), maxBytes, err)
		}
	}
}

func TestEveryFieldHasADescription(t *testing.T) {
	for _, crd := range definitions(t) {
		var visit func(path string, schema apiextensionsv1.JSONSchemaProps)
		visit = func(path string, schema apiextensionsv1.JSONSchemaProps) {
			if slices.Contains(embedded, path) {
				return
			}
			for name, field := range schema.Properties {
				inner := strings.TrimPrefix(path+"."+name, ".")
				if field.Description == "" && inner != "metadata" {
					t.Errorf("%s: %s has no description", crd.Spec.Names.Kind, inner)
				}
				visit(inner, field)
			}
			if schema.Items != nil {
				visit(path+".[]", *schema.Items.Schema)
			}
			if more := schema.AdditionalProperties; more != nil && more.Schema != nil {
				visit(path+".*", *more.Schema)
			}
		}
		visit("", *crd.Spec.Versions[0].Schema.OpenAPIV3Schema)
	}
}

func TestOtherFilesAreRefused(t *testing.T) {
	if _, err := completed([]byte("a: b")); err == nil {
		t.Error("a file without versions is accepted")
	}
}
