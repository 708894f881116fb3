package operator_test

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	apiresource "k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	adminapi "github.com/turnstone-mq/turnstone/broker/admin/client"
	brokerconfig "github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/controllers/condition"
)

func imageOf(ctx context.Context, o *v1.MessageBroker) string {
	GinkgoHelper()
	return brokerOf(template(ctx, o).Spec).Image
}

// rolled marks the pod of the present template as ready.
func rolled(ctx context.Context, o *v1.MessageBroker) {
	GinkgoHelper()
	set := &appsv1.StatefulSet{}
	Expect(api.Get(ctx, client.ObjectKeyFromObject(o), set)).To(Succeed())
	ready(ctx, set)
}

// brokerWithout returns the address of an admin API that lists every key of the configuration but one, as an older version does.
func brokerWithout(ctx context.Context, o *v1.MessageBroker, key string) string {
	GinkgoHelper()
	var state adminapi.ConfigState
	for _, k := range brokerconfig.Keys() {
		if k.Name != key {
			state.Keys = append(state.Keys, adminapi.ConfigKey{Name: k.Name})
		}
	}
	shown := secretOf(ctx, o, "broker-tls").Data
	pair, err := tls.X509KeyPair(shown[corev1.TLSCertKey], shown[corev1.TLSPrivateKeyKey])
	Expect(err).NotTo(HaveOccurred())
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		json.NewEncoder(w).Encode(state) //nolint:errcheck // the client reports it
	}))
	server.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	server.StartTLS()
	DeferCleanup(server.Close)
	return server.Listener.Addr().String()
}

// Only one broker of a cluster is upgraded at a time, so an upgrade that a spec leaves unfinished would block later specs.
var _ = AfterEach(func(ctx SpecContext) {
	var all v1.MessageBrokerList
	Expect(api.List(ctx, &all)).To(Succeed())
	for i := range all.Items {
		if o := &all.Items[i]; note(o, condition.UpgradeAvailable).Reason == condition.Upgrading {
			Expect(client.IgnoreNotFound(api.Delete(ctx, o))).To(Succeed())
		}
	}
})

var _ = Describe("An operator with another image for brokers", func() {
	It("restarts none that does not follow it, and the others one after the other", Label("long"), func(ctx SpecContext) {
		b := newBench(api)
		start := func(edit func(*v1.MessageBrokerSpec)) *v1.MessageBroker {
			GinkgoHelper()
			o := b.settleNew(ctx, edit)
			b.pods.start(ctx, o)
			Expect(readiness(b.settle(ctx, o))).To(because(metav1.ConditionTrue, condition.Available))
			return o
		}
		follow := func(s *v1.MessageBrokerSpec) { s.Upgrades = v1.UpgradesAutomatic }
		named := start(func(s *v1.MessageBrokerSpec) { s.Image = "broker:mine" })
		stays, first, second := start(nil), start(follow), start(follow)

		b = newBenchOn(api, b.pods)
		b.Image = "broker:next"
		for _, o := range []*v1.MessageBroker{named, stays, first, second} {
			b.settle(ctx, o)
		}
		Expect(imageOf(ctx, named)).To(Equal("broker:mine"))
		Expect(imageOf(ctx, stays)).To(Equal("broker:test"))
		Expect(note(stays, condition.UpgradeAvailable)).To(because(metav1.ConditionTrue, condition.OwnerDecides))
		Expect(note(stays, condition.UpgradeAvailable).Message).To(Equal("the operator would run image broker:next, the broker has broker:test: name it in spec.image, or set spec.upgrades: Automatic"))
		Expect(imageOf(ctx, first)).To(Equal("broker:next"))
		Expect(imageOf(ctx, second)).To(Equal("broker:test"))
		Expect(note(second, condition.UpgradeAvailable)).To(because(metav1.ConditionTrue, condition.Queued))
		Expect(readiness(second)).To(because(metav1.ConditionTrue, condition.Available))

		By("going on where another operator was interrupted")
		b = newBenchOn(api, b.pods)
		b.Image = "broker:next"
		b.settle(ctx, second)
		Expect(imageOf(ctx, second)).To(Equal("broker:test"))
		rolled(ctx, first)
		b.settle(ctx, first)
		Expect(note(first, condition.UpgradeAvailable)).To(Equal(metav1.Condition{}))
		b.settle(ctx, second)
		Expect(imageOf(ctx, second)).To(Equal("broker:next"))
		rolled(ctx, second)
		b.settle(ctx, second)
		Expect(note(second, condition.UpgradeAvailable)).To(Equal(metav1.Condition{}))

		By("upgrading one whose owner names the image")
		b.settleChange(ctx, stays, func(s *v1.MessageBrokerSpec) { s.Image = "broker:next" })
		Expect(imageOf(ctx, stays)).To(Equal("broker:next"))
		rolled(ctx, stays)
		b.settle(ctx, stays)
		b.settleChange(ctx, stays, func(s *v1.MessageBrokerSpec) { s.Image = "" })
		Expect(imageOf(ctx, stays)).To(Equal("broker:next"))
		Expect(note(stays, condition.UpgradeAvailable)).To(Equal(metav1.Condition{}))
	}, NodeTimeout(time.Minute))

	It("ends no upgrade while its cache has the previous StatefulSet", func(ctx SpecContext) {
		b := newBench(api)
		o, _ := b.serving(ctx)
		b.Client = staleCache(reread(ctx, &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: o.Namespace, Name: o.Name}}))
		b.Image = "broker:next"
		change(ctx, o, func(s *v1.MessageBrokerSpec) { s.Upgrades = v1.UpgradesAutomatic })
		Expect(imageOf(ctx, b.settle(ctx, o))).To(Equal("broker:next"))
		Expect(o.Status.Image).To(Equal("broker:test"))
		Expect(note(o, condition.UpgradeAvailable)).To(because(metav1.ConditionTrue, condition.Upgrading))
		Expect(readiness(o)).To(because(metav1.ConditionFalse, condition.Pending))
	}, NodeTimeout(time.Minute))

	It("holds none to an image that has never worked", func(ctx SpecContext) {
		b := newBench(api)
		fresh, o := newBroker(ctx, newNamespace(ctx), nil), newBroker(ctx, newNamespace(ctx), nil)
		b.settle(ctx, fresh)
		b.settle(ctx, o)
		b.pods.start(ctx, o)
		b.settle(ctx, o)

		b = newBenchOn(api, b.pods)
		b.Image = "broker:next"
		b.settle(ctx, fresh)
		Expect(imageOf(ctx, fresh)).To(Equal("broker:next"), "the operator was installed with a wrong one")
		b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) { s.Image = "broker:typo" })
		Expect(imageOf(ctx, o)).To(Equal("broker:typo"))
		b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) { s.Image = "" })
		Expect(imageOf(ctx, o)).To(Equal("broker:test"), "as before the change")
		b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) { s.Image = "broker:other" })
		rolled(ctx, o)
		b.settle(ctx, o)
		b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) { s.Image = "" })
		Expect(imageOf(ctx, o)).To(Equal("broker:other"), "an older version might not read its data")
		Expect(note(o, condition.UpgradeAvailable)).To(because(metav1.ConditionTrue, condition.OwnerDecides))
	}, NodeTimeout(time.Minute))

	It("restarts none whose StatefulSet is made anew for a larger volume, or deleted", Label("long"), func(ctx SpecContext) {
		storageClass(ctx, "grows", true)
		b := newBench(api)
		o := b.settleNew(ctx, nil)
		b.pods.start(ctx, o)
		claim := bind(ctx, o, "grows")
		b.settle(ctx, o)
		set := &appsv1.StatefulSet{}
		Expect(api.Get(ctx, client.ObjectKeyFromObject(o), set)).To(Succeed())
		set.Spec.Template.Annotations["kubectl.kubernetes.io/restartedAt"] = "2026-01-02T03:04:05Z"
		Expect(api.Update(ctx, set)).To(Succeed())
		ready(ctx, set)
		before := template(ctx, o)

		b = newBenchOn(api, b.pods)
		b.Image = "broker:next"
		b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) {
			s.InheritedMetadata = &v1.InheritedMetadata{Labels: map[string]string{"team": "plant"}}
		})
		Expect(template(ctx, o)).To(Equal(before))
		b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) { s.Storage.Size = apiresource.MustParse("20Gi") })
		orphaned(ctx, o)
		failing := newBenchOn(interceptor.NewClient(api, interceptor.Funcs{
			Apply: func(ctx context.Context, c client.WithWatch, a runtime.ApplyConfiguration, options ...client.ApplyOption) error {
				if slices.Contains(options, client.ApplyOption(client.FieldOwner("turnstone-operator-others"))) {
					return apierrors.NewConflict(schema.GroupResource{Resource: "statefulsets"}, o.Name, nil)
				}
				return c.Apply(ctx, a, options...)
			},
		}), b.pods)
		failing.Image = "broker:next"
		_, err := failing.reconcile(ctx, o)
		Expect(apierrors.IsConflict(err)).To(BeTrue(), "%v", err)
		Expect(template(ctx, o)).To(Equal(before), "the StatefulSet was made before that")
		b = newBenchOn(api, b.pods)
		b.Image = "broker:next"
		b.settle(ctx, o)
		Expect(template(ctx, o)).To(Equal(before))
		Expect(template(ctx, b.settle(ctx, o))).To(Equal(before), "the new StatefulSet has not counted its pod yet")
		rolled(ctx, o)
		b.settle(ctx, o)
		Expect(template(ctx, o)).To(Equal(before), "nothing is taken away later")
		Expect(reread(ctx, claim).Annotations).NotTo(HaveKey("messaging.turnstone.dev/pods"))

		By("keeping the image also of one that has no pod")
		Expect(api.Delete(ctx, firstPod(o), client.GracePeriodSeconds(0))).To(Succeed())
		b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) { s.Replicas = new(int32(0)) })
		Expect(api.Get(ctx, client.ObjectKeyFromObject(o), set)).To(Succeed())
		Expect(api.Delete(ctx, set)).To(Succeed())
		b.settle(ctx, o)
		Expect(imageOf(ctx, o)).To(Equal("broker:test"))
		Expect(o.Status.Image).To(Equal("broker:test"))
		Expect(note(o, condition.UpgradeAvailable)).To(because(metav1.ConditionTrue, condition.OwnerDecides))
	}, NodeTimeout(time.Minute))

	It("leaves the users of pods to OpenShift", func(ctx SpecContext) {
		b := newBench(api)
		b.OpenShift = true
		o := b.settleNew(ctx, nil)
		c := template(ctx, o).Spec.SecurityContext
		Expect(c.RunAsNonRoot).To(HaveValue(BeTrue()))
		Expect([]*int64{c.RunAsUser, c.RunAsGroup, c.FSGroup}).To(HaveEach(BeNil()))

		By("keeping the user of a broker that serves with a fixed one")
		b.OpenShift = false
		o, _ = b.serving(ctx)
		before := template(ctx, o)
		b.OpenShift = true
		Expect(template(ctx, b.settle(ctx, o))).To(Equal(before))
	}, NodeTimeout(time.Minute))

	It("keeps the image of a retained volume for the next broker of its name", func(ctx SpecContext) {
		b := newBench(api)
		o, _ := b.serving(ctx)
		Expect(api.Delete(ctx, o)).To(Succeed())
		Expect(api.Delete(ctx, &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: o.Namespace, Name: o.Name}})).To(Succeed())
		b.Image = "broker:older"
		Expect(imageOf(ctx, b.settle(ctx, newBroker(ctx, o.Namespace, nil)))).To(Equal("broker:test"))
	}, NodeTimeout(time.Minute))

	It("gives no broker a key with which its image would not start", func(ctx SpecContext) {
		b := newBench(api)
		o, _ := b.serving(ctx)
		b.pods.set(o, brokerWithout(ctx, o, "auth.defaultPasswords"))
		b = newBenchOn(api, b.pods)
		file := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: o.Namespace, Name: o.Name}}
		change(ctx, o, func(s *v1.MessageBrokerSpec) {
			s.Configuration = &v1.Configuration{DefaultPasswords: "always"}
		})
		Expect(readiness(b.settle(ctx, o))).To(because(metav1.ConditionFalse, condition.InvalidConfiguration))
		Expect(readiness(o).Message).To(HavePrefix("image broker:test does not support the configuration keys auth.defaultPasswords: upgrade"))
		Expect(reread(ctx, file).Data).NotTo(ContainElement(ContainSubstring("defaultPasswords")))

		change(ctx, o, func(s *v1.MessageBrokerSpec) { s.Image = "broker:next" })
		Expect(imageOf(ctx, b.settle(ctx, o))).To(Equal("broker:next"))
		Expect(reread(ctx, file).Data).To(ContainElement(ContainSubstring("defaultPasswords")))
	}, NodeTimeout(time.Minute))
})
