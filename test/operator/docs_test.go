package operator_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

// pages are the documents that users read.
func pages() []string {
	GinkgoHelper()
	out := []string{"../../README.md"}
	for _, pattern := range []string{"../../docs/*.md", "../../docs/*/*.md"} {
		found, err := filepath.Glob(pattern)
		Expect(err).NotTo(HaveOccurred())
		out = append(out, found...)
	}
	return out
}

var yamlBlock = regexp.MustCompile("(?s)```yaml\n(.*?)```")

var _ = Describe("The documents", func() {
	It("show objects that the API server takes", func(ctx SpecContext) {
		n := newNamespace(ctx)
		checked := 0
		strict := client.NewDryRunClient(client.WithFieldValidation(api, "Strict"))
		for _, page := range pages() {
			for _, block := range yamlBlock.FindAllStringSubmatch(readFile(page), -1) {
				for document := range strings.SplitSeq(block[1], "\n---\n") {
					u := &unstructured.Unstructured{}
					if yaml.Unmarshal([]byte(document), &u.Object) != nil || u.GroupVersionKind().Group != v1.GroupVersion.Group {
						continue // a fragment, or of another API
					}
					u.SetNamespace(n)
					Expect(strict.Create(ctx, u)).To(Succeed(), "%s:\n%s", page, document)
					checked++
				}
			}
		}
		Expect(checked).To(BeNumerically(">=", 14))
	})

	It("recommend changes that the API server accepts", func(ctx SpecContext) {
		n := newNamespace(ctx)
		kinds := map[string]string{
			"messagebroker": "{}", "queue": "{brokerRef: {name: b}}", "user.messaging.turnstone.dev": "{brokerRef: {name: b}}",
		}
		objects := map[string]*unstructured.Unstructured{}
		for resource, spec := range kinds {
			u := &unstructured.Unstructured{}
			kind := map[string]string{"messagebroker": "MessageBroker", "queue": "Queue", "user.messaging.turnstone.dev": "User"}[resource]
			Expect(yaml.Unmarshal([]byte("{kind: "+kind+", metadata: {name: patched}, spec: "+spec+"}"), &u.Object)).To(Succeed())
			u.SetAPIVersion(v1.GroupVersion.String())
			u.SetNamespace(n)
			Expect(api.Create(ctx, u)).To(Succeed())
			objects[resource] = u
		}
		strict := client.NewDryRunClient(client.WithFieldValidation(api, "Strict"))
		patches := regexp.MustCompile(`kubectl patch (\S+) NAME --type merge -p '([^']+)'`)
		checked := 0
		for _, page := range pages() {
			for _, found := range patches.FindAllStringSubmatch(readFile(page), -1) {
				Expect(objects).To(HaveKey(found[1]), page)
				u := objects[found[1]].DeepCopy()
				Expect(strict.Patch(ctx, u, client.RawPatch(types.MergePatchType, []byte(found[2])))).To(Succeed(), "%s: %s", page, found[0])
				checked++
			}
		}
		Expect(checked).To(BeNumerically(">=", 12))
	})

	It("upgrade the definitions that Helm installed", func(ctx SpecContext) {
		commands := regexp.MustCompile(`(?m)^    kubectl (apply .*config/crd/bases)$`).FindStringSubmatch(readFile("../../docs/operate/upgrade.md"))
		Expect(commands).To(HaveLen(2))
		crd := &unstructured.Unstructured{}
		crd.SetAPIVersion("apiextensions.k8s.io/v1")
		crd.SetKind("CustomResourceDefinition")
		crd.SetName("queues.messaging.turnstone.dev")
		described := func() string {
			reread(ctx, crd)
			versions, _, err := unstructured.NestedSlice(crd.Object, "spec", "versions")
			Expect(err).NotTo(HaveOccurred())
			text, _, err := unstructured.NestedString(versions[0].(map[string]any), "schema", "openAPIV3Schema", "description")
			Expect(err).NotTo(HaveOccurred())
			return text
		}
		present := described()
		versions, _, _ := unstructured.NestedSlice(crd.Object, "spec", "versions")
		for _, v := range versions {
			Expect(unstructured.SetNestedField(v.(map[string]any), "of a former version", "schema", "openAPIV3Schema", "description")).To(Succeed())
		}
		Expect(unstructured.SetNestedSlice(crd.Object, versions, "spec", "versions")).To(Succeed())
		Expect(api.Update(ctx, crd, client.FieldOwner("helm"))).To(Succeed())

		c := kubectl(strings.Fields(commands[1])...)
		file := filepath.Join(GinkgoT().TempDir(), "kubeconfig")
		Expect(os.WriteFile(file, kubeconfig, 0o600)).To(Succeed())
		c.Env = append(os.Environ(), "KUBECONFIG="+file)
		out, err := c.CombinedOutput()
		Expect(err).NotTo(HaveOccurred(), string(out))
		Expect(described()).To(Equal(present))
	}, NodeTimeout(time.Minute))

	It("name fields of the configuration that are there", func() {
		reference := readFile("../../docs/reference/messagebroker.md")
		named := regexp.MustCompile("`(?:spec\\.)?(configuration\\.[A-Za-z.]+)")
		checked := 0
		for _, page := range pages() {
			for _, found := range named.FindAllStringSubmatch(readFile(page), -1) {
				Expect(reference).To(ContainSubstring("| `"+found[1]+"` |"), page)
				checked++
			}
		}
		Expect(checked).To(BeNumerically(">=", 10))
	})
})
