package operator_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/envtest"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

// The API server of this spec has schemas that admit anything, as an earlier release's may have.
var _ = Describe("An object that does not decode", Label("long"), func() {
	It("is Stalled and harms no other object, whatever its kind", func(ctx SpecContext) {
		crds := envtest.CRDInstallOptions{Paths: []string{"../../config/crd/bases"}}
		Expect(envtest.ReadCRDFiles(&crds)).To(Succeed())
		for _, crd := range crds.CRDs {
			for i, v := range crd.Spec.Versions {
				v.Schema.OpenAPIV3Schema.Properties["spec"] = apiextensionsv1.JSONSchemaProps{Type: "object", XPreserveUnknownFields: new(true)}
				v.Schema.OpenAPIV3Schema.XValidations, crd.Spec.Versions[i].SelectableFields = nil, nil
			}
		}
		env := &envtest.Environment{CRDs: crds.CRDs}
		config, err := env.Start()
		DeferCleanup(env.Stop)
		Expect(err).NotTo(HaveOccurred())
		config.QPS = -1
		lax, err := client.New(config, client.Options{})
		Expect(err).NotTo(HaveOccurred())
		create := func(name string, isBad bool) (all []*unstructured.Unstructured) {
			for _, crd := range crds.CRDs {
				spec := map[string]any{"brokerRef": map[string]any{"name": "missing"}}
				if isBad {
					spec["deletionPolicy"], spec["probes"] = int64(5), int64(202701042300)
				}
				o := &unstructured.Unstructured{Object: map[string]any{"spec": spec, "metadata": map[string]any{"name": name, "namespace": "default"}}}
				o.SetGroupVersionKind(v1.GroupVersion.WithKind(crd.Spec.Names.Kind))
				Expect(lax.Create(ctx, o)).To(Succeed())
				all = append(all, o)
			}
			return all
		}
		conditions := func(g Gomega, o *unstructured.Unstructured) []any {
			g.Expect(lax.Get(ctx, client.ObjectKeyFromObject(o), o)).To(Succeed())
			list, _, _ := unstructured.NestedSlice(o.Object, "status", "conditions")
			return list
		}
		listed := create("listed", true)

		dir := GinkgoT().TempDir()
		program, kubeconfig := filepath.Join(dir, "turnstone-operator"), filepath.Join(dir, "kubeconfig")
		out, err := exec.CommandContext(ctx, "go", "build", "-o", program, "github.com/turnstone-mq/turnstone").CombinedOutput()
		Expect(err).NotTo(HaveOccurred(), string(out))
		Expect(os.WriteFile(kubeconfig, env.KubeConfig, 0o600)).To(Succeed())
		operator := exec.Command(program, "--broker-image=broker:test", "--leader-election=false", "--metrics-address=0", "--health-address=127.0.0.1:0")
		operator.Env, operator.Stderr = append(os.Environ(), "KUBECONFIG="+kubeconfig), GinkgoWriter
		Expect(operator.Start()).To(Succeed())
		DeferCleanup(func() {
			Expect(operator.Process.Signal(os.Interrupt)).To(Succeed())
			Expect(operator.Wait()).To(Succeed())
		})

		stalled := ContainElement(And(HaveKeyWithValue("type", "Stalled"), HaveKeyWithValue("message", ContainSubstring("cannot read"))))
		for _, o := range listed {
			Eventually(conditions).WithArguments(o).WithTimeout(time.Minute).Should(stalled, o.GetKind())
		}
		watched := create("watched", true)
		for _, o := range watched {
			Eventually(conditions).WithArguments(o).Should(stalled, o.GetKind())
			Expect(o.GetAnnotations()).To(BeEmpty())
			Expect(o.Object["spec"]).To(HaveKeyWithValue("probes", int64(202701042300)))
		}
		for _, o := range create("good", false) {
			Eventually(conditions).WithArguments(o).Should(And(Not(BeEmpty()), Not(stalled)), o.GetKind())
		}
		for _, o := range watched {
			Expect(lax.Delete(ctx, o)).To(Succeed())
			Eventually(func() bool { return apierrors.IsNotFound(lax.Get(ctx, client.ObjectKeyFromObject(o), o)) }).Should(BeTrue(), o.GetKind())
		}
	}, NodeTimeout(15*time.Minute))
})
