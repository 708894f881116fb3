package topology_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"sync/atomic"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/internal/testkit/certs"
	"github.com/turnstone-mq/turnstone/internal/testkit/closedport"
)

// connection makes a connection Secret for the broker in another namespace.
func (b *broker) connection(ctx context.Context, namespace, name string) *corev1.Secret {
	GinkgoHelper()
	s := &corev1.Secret{ObjectMeta: in(namespace, name), StringData: map[string]string{
		"url": b.url(), "username": "admin", "password": "secret", "ca.crt": string(certs.PEM(b.authority)),
	}}
	Expect(api.Create(ctx, s)).To(Succeed())
	return s
}

var _ = Describe("A broker that a Secret names", func() {
	It("has the resources that the objects declare", func(ctx SpecContext) {
		b := newBroker(ctx)
		startOperator(nil)
		namespace := newNamespace(ctx, "guest")
		s := b.connection(ctx, namespace, "there")
		objects := samples(namespace)
		for _, o := range objects {
			retarget(o, v1.BrokerReference{ConnectionSecret: &v1.LocalReference{Name: "there"}})
		}
		createAndExpect(ctx, condition.Synced, objects...)
		Expect(b.objects(object.KindBinding)).To(HaveLen(1))
		secret := &corev1.Secret{}
		Expect(api.Get(ctx, client.ObjectKey{Namespace: namespace, Name: "app-user-credentials"}, secret)).To(Succeed())
		Expect(string(secret.Data["host"])).To(Equal("127.0.0.1"))

		// The Secret goes before the object that needs it, which is deleted all the same.
		Expect(api.Delete(ctx, s)).To(Succeed())
		expectReason(ctx, condition.SecretNotFound, objects...)
		removeAndExpectGone(ctx, objects...)
		Expect(b.objects(object.KindVirtualHost)).To(ConsistOf("/"))
	})

	It("has Users whose edited binding gets the password of passwordSecretRef back", func(ctx SpecContext) {
		b := newBroker(ctx)
		first := startOperator(nil)
		namespace := newNamespace(ctx, "guest")
		b.connection(ctx, namespace, "there")
		given := &corev1.Secret{ObjectMeta: in(namespace, "given"), StringData: map[string]string{"password": "chosen"}}
		given.Labels = map[string]string{"messaging.turnstone.dev/shared": "true"}
		Expect(api.Create(ctx, given)).To(Succeed())
		u := &v1.User{ObjectMeta: in(namespace, "app"), Spec: v1.UserSpec{
			BrokerRef:         v1.BrokerReference{ConnectionSecret: &v1.LocalReference{Name: "there"}},
			PasswordSecretRef: &v1.PasswordReference{Name: "given", Key: "password"},
		}}
		createAndExpect(ctx, condition.Synced, u)
		first.stop() // a reconcile under way would still know the password
		binding := &corev1.Secret{ObjectMeta: in(namespace, "app-user-credentials")}
		change(ctx, binding, func(s *corev1.Secret) { s.Data["password"] = []byte("edited") })
		startOperator(nil)
		Eventually(passwordOf(ctx, u), waitTimeout).Should(Equal("chosen"))
	})

	It("is not reached by a Secret that is wrong, and the condition says why", func(ctx SpecContext) {
		b := newBroker(ctx)
		startOperator(nil)
		namespace := newNamespace(ctx, "guest")
		s := b.connection(ctx, namespace, "there")
		q := &v1.Queue{ObjectMeta: in(namespace, "q"), Spec: v1.QueueSpec{BrokerRef: v1.BrokerReference{ConnectionSecret: &v1.LocalReference{Name: "there"}}}}
		createAndExpect(ctx, condition.Synced, q)
		good := s.DeepCopy().Data
		if good == nil {
			Expect(api.Get(ctx, client.ObjectKeyFromObject(s), s)).To(Succeed())
			good = s.DeepCopy().Data
		}
		for _, c := range []struct{ key, value, reason, text string }{
			{"url", "", condition.InvalidConnection, "key url is missing or empty: write https://HOST:PORT"},
			{"url", "amqp://host/private", condition.InvalidConnection, "key url is invalid: write https://HOST:PORT"},
			{"url", "https://a:b@host:1", condition.InvalidConnection, "a user goes into the keys username and password"},
			{"password", "", condition.InvalidConnection, "one of them is missing or empty"},
			{"token", "t", condition.InvalidConnection, "must have exactly one of"},
			{"ca.crt", "x", condition.InvalidConnection, "key ca.crt holds no certificate in PEM"},
			{"tls.crt", "x", condition.InvalidConnection, "must have exactly one of"},
			{"password", "wrong", condition.CredentialsRejected, "does not answer"},
			{"url", "https://" + closedport.Address(), condition.BrokerUnavailable, `the broker of connection Secret "there" does not answer`},
		} {
			change(ctx, s, func(s *corev1.Secret) {
				s.Data = map[string][]byte{}
				for k, v := range good {
					s.Data[k] = v
				}
				if s.Data[c.key] = []byte(c.value); c.value == "" {
					delete(s.Data, c.key)
				}
			})
			Eventually(func() string { return reason2(ctx, q) }, waitTimeout).Should(And(HavePrefix(c.reason+" "), ContainSubstring(c.text)), "%s %s", c.key, c.value)
			Expect(sentence(ctx, q)).NotTo(ContainSubstring("private"), "the condition quotes the Secret")
		}
		change(ctx, s, func(s *corev1.Secret) { s.Data = good })
		expectReason(ctx, condition.Synced, q)
	})

	It("that speaks another protocol is not quoted", func(ctx SpecContext) {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
				fmt.Fprint(conn, "SSH-2.0-internal\r\n")
				conn.Close() //nolint:errcheck // the response is complete
			}
		}))
		DeferCleanup(server.Close)
		namespace := newNamespace(ctx, "guest")
		Expect(api.Create(ctx, &corev1.Secret{ObjectMeta: in(namespace, "there"), StringData: map[string]string{"url": server.URL, "token": "t"}})).To(Succeed())
		startOperator(nil)
		q := &v1.Queue{ObjectMeta: in(namespace, "q"), Spec: v1.QueueSpec{BrokerRef: v1.BrokerReference{ConnectionSecret: &v1.LocalReference{Name: "there"}}}}
		createAndExpect(ctx, condition.BrokerUnavailable, q)
		Expect(sentence(ctx, q)).To(HaveSuffix("does not answer: this is not a Turnstone admin API, or a proxy is in front of it"))
	})

	It("that answers 500 is asked seldom, and is one reason", Label("long"), func(ctx SpecContext) {
		var calls atomic.Int64
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			calls.Add(1)
			http.Error(w, `{"error":"an answer that is nobody's business"}`, http.StatusInternalServerError)
		}))
		DeferCleanup(server.Close)
		namespace := newNamespace(ctx, "guest")
		s := &corev1.Secret{ObjectMeta: in(namespace, "there"), StringData: map[string]string{"url": server.URL, "token": "t"}}
		Expect(api.Create(ctx, s)).To(Succeed())
		startOperator(nil)
		var objects []v1.Topology
		for i := range 20 {
			objects = append(objects, &v1.Queue{ObjectMeta: in(namespace, fmt.Sprintf("q%d", i)), Spec: v1.QueueSpec{BrokerRef: v1.BrokerReference{ConnectionSecret: &v1.LocalReference{Name: "there"}}}})
		}
		createAndExpect(ctx, condition.BrokerUnavailable, objects...)
		Expect(sentence(ctx, objects[0])).To(Equal(`the broker of connection Secret "there" does not answer: HTTP 500: this is not a Turnstone admin API, or a proxy is in front of it`))
		before, start := calls.Load(), time.Now()
		Consistently(func() float64 {
			return float64(calls.Load()-before) - time.Since(start).Seconds()
		}, "5s").Should(BeNumerically("<=", 1), "calls beyond one a second")
	})
})

var _ = Describe("Secrets of users", func() {
	It("lead the operator to allowed networks only, and leave their namespace only when their owner says so", func(ctx SpecContext) {
		b := newBroker(ctx)
		guest := newNamespace(ctx, "guest")
		b.connection(ctx, guest, "there")
		there := v1.BrokerReference{ConnectionSecret: &v1.LocalReference{Name: "there"}}
		q := &v1.Queue{ObjectMeta: in(guest, "q"), Spec: v1.QueueSpec{BrokerRef: there}}
		elsewhere := serving{networks: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}}.start()
		createAndExpect(ctx, condition.BrokerUnavailable, q)
		Expect(sentence(ctx, q)).To(ContainSubstring("this operator may not connect there"))
		Expect(b.called("")).To(BeZero())
		elsewhere.stop()

		startOperator(nil)
		expectReason(ctx, condition.Synced, q)
		secret := &corev1.Secret{ObjectMeta: in(guest, "database"), StringData: map[string]string{"token": "t0p"}}
		Expect(api.Create(ctx, secret)).To(Succeed())
		u := &v1.User{ObjectMeta: in(guest, "spy"), Spec: v1.UserSpec{BrokerRef: there, PasswordSecretRef: &v1.PasswordReference{Name: "database", Key: "token"}}}
		createAndExpect(ctx, condition.SecretNotShared, u)
		Expect(b.objects(object.KindUser)).To(ConsistOf("admin"))
		change(ctx, secret, func(s *corev1.Secret) { s.Labels = map[string]string{"messaging.turnstone.dev/shared": "true"} })
		expectReason(ctx, condition.Synced, u)
		change(ctx, secret, func(s *corev1.Secret) { s.Labels, s.Data["token"] = nil, []byte("other") })
		Eventually(passwordOf(ctx, u), waitTimeout).Should(Equal("other"))
		expectReason(ctx, condition.Synced, u)

		By("knowing a Secret that was sent before by its name and key")
		Expect(api.Delete(ctx, secret)).To(Succeed())
		secret = &corev1.Secret{ObjectMeta: in(guest, "database"), StringData: map[string]string{"token": "anew", "root": "r00t"}}
		Expect(api.Create(ctx, secret)).To(Succeed())
		Eventually(passwordOf(ctx, u), waitTimeout).Should(Equal("anew"))
		made := &v1.User{ObjectMeta: in(guest, "made"), Spec: v1.UserSpec{BrokerRef: there}}
		createAndExpect(ctx, condition.Synced, made)
		for _, o := range []*v1.User{u, made} {
			was := passwordOf(ctx, o)()
			change(ctx, o, func(o *v1.User) {
				o.Spec.PasswordSecretRef = &v1.PasswordReference{Name: "database", Key: "root"}
			})
			expectReason(ctx, condition.SecretNotShared, o)
			Expect(passwordOf(ctx, o)()).To(Equal(was))
		}
		change(ctx, u, func(o *v1.User) { o.Spec.PasswordSecretRef.Key = "token" })
		expectReason(ctx, condition.Synced, u)
	})

	// No garbage collector runs here, so the binding of a deleted User remains.
	It("do not follow a User that is created again for another broker", func(ctx SpecContext) {
		b, other := newBroker(ctx), newBroker(ctx)
		other.connection(ctx, b.namespace, "there")
		there := v1.BrokerReference{ConnectionSecret: &v1.LocalReference{Name: "there"}}
		Expect(api.Create(ctx, &corev1.Secret{ObjectMeta: in(b.namespace, "database"), StringData: map[string]string{"token": "t0p"}})).To(Succeed())
		given := &v1.PasswordReference{Name: "database", Key: "token"}
		startOperator(nil)
		var u *v1.User
		recreate := func(reason string, spec v1.UserSpec) {
			GinkgoHelper()
			if u != nil {
				removeAndExpectGone(ctx, u)
			}
			u = &v1.User{ObjectMeta: in(b.namespace, "app"), Spec: spec}
			create(ctx, u)
			expectReason(ctx, reason, u)
		}
		recreate(condition.Synced, v1.UserSpec{BrokerRef: toBroker, PasswordSecretRef: given})
		recreate(condition.Synced, v1.UserSpec{BrokerRef: toBroker})
		Expect(passwordOf(ctx, u)()).To(Equal("t0p"), "clients of the same broker keep their password")
		recreate(condition.Synced, v1.UserSpec{BrokerRef: toBroker, PasswordSecretRef: given})

		recreate(condition.SecretNotShared, v1.UserSpec{BrokerRef: there, PasswordSecretRef: given})
		Expect(other.objects(object.KindUser)).To(ConsistOf("admin"))
		recreate(condition.Synced, v1.UserSpec{BrokerRef: there})
		Eventually(passwordOf(ctx, u), waitTimeout).ShouldNot(BeElementOf("t0p", ""))
	})
})

// passwordOf reads the password in the binding of a User.
func passwordOf(ctx context.Context, u *v1.User) func() string {
	return func() string {
		s := &corev1.Secret{}
		if api.Get(ctx, client.ObjectKey{Namespace: u.Namespace, Name: u.Name + "-user-credentials"}, s) != nil {
			return ""
		}
		return string(s.Data["password"])
	}
}

// reason2 is reason and message of the Ready condition.
func reason2(ctx context.Context, o v1.Topology) string {
	GinkgoHelper()
	var r string
	Eventually(func(g Gomega) { r = reason(ctx, o)(g) }, waitTimeout).Should(Succeed())
	return r + " " + sentence(ctx, o)
}

// retarget lets an object live in another broker.
func retarget(o v1.Topology, ref v1.BrokerReference) {
	switch o := o.(type) {
	case *v1.VirtualHost:
		o.Spec.BrokerRef = ref
	case *v1.User:
		o.Spec.BrokerRef = ref
	case *v1.Permission:
		o.Spec.BrokerRef = ref
	case *v1.TopicPolicy:
		o.Spec.BrokerRef = ref
	case *v1.Policy:
		o.Spec.BrokerRef = ref
	case *v1.OperatorPolicy:
		o.Spec.BrokerRef = ref
	case *v1.Exchange:
		o.Spec.BrokerRef = ref
	case *v1.Queue:
		o.Spec.BrokerRef = ref
	case *v1.Binding:
		o.Spec.BrokerRef = ref
	}
}
