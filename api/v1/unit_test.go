package v1_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

// A unitField is a size or a time in the spec of a CRD.
type unitField struct {
	kind string
	path []string
}

func unitFields() (all []unitField) {
	durations := []string{"messageTTL", "expires", "rotationOverlap", "lockDuration", "duplicateWindow", "minDelay", "maxDelay"}
	var visit func(kind string, path []string, s apiextensionsv1.JSONSchemaProps)
	visit = func(kind string, path []string, s apiextensionsv1.JSONSchemaProps) {
		name := path[len(path)-1]
		if v1.UnitOf(name) != v1.NoUnit || slices.Contains(durations, name) && s.Format != "date-time" {
			all = append(all, unitField{kind, path})
		}
		for name, inner := range s.Properties {
			visit(kind, append(path[:len(path):len(path)], name), inner)
		}
	}
	files, err := filepath.Glob("../../config/crd/bases/*.yaml")
	Expect(err).NotTo(HaveOccurred())
	for _, file := range files {
		text, err := os.ReadFile(file)
		Expect(err).NotTo(HaveOccurred())
		var crd apiextensionsv1.CustomResourceDefinition
		Expect(yaml.Unmarshal(text, &crd)).To(Succeed())
		if crd.Spec.Names.Kind != "Rule" { // it takes only numbers
			visit(crd.Spec.Names.Kind, []string{"spec"}, crd.Spec.Versions[0].Schema.OpenAPIV3Schema.Properties["spec"])
		}
	}
	return all
}

// with returns a valid object but for the value of the field.
func (f unitField) with(value any) *unstructured.Unstructured {
	spec := map[string]string{
		"MessageBroker": "{configuration: {flapping: {maxDisconnects: 1}}}",
		"Link":          "{brokerRef: {name: b}, user: u}",
		"Subscription":  "{brokerRef: {name: b}, topic: t}",
		"TopicPolicy":   "{brokerRef: {name: b}, filter: a, queues: {pattern: a, maxLength: 1}}",
	}[f.kind]
	if spec == "" {
		spec = "{brokerRef: {name: b}}"
	}
	o := object(f.kind, "units", spec)
	Expect(unstructured.SetNestedField(o.Object, value, f.path...)).To(Succeed())
	return o
}

// randomAmount returns text that is, or nearly is, a size or a duration.
func randomAmount(r *rand.Rand) (text string) {
	numbers := []string{"0", "1", "7", "90", "500", "1.5", ".5", "1.001", "-1", "+1", "65536", "99999", "999999", "2562047", "9223372036854775807", "1e3"}
	suffixes := []string{"", "d", "d", "h", "m", "s", "ms", "us", "k", "Ki", "Mi", "G", "Ti", "Ei"}
	for range 1 + r.IntN(2) {
		text += numbers[r.IntN(len(numbers))] + suffixes[r.IntN(len(suffixes))]
	}
	return text
}

var _ = Describe("sizes and durations", func() {
	It("decode within their bounds whenever the API server admits them", func(ctx SpecContext) {
		edges := []any{"", "1.5", "500m", "500ms", "1ms", "0", "0s", "90s", "7d", "1d-1h", "99999d", "99999d999999h", "8Ki", "1.1Ki", "999999.999Ti", "8Ei", 1.5, 1e19, int64(-2)}
		for _, f := range unitFields() {
			r, values, texts := rand.New(rand.NewPCG(uint64(GinkgoRandomSeed()), uint64(len(strings.Join(f.path, ""))))), edges, 0
			for range 30 {
				values = append(values[:len(values):len(values)], randomAmount(r))
			}
			if testing.Short() {
				values = []any{"90s", "1s", "8Ki", values[r.IntN(len(edges))], values[len(edges)]}
			}
			for _, value := range values {
				what, o := fmt.Sprintf("%s %v: %#v", f.kind, f.path, value), f.with(value)
				if api.Create(ctx, o, client.DryRunAll) != nil {
					continue
				}
				texts++
				typed, err := api.Scheme().New(o.GroupVersionKind())
				Expect(err).NotTo(HaveOccurred())
				stored, _ := o.MarshalJSON()
				Expect(json.Unmarshal(stored, typed)).To(Succeed(), what)
				Expect(api.Create(ctx, withoutUID(typed.(client.Object)), client.DryRunAll)).To(Succeed(), "as a number: "+what)
			}
			Expect(texts).To(BeNumerically(">", 0), "%s %v takes no text", f.kind, f.path)
		}
	})

	It("have the values that they spell, and keep their spelling under server-side apply", func(ctx SpecContext) {
		o := object("Queue", "spelled", "{brokerRef: {name: b}, messageTTL: 7d, expires: 1d12h, maxLengthBytes: 1.5Gi, arguments: {myBytes: 1Ki}}")
		Expect(api.Apply(ctx, client.ApplyConfigurationFromUnstructured(o), client.FieldOwner("test"))).To(Succeed())
		Expect(o.Object["spec"]).To(HaveKeyWithValue("maxLengthBytes", "1.5Gi"))
		var q v1.Queue
		Expect(api.Get(ctx, client.ObjectKeyFromObject(o), &q)).To(Succeed())
		Expect([]any{q.Spec.MessageTTL.Duration, q.Spec.Expires.Duration, *q.Spec.MaxLengthBytes, string(q.Spec.Arguments["myBytes"].Raw)}).
			To(Equal([]any{168 * time.Hour, 36 * time.Hour, int64(3 << 29), `"1Ki"`}))

		o = object("MessageBroker", "spelled", "{configuration: {drainSeconds: 2m, syncIntervalMillis: 1s500ms, additional: {a: {bBytes: 32Mi, cBytes: lots}}}}")
		Expect(create(ctx, o)).To(Succeed())
		var b v1.MessageBroker
		Expect(api.Get(ctx, client.ObjectKeyFromObject(o), &b)).To(Succeed())
		c := b.Spec.Configuration
		Expect([]any{*c.DrainSeconds, *c.SyncIntervalMillis, string(c.Additional.Raw)}).To(Equal([]any{120, 1500, `{"a":{"bBytes":33554432,"cBytes":"lots"}}`}))
	})

	DescribeTable("are refused with what to write",
		func(ctx SpecContext, kind, spec, sentence string) {
			Expect(create(ctx, object(kind, "refused", spec))).To(MatchError(ContainSubstring(sentence)))
		},
		Entry(nil, "Queue", "{brokerRef: {name: b}, maxLengthBytes: 500m}", "must be whole bytes, written like 4096, 64Ki or 1Gi"),
		Entry(nil, "Queue", "{brokerRef: {name: b}, maxLengthBytes: 1GB}", "must be whole bytes"),
		Entry(nil, "Queue", "{brokerRef: {name: b}, messageTTL: 50d}", "between 0s and 1193h, written like 90s, 1h30m or 7d"),
		Entry(nil, "Queue", "{brokerRef: {name: b}, messageTTL: 1w}", "written like 90s, 1h30m or 7d"),
		Entry(nil, "MessageBroker", "{configuration: {drainSeconds: 500ms}}", "must be whole seconds"),
		Entry(nil, "MessageBroker", "{configuration: {drainSeconds: 11m}}", "at most 600s"),
		Entry(nil, "MessageBroker", "{configuration: {drainSeconds: 601}}", "less than or equal to 600"),
		Entry(nil, "MessageBroker", "{configuration: {limits: {messageBytes: 33Mi}}}", "at most 33554432"),
		Entry(nil, "MessageBroker", "{resources: {limits: {memory: 512m}}}", "half a byte: write 512Mi"),
		Entry(nil, "MessageBroker", "{resources: {requests: {memory: 2000m}}}", "write 512Mi"),
	)

	It("admit memory in the form in which Kubernetes prints 1.2Gi", func(ctx SpecContext) {
		Expect(create(ctx, object("MessageBroker", "printed", "{resources: {limits: {memory: 1288490188800m, cpu: 500m}, requests: {memory: 1000000}}}"))).To(Succeed())
	})

	It("leave a broker changeable that has a memory limit of 512m already", Label("long"), func(ctx SpecContext) {
		crd := &unstructured.Unstructured{}
		crd.SetGroupVersionKind(apiextensionsv1.SchemeGroupVersion.WithKind("CustomResourceDefinition"))
		crd.SetName("messagebrokers.messaging.turnstone.dev")
		const limits = "/spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/resources/properties/limits/x-kubernetes-validations/0/rule"
		Expect(api.Get(ctx, client.ObjectKeyFromObject(crd), crd)).To(Succeed())
		var rule string
		for _, v := range crd.Object["spec"].(map[string]any)["versions"].([]any) {
			rules, _, _ := unstructured.NestedSlice(v.(map[string]any), strings.Split(limits, "/")[4:13]...)
			rule = rules[0].(map[string]any)["rule"].(string)
		}
		setRule := func(rule string) {
			Expect(api.Patch(ctx, crd, client.RawPatch(types.JSONPatchType, fmt.Appendf(nil, `[{"op":"replace","path":%q,"value":%q}]`, limits, rule)))).To(Succeed())
		}
		const spec = "{resources: {limits: {memory: 512m}}}"
		o := object("MessageBroker", "old", spec)
		setRule("true || " + rule)
		Eventually(func() error { return create(ctx, o) }, time.Minute).Should(Succeed())
		setRule(rule)
		Eventually(func() error { return api.Create(ctx, object("MessageBroker", "new", spec), client.DryRunAll) }, time.Minute).Should(MatchError(ContainSubstring("write 512Mi")))
		change := func(limits string) error {
			return api.Patch(ctx, o, client.RawPatch(types.MergePatchType, []byte(`{"spec":{"resources":{"limits":`+limits+`}}}`)))
		}
		Expect(change(`{"cpu":"1"}`)).To(Succeed())
		Expect(change(`{"memory":"600m"}`)).To(MatchError(ContainSubstring("write 512Mi")))
	})
})

func withoutUID(o client.Object) client.Object {
	o.SetUID("")
	o.SetManagedFields(nil)
	return o
}
