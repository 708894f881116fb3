package v1_test

import (
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

var _ = It("a stored MessageBroker that breaks newer rules stays writable", func(ctx SpecContext) {
	crd := &unstructured.Unstructured{}
	crd.SetAPIVersion("apiextensions.k8s.io/v1")
	crd.SetKind("CustomResourceDefinition")
	crd.SetName("messagebrokers.messaging.turnstone.dev")
	Expect(api.Get(ctx, client.ObjectKeyFromObject(crd), crd)).To(Succeed())
	strict := crd.DeepCopy()
	for _, version := range crd.Object["spec"].(map[string]any)["versions"].([]any) {
		anything := map[string]any{"type": "object", "x-kubernetes-preserve-unknown-fields": true}
		spec, _, _ := unstructured.NestedFieldNoCopy(version.(map[string]any), "schema", "openAPIV3Schema", "properties", "spec")
		delete(spec.(map[string]any), "x-kubernetes-validations")
		fields := spec.(map[string]any)["properties"].(map[string]any)
		fields["backup"] = anything
		fields["fleets"] = map[string]any{"type": "array", "items": anything}
	}
	Expect(api.Update(ctx, crd)).To(Succeed())
	specs := map[string]string{
		"fleets":  "{fleets: [{hostNames: [Not A Host], account: '12'}, {vhost: a}, {vhost: b}], backup: {schedule: daily, s3: {bucket: backups}}}",
		"devices": "{deviceService: {}, listeners: [stomp, ws, stompws, openwire]}",
	}
	for name, spec := range specs {
		Eventually(func() error { return create(ctx, object("MessageBroker", "stored-"+name, spec)) }, time.Minute).Should(Succeed())
	}
	Expect(api.Get(ctx, client.ObjectKeyFromObject(crd), crd)).To(Succeed())
	crd.Object["spec"] = strict.Object["spec"]
	Expect(api.Update(ctx, crd)).To(Succeed())
	for name, spec := range specs {
		Eventually(func() error { return api.Create(ctx, object("MessageBroker", "new-"+name, spec), client.DryRunAll) }, time.Minute).ShouldNot(Succeed())
		o := object("MessageBroker", "stored-"+name, spec)
		Expect(api.Patch(ctx, o, client.RawPatch(types.MergePatchType, []byte(`{"spec": {"replicas": 0}}`)))).To(Succeed())
		Expect(api.Status().Patch(ctx, o, client.RawPatch(types.MergePatchType, []byte(`{"status": {"pods": "0/0"}}`)))).To(Succeed())
	}
})
