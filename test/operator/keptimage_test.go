package operator_test

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	adminapi "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// actAsOlder replaces the admin API of a broker by that of an image without STOMP, and gives the operator a newer image. The API answers
// with 503 while the result is set.
func (b *bench) actAsOlder(ctx context.Context, o *v1.MessageBroker) (isDown *atomic.Bool) {
	GinkgoHelper()
	isDown = &atomic.Bool{}
	shown := secretOf(ctx, o, "broker-tls").Data
	pair, err := tls.X509KeyPair(shown[corev1.TLSCertKey], shown[corev1.TLSPrivateKeyKey])
	Expect(err).NotTo(HaveOccurred())
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var file adminapi.ConfigFile
		var answer any = adminapi.ConfigState{}
		switch {
		case isDown.Load():
			w.WriteHeader(http.StatusServiceUnavailable)
		case r.Method != http.MethodPut:
		case json.NewDecoder(r.Body).Decode(&file) == nil && strings.Contains(file.Text, "stomp://"):
			w.WriteHeader(http.StatusBadRequest)
			answer = adminapi.Error{Message: "text: listeners: scheme must be one of mqtt, amqp"}
		default:
			w.WriteHeader(http.StatusConflict)
		}
		json.NewEncoder(w).Encode(answer) //nolint:errcheck // the client reports it
	}))
	server.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	server.StartTLS()
	DeferCleanup(server.Close)
	b.Image = "broker:next"
	b.pods.set(o, server.Listener.Addr().String())
	b.Connections.Drop(client.ObjectKeyFromObject(o))
	return isDown
}

var _ = Describe("A broker that keeps its image", func() {
	It("checks the values of a configuration before its pod ends", func(ctx SpecContext) {
		b := newBench(api)
		o, _ := b.serving(ctx)
		isDown := b.actAsOlder(ctx, o)
		isDown.Store(true)
		change(ctx, o, func(s *v1.MessageBrokerSpec) { s.STOMP = &v1.STOMP{} })
		Expect(b.restarts(ctx, o)).To(BeFalse())
		Expect(readiness(o).Message).To(HavePrefix("the changed configuration waits until the running broker has checked it"))
		isDown.Store(false)
		Expect(b.restarts(ctx, o)).To(BeFalse())
		Expect(readiness(o)).To(because(metav1.ConditionFalse, condition.InvalidConfiguration))
		Expect(readiness(o).Message).To(HavePrefix("image broker:test refuses the configuration (listeners: scheme must be one of"))
		change(ctx, o, func(s *v1.MessageBrokerSpec) { s.Image = b.Image })
		Expect(b.restarts(ctx, o)).To(BeTrue())
	}, NodeTimeout(time.Minute))

	It("restarts for a configuration that it accepts", func(ctx SpecContext) {
		b := newBench(api)
		o, _ := b.serving(ctx)
		b.Image = "broker:next"
		change(ctx, o, func(s *v1.MessageBrokerSpec) {
			s.STOMP = &v1.STOMP{}
			s.Restore = &v1.Restore{Policy: v1.RestoreIfAvailable, S3: store}
		})
		Expect(b.restarts(ctx, o)).To(BeTrue())
	}, NodeTimeout(time.Minute))

	It("gets no restore with flags that it lacks", func(ctx SpecContext) {
		b := newBench(api)
		o, _ := b.serving(ctx)
		b.actAsOlder(ctx, o)
		change(ctx, o, func(s *v1.MessageBrokerSpec) { s.Restore = &v1.Restore{Policy: v1.RestoreIfAvailable, S3: store} })
		Expect(b.restarts(ctx, o)).To(BeFalse())
		Expect(readiness(o).Message).To(HavePrefix("image broker:test cannot skip a restore"))
	}, NodeTimeout(time.Minute))

	It("keeps the pod of a copy that an earlier operator has restored", func(ctx SpecContext) {
		b := newBench(api)
		namespace := newNamespace(ctx)
		write(ctx, namespace, "store", storeKeys)
		o := b.settle(ctx, newBroker(ctx, namespace, func(s *v1.MessageBrokerSpec) {
			s.Restore = &v1.Restore{S3: store, Links: v1.LinksRunning} // which has the template of that operator
			s.Restore.S3.Prefix = "production/orders"
		}))
		bind(ctx, o, "any")
		b.pods.start(ctx, o)
		before := template(ctx, b.settle(ctx, o))
		Expect(resource.HasRestoreOwner(&before.Spec)).To(BeFalse())
		change(ctx, o, func(s *v1.MessageBrokerSpec) { s.Restore.Links = "" })
		Expect(template(ctx, b.settle(ctx, o))).To(Equal(before))
	}, NodeTimeout(time.Minute))

	It("keeps the restore of an earlier operator while it has no data", func(ctx SpecContext) {
		for _, isEphemeral := range []bool{false, true} {
			b := newBench(api)
			namespace := newNamespace(ctx)
			write(ctx, namespace, "store", storeKeys)
			o := b.settle(ctx, newBroker(ctx, namespace, func(s *v1.MessageBrokerSpec) {
				s.Image, s.Storage.Ephemeral = "broker:old", isEphemeral
				s.Restore = &v1.Restore{S3: store, Links: v1.LinksRunning} // which has the template of that operator
				s.Restore.S3.Prefix = "production/orders"
			}))
			before := template(ctx, o)
			change(ctx, o, func(s *v1.MessageBrokerSpec) { s.Restore.Links = "" })
			Expect(template(ctx, b.settle(ctx, o))).To(Equal(before))
			change(ctx, o, func(s *v1.MessageBrokerSpec) { s.Image = b.Image })
			Expect(resource.HasRestoreOwner(new(template(ctx, b.settle(ctx, o)).Spec))).To(BeTrue())
		}
	}, NodeTimeout(time.Minute))

	DescribeTable("gets a restore during hibernation only if it has shown the ability", func(ctx SpecContext, hasShown bool) {
		b := newBench(api)
		o, _ := b.serving(ctx)
		change(ctx, o, func(s *v1.MessageBrokerSpec) { s.Replicas = new(int32(0)) })
		ended(ctx, setOf(ctx, b.settle(ctx, o)))
		b.settle(ctx, o)
		b.Image = "broker:next"
		if !hasShown {
			claim := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: o.Namespace, Name: "data-broker-0"}}
			for _, record := range []client.Object{claim, setOf(ctx, o)} {
				Expect(api.Patch(ctx, record, merge(`{"metadata": {"annotations": {"messaging.turnstone.dev/capable-image": null}}}`))).To(Succeed())
			}
		}
		change(ctx, o, func(s *v1.MessageBrokerSpec) { s.Restore = &v1.Restore{S3: store} })
		Expect(resource.HasRestorePolicies(new(template(ctx, b.settle(ctx, o)).Spec))).To(Equal(hasShown))
		Expect(readiness(o).Reason == condition.InvalidConfiguration).To(Equal(!hasShown))
	}, Entry("a newer image", true, NodeTimeout(time.Minute)), Entry("an older image", false, NodeTimeout(time.Minute)))

	It("does not restart for an encryption key that its pods no longer mount", func(ctx SpecContext) {
		b := newBench(api)
		o, _ := b.serving(ctx)
		before := template(ctx, o)
		Expect(api.Create(ctx, resource.Encryption(o, []byte("of a former spec.serviceBus")))).To(Succeed())
		Expect(template(ctx, b.settle(ctx, o))).To(Equal(before))
	}, NodeTimeout(time.Minute))

	It("has the last line of a failed start in its status", func(ctx SpecContext) {
		b := newBench(api)
		b.Logs = func(_ context.Context, _ types.NamespacedName, container string) (string, error) {
			return container + ": scheme must be one of mqtt", nil
		}
		o, _ := b.serving(ctx)
		crash(ctx, o)
		Expect(readiness(b.settle(ctx, o)).Message).NotTo(ContainSubstring("last line"))
		p := reread(ctx, firstPod(o))
		p.Status.ContainerStatuses[0].LastTerminationState.Terminated = &corev1.ContainerStateTerminated{ExitCode: 2}
		Expect(api.Status().Update(ctx, p)).To(Succeed())
		Expect(readiness(b.settle(ctx, o)).Message).To(HaveSuffix("its last line was: broker: scheme must be one of mqtt"))
	}, NodeTimeout(time.Minute))
})
