package operator_test

import (
	"bytes"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/certificate"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
	"github.com/turnstone-mq/turnstone/internal/testkit/certs"
)

var _ = Describe("The authority of a MessageBroker", func() {
	It("is rotated with an overlap, by an operator that restarts before every step", Label("long"), func(ctx SpecContext) {
		b := newBench(api)
		o := b.settleNew(ctx, func(s *v1.MessageBrokerSpec) { s.Standalone = new(false) })
		p := b.pods.start(ctx, o)
		// The clock of the operator stays behind the real time, by which certificates are verified.
		now := time.Now().Add(-5 * time.Hour)
		after := func(d time.Duration) metav1.Condition {
			GinkgoHelper()
			now = now.Add(d)
			b = newBenchOn(api, b.pods)
			b.now = now
			return note(b.settle(ctx, b.settle(ctx, o)), condition.AuthorityRotated)
		}
		b.settle(ctx, o)
		old, pods := resource.Pair(secretOf(ctx, o, "broker-ca")), template(ctx, o)
		expect := func(authorities int, signedByOld bool) {
			GinkgoHelper()
			for _, name := range []string{"broker-ca", "broker-tls", "broker-peers", "broker-default-user"} {
				Expect(bytes.Count(secretOf(ctx, o, name).Data[resource.KeyCA], []byte("BEGIN"))).To(Equal(authorities), name)
			}
			for _, name := range []string{"broker-tls", "broker-peers"} {
				Expect(resource.Pair(secretOf(ctx, o, name)).IssuedBy(old)).To(Equal(signedByOld), name)
			}
			Expect(readiness(o)).To(because(metav1.ConditionTrue, condition.Available))
			Expect(template(ctx, o)).To(Equal(pods))
		}

		change(ctx, o, func(s *v1.MessageBrokerSpec) {
			s.TLS = &v1.TLS{Authority: &v1.Authority{Revision: 1}}
		})
		Expect(after(0)).To(because(metav1.ConditionUnknown, condition.TrustingNew))
		Expect(after(59 * time.Minute)).To(because(metav1.ConditionUnknown, condition.TrustingNew))
		expect(2, true)
		Expect(after(2 * time.Minute)).To(because(metav1.ConditionUnknown, condition.RetiringOld))
		expect(2, false) // the pod still shows the old certificate
		p.sync(ctx, o)
		Eventually(func() string { return serial(b.pods.url(o)[len("https://"):]) }).Should(Equal(o.Status.CertificateSerial))
		Expect(after(61 * time.Minute)).To(because(metav1.ConditionTrue, condition.Rotated))
		expect(1, false)
		Expect(secretOf(ctx, o, "broker-tls").Data).NotTo(HaveKey(resource.KeyFormer), "the operator trusts no certificate of the old authority")
	}, NodeTimeout(time.Minute))

	It("keeps the overlap of a rotation whose request is reverted", func(ctx SpecContext) {
		b := newBench(api)
		o := b.settle(ctx, newBroker(ctx, newNamespace(ctx), nil))
		change(ctx, o, func(s *v1.MessageBrokerSpec) {
			s.TLS = &v1.TLS{Authority: &v1.Authority{Revision: 2, Overlap: "30d"}}
		})
		promised := note(b.settle(ctx, b.settle(ctx, o)), condition.AuthorityRotated).Message
		Expect(promised).To(ContainSubstring("begins to sign at "))
		change(ctx, o, func(s *v1.MessageBrokerSpec) { s.TLS = nil })
		Expect(note(b.settle(ctx, o), condition.AuthorityRotated).Message).To(And(HavePrefix(promised), ContainSubstring("a revision above 2")))
	}, NodeTimeout(time.Minute))

	It("does not sign while the broker is not ready", func(ctx SpecContext) {
		b := newBench(api)
		o := b.settle(ctx, newBroker(ctx, newNamespace(ctx), func(s *v1.MessageBrokerSpec) {
			s.TLS = &v1.TLS{Authority: &v1.Authority{Revision: 3}}
		}))
		Expect(note(o, condition.AuthorityRotated)).To(because(metav1.ConditionTrue, condition.Rotated), "a new broker has a new authority")
		change(ctx, o, func(s *v1.MessageBrokerSpec) { s.TLS.Authority.Revision++ })
		for range 4 {
			b.now = b.now.Add(2 * time.Hour)
			Expect(note(b.settle(ctx, o), condition.AuthorityRotated)).To(because(metav1.ConditionUnknown, condition.TrustingNew))
		}
	}, NodeTimeout(time.Minute))
})

var _ = Describe("The Secrets that the spec of a MessageBroker names", func() {
	It("give it an authority, and rotate to another", func(ctx SpecContext) {
		b := newBench(api)
		o, _ := b.serving(ctx)
		change(ctx, o, func(s *v1.MessageBrokerSpec) {
			s.TLS = &v1.TLS{Authority: &v1.Authority{SecretRef: &v1.LocalReference{Name: "git"}}}
		})
		Expect(note(b.settle(ctx, o), condition.CredentialsReady)).To(because(metav1.ConditionFalse, condition.SecretNotFound))
		Expect(readiness(o)).To(because(metav1.ConditionTrue, condition.Available))
		write(ctx, o.Namespace, "git", secretOf(ctx, o, "broker-tls").Data)
		Expect(note(b.settle(ctx, o), condition.CredentialsReady).Message).To(ContainSubstring("is no authority"))
		write(ctx, o.Namespace, "git", secretOf(ctx, o, "broker-ca").Data)
		Expect(note(b.settle(ctx, o), condition.CredentialsReady)).To(BeZero())
		Expect(note(o, condition.AuthorityRotated)).To(BeZero(), "it is the present authority")

		next := authorityWithRSA()
		write(ctx, o.Namespace, "git", map[string][]byte{corev1.TLSCertKey: next.Certificate, corev1.TLSPrivateKeyKey: next.Key})
		Expect(note(b.settle(ctx, b.settle(ctx, o)), condition.AuthorityRotated)).To(because(metav1.ConditionUnknown, condition.TrustingNew))
		Expect(secretOf(ctx, o, "broker-default-user").Data[resource.KeyCA]).To(ContainSubstring(string(next.Certificate)))
		Expect(resource.Pair(secretOf(ctx, o, "broker-tls")).IssuedBy(next)).To(BeFalse())
		b.now = b.now.Add(61 * time.Minute)
		Expect(note(b.settle(ctx, o), condition.AuthorityRotated)).To(because(metav1.ConditionUnknown, condition.RetiringOld))
		Expect(resource.Pair(secretOf(ctx, o, "broker-tls")).IssuedBy(next)).To(BeTrue())
	}, NodeTimeout(time.Minute))

	It("give it an encryption key, which stays", func(ctx SpecContext) {
		b := newBench(api)
		o := b.settle(ctx, newBroker(ctx, newNamespace(ctx), func(s *v1.MessageBrokerSpec) {
			s.Credentials = &v1.Credentials{EncryptionKey: &v1.SecretKeyReference{Name: "git", Key: "key"}}
		}))
		Expect(readiness(o)).To(because(metav1.ConditionFalse, condition.SecretNotFound))
		write(ctx, o.Namespace, "git", map[string][]byte{"key": []byte("short")})
		Expect(readiness(b.settle(ctx, o))).To(because(metav1.ConditionFalse, condition.SecretUnusable))
		key := bytes.Repeat([]byte("k"), 32)
		write(ctx, o.Namespace, "git", map[string][]byte{"key": key})
		b.pods.start(ctx, b.settle(ctx, o))
		Expect(readiness(b.settle(ctx, o))).To(because(metav1.ConditionTrue, condition.Available))
		write(ctx, o.Namespace, "git", map[string][]byte{"key": bytes.ToUpper(key)})
		Expect(readiness(b.settle(ctx, o))).To(because(metav1.ConditionFalse, condition.SecretUnusable))
		Expect(secretOf(ctx, o, "broker-encryption").Data).To(HaveKeyWithValue(resource.KeyEncryption, key))
	}, NodeTimeout(time.Minute))
})

// authorityWithRSA returns an authority in the form that cert-manager makes by default.
func authorityWithRSA() certificate.Pair {
	GinkgoHelper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	Expect(err).NotTo(HaveOccurred())
	own := certs.IssueForKey(nil, &x509.Certificate{Subject: pkix.Name{CommonName: "git"}, IsCA: true, BasicConstraintsValid: true}, key)
	return certificate.Pair{
		Certificate: certs.PEM(own),
		Key:         pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}),
	}
}
