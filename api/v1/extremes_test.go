package v1_test

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	kubejson "k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/envtest"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

// Some Go type of a field does not decode each of these values.
var (
	extremeNumbers = []any{int64(math.MaxInt32) + 1, int64(math.MinInt32) - 1, int64(math.MaxInt64), int64(math.MinInt64), 1e19, -1e19, 1.5}
	extremeTexts   = []any{
		"", "text", "1e1.5", "1e99999999999999999999", "9223372036854775808", "99999d99999999h", "2562048h", "1.5", "1d1d",
		"2027-01-02t03:04:05z", "2027-01-02T03:04:05+99:99", "2027-01-02T03:04:05,5Z", "2027-02-30T03:04:05Z", "2027-01-02",
	}
)

// A leaf is a field without fields of its own.
type leaf struct {
	kind, path string
	schema     apiextensionsv1.JSONSchemaProps
	// within returns the object that has only this field, with a value.
	within func(value any) any
}

func (l leaf) leaves() (all []leaf) {
	inner := func(step string, schema apiextensionsv1.JSONSchemaProps, wrap func(any) any) {
		all = append(all, leaf{l.kind, l.path + step, schema, func(v any) any { return l.within(wrap(v)) }}.leaves()...)
	}
	for name, field := range l.schema.Properties {
		inner("."+name, field, func(v any) any { return map[string]any{name: v} })
	}
	if items := l.schema.Items; items != nil {
		inner("[]", *items.Schema, func(v any) any { return []any{v} })
	}
	if more := l.schema.AdditionalProperties; more != nil && more.Schema != nil {
		inner(".*", *more.Schema, func(v any) any { return map[string]any{"key": v} })
	}
	if l.schema.Type != "object" && l.schema.Type != "array" {
		all = append(all, l)
	}
	return all
}

// undecodable returns the extremes of the field's type with which its object does not decode.
func (l leaf) undecodable() (values []any) {
	candidates := map[string][]any{"integer": extremeNumbers, "string": extremeTexts, "": slices.Concat(extremeNumbers, extremeTexts)}
	for _, value := range candidates[l.schema.Type] {
		typed, err := api.Scheme().New(v1.GroupVersion.WithKind(l.kind))
		Expect(err).NotTo(HaveOccurred())
		text, err := json.Marshal(l.within(value))
		Expect(err).NotTo(HaveOccurred())
		if kubejson.Unmarshal(text, typed) != nil {
			values = append(values, value)
		}
	}
	return values
}

var _ = Describe("Every field of every kind", func() {
	// The API server judges each field's schema as a field of a kind of its own, where no other field is required.
	It("refuses the values that its Go type does not decode", func(ctx SpecContext) {
		crds := envtest.CRDInstallOptions{Paths: []string{"../../config/crd/bases"}}
		Expect(envtest.ReadCRDFiles(&crds)).To(Succeed())
		type probe struct {
			field string
			value any
		}
		fields, names, probes := map[string]apiextensionsv1.JSONSchemaProps{}, map[string]string{}, map[probe]string{}
		for _, crd := range crds.CRDs {
			root := leaf{crd.Spec.Names.Kind, crd.Spec.Names.Kind, *crd.Spec.Versions[0].Schema.OpenAPIV3Schema, func(v any) any { return v }}
			for _, l := range root.leaves() {
				l.schema.Description, l.schema.Default = "", nil
				for _, value := range l.undecodable() {
					form := l.schema.String()
					if names[form] == "" {
						names[form] = fmt.Sprint("f", len(names))
						fields[names[form]] = l.schema
					}
					probes[probe{names[form], value}] = l.path
				}
			}
		}
		Expect(len(probes)).To(BeNumerically(">", 100))
		kind := installProbe(fields)
		var admitted []string
		for p, path := range probes {
			o := &unstructured.Unstructured{Object: map[string]any{"metadata": map[string]any{"name": "probe"}, p.field: p.value}}
			o.SetGroupVersionKind(kind)
			if err := api.Create(ctx, o, client.DryRunAll); err == nil || !strings.Contains(err.Error(), "is invalid") {
				admitted = append(admitted, fmt.Sprintf("%s: %#v (%v)", path, p.value, err))
			}
		}
		Expect(admitted).To(BeEmpty())
	})
})

func installProbe(fields map[string]apiextensionsv1.JSONSchemaProps) schema.GroupVersionKind {
	kind := schema.GroupVersionKind{Group: "test.turnstone.dev", Version: "v1", Kind: "Probe"}
	_, err := envtest.InstallCRDs(restConfig, envtest.CRDInstallOptions{CRDs: []*apiextensionsv1.CustomResourceDefinition{{
		ObjectMeta: metav1.ObjectMeta{Name: "probes." + kind.Group},
		Spec: apiextensionsv1.CustomResourceDefinitionSpec{
			Group: kind.Group, Scope: apiextensionsv1.ClusterScoped, Names: apiextensionsv1.CustomResourceDefinitionNames{Kind: kind.Kind, Plural: "probes"},
			Versions: []apiextensionsv1.CustomResourceDefinitionVersion{{
				Name: kind.Version, Served: true, Storage: true,
				Schema: &apiextensionsv1.CustomResourceValidation{OpenAPIV3Schema: &apiextensionsv1.JSONSchemaProps{Type: "object", Properties: fields}},
			}},
		},
	}}})
	Expect(err).NotTo(HaveOccurred())
	return kind
}
