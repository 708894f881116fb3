package operator_test

import (
	"context"
	"net/http"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	adminapi "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/broker"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// brokerSecrets are the Secrets that the operator makes for a broker.
var brokerSecrets = []string{"broker-ca", "broker-tls", "broker-admin", "broker-default-user"}

func secretOf(ctx context.Context, o *v1.MessageBroker, name string) *corev1.Secret {
	GinkgoHelper()
	s := &corev1.Secret{}
	s.Namespace, s.Name = o.Namespace, name
	return reread(ctx, s)
}

// owners are how many owners each Secret of a broker has.
func owners(ctx context.Context, o *v1.MessageBroker) (n []int) {
	GinkgoHelper()
	for _, name := range brokerSecrets {
		n = append(n, len(secretOf(ctx, o, name).OwnerReferences))
	}
	return n
}

// changeUser creates, adopts or deletes a user through the admin API; an empty password deletes it.
func (b *bench) changeUser(ctx context.Context, o *v1.MessageBroker, owner, name, password string) {
	GinkgoHelper()
	admin, err := b.Connections.To(ctx, o)
	Expect(err).NotTo(HaveOccurred())
	u, err := object.New(object.KindUser, "", name, object.UserSpec{Password: password})
	Expect(err).NotTo(HaveOccurred())
	c := object.Change{Object: u, Adopt: object.AdoptUnowned}
	if password == "" {
		c = object.Change{Object: object.Object{Key: u.Key}, Delete: object.DeleteAlways}
	}
	response, err := admin.Apply(ctx, adminapi.ApplyRequest{Owner: owner, Changes: []object.Change{c}})
	Expect(err).NotTo(HaveOccurred())
	Expect(response.Results).To(HaveExactElements(HaveField("Outcome", Not(BeElementOf(object.Refused, object.Conflict)))))
}

var _ = Describe("The Secrets of a MessageBroker", func() {
	It("go or stay with the volume as the policy says last, whether or not the operator has seen that", func(ctx SpecContext) {
		const deletes, retains = v1.DeletionDelete, v1.DeletionRetain
		b := newBench(api)
		for _, t := range []struct {
			policies []v1.DeletionPolicy // the operator sees all but the last one
			goes     int
		}{
			{[]v1.DeletionPolicy{deletes, deletes}, 1},
			{[]v1.DeletionPolicy{deletes, retains}, 0},
			{[]v1.DeletionPolicy{retains, deletes, retains, deletes}, 1},
			{[]v1.DeletionPolicy{retains, deletes, retains, retains}, 0},
		} {
			o := b.settleNew(ctx, func(s *v1.MessageBrokerSpec) { s.Storage.DeletionPolicy = t.policies[0] })
			claim := bind(ctx, o, "any")
			for i, p := range t.policies[1:] {
				change(ctx, o, func(s *v1.MessageBrokerSpec) { s.Storage.DeletionPolicy = p })
				if i < len(t.policies)-2 {
					b.settle(ctx, o)
				}
				Expect(owners(ctx, o)).To(Equal([]int{0, 0, 0, 0}), "a deletion in the foreground takes owned objects before the operator can look")
			}
			set := &appsv1.StatefulSet{}
			Expect(api.Get(ctx, client.ObjectKeyFromObject(o), set)).To(Succeed())
			Expect(set.Spec.PersistentVolumeClaimRetentionPolicy.WhenDeleted).To(Equal(appsv1.RetainPersistentVolumeClaimRetentionPolicyType))
			ready(ctx, set)
			Expect(api.Delete(ctx, o)).To(Succeed())
			_, err := b.reconcile(ctx, o)
			Expect(err).NotTo(HaveOccurred())
			Expect(apierrors.IsNotFound(api.Get(ctx, client.ObjectKeyFromObject(o), o))).To(BeTrue())
			Expect(owners(ctx, o)).To(Equal([]int{t.goes, t.goes, t.goes, t.goes}), "%v", t.policies)
			Expect(reread(ctx, claim).OwnerReferences).To(HaveLen(t.goes), "%v", t.policies)
		}
	}, NodeTimeout(time.Minute))

	It("take no objects of others with them that have their names", func(ctx SpecContext) {
		b, n := newBench(api), newNamespace(ctx)
		secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: n, Name: "broker-tls"}}
		claim := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: n, Name: "data-broker-0"}}
		o := newBroker(ctx, n, func(s *v1.MessageBrokerSpec) { s.Storage.DeletionPolicy = v1.DeletionDelete })
		claim.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
		claim.Spec.Resources.Requests = corev1.ResourceList{corev1.ResourceStorage: o.Spec.Storage.Size}
		Expect(api.Create(ctx, secret)).To(Succeed())
		Expect(api.Create(ctx, claim)).To(Succeed())
		Expect(readiness(b.settle(ctx, o))).To(because(metav1.ConditionFalse, condition.NameTaken))
		Expect(api.Delete(ctx, o)).To(Succeed())
		Expect(b.reconcile(ctx, o)).To(BeZero())
		Expect(reread(ctx, secret).OwnerReferences).To(BeEmpty())
		Expect(reread(ctx, claim).OwnerReferences).To(BeEmpty())
	}, NodeTimeout(time.Minute))

	It("leave the broker Ready when that for monitoring belongs to another application", func(ctx SpecContext) {
		b := newBench(api)
		o, _ := b.serving(ctx)
		write(ctx, o.Namespace, resource.MonitoringSecret(o.Name), nil)
		b.PodMonitors = &resource.PodMonitors{}
		Expect(readiness(b.settle(ctx, o))).To(because(metav1.ConditionTrue, condition.Available))
		Expect(note(o, condition.MetricsScraped)).To(because(metav1.ConditionFalse, condition.NameTaken))
	}, NodeTimeout(time.Minute))

	It("leave the password of a monitoring user that has another owner", func(ctx SpecContext) {
		b := newBench(api)
		o, p := b.serving(ctx)
		b.changeUser(ctx, o, "terraform", resource.MonitoringUser, "theirs")
		b.PodMonitors = &resource.PodMonitors{}
		Expect(readiness(b.settle(ctx, o))).To(because(metav1.ConditionTrue, condition.Available))
		Expect(note(o, condition.MetricsScraped)).To(because(metav1.ConditionFalse, condition.ResourceConflict))
		generated := secretOf(ctx, o, resource.MonitoringSecret(o.Name)).Data["password"]
		Expect(login(p.listen["mqtt"], "a", resource.MonitoringUser, string(generated))).To(Equal(wrongLogin))
	}, NodeTimeout(time.Minute))

	It("are reported while the default user is adopted or deleted, and are valid again when it is back", func(ctx SpecContext) {
		b := newBench(api)
		o, _ := b.serving(ctx)
		b.changeUser(ctx, o, "terraform", resource.DefaultUser, "theirs")
		Expect(note(b.settle(ctx, o), condition.BindingReady)).To(because(metav1.ConditionFalse, condition.ResourceConflict))
		b.changeUser(ctx, o, "terraform", resource.DefaultUser, "")
		Expect(note(b.settle(ctx, o), condition.BindingReady)).To(because(metav1.ConditionFalse, condition.Missing))
		b.changeUser(ctx, o, "*", resource.DefaultUser, "another")
		Expect(note(b.settle(ctx, o), condition.BindingReady)).To(BeZero())
		c, err := b.Connections.As(ctx, o, resource.DefaultUser, string(secretOf(ctx, o, "broker-default-user").Data["password"]))
		Expect(err).NotTo(HaveOccurred())
		defer c.Close()
		_, err = c.Overview(ctx)
		Expect(err).To(HaveField("Status", http.StatusForbidden), "the password is right, and the user is no administrator")
	}, NodeTimeout(time.Minute))

	It("have URLs in which a password stays a password", func(ctx SpecContext) {
		b, n := newBench(api), newNamespace(ctx)
		write(ctx, n, "mine", map[string][]byte{"password": []byte("a@b:c/d")})
		o := b.settle(ctx, newBroker(ctx, n, func(s *v1.MessageBrokerSpec) {
			s.Credentials = &v1.Credentials{DefaultUser: &v1.PasswordReference{Name: "mine", Key: "password"}}
		}))
		Expect(string(secretOf(ctx, o, "broker-default-user").Data["amqp_url"])).To(HavePrefix("amqp://default:a%40b%3Ac%2Fd@broker."))
	}, NodeTimeout(time.Minute))

	It("stay, as the volume does, with a pod that continues without its MessageBroker", func(ctx SpecContext) {
		b := newBench(api)
		for _, collected := range []bool{false, true} { // whether the garbage collector was first
			o := b.settleNew(ctx, func(s *v1.MessageBrokerSpec) { s.Storage.DeletionPolicy = v1.DeletionDelete })
			claim := bind(ctx, o, "any")
			set := &appsv1.StatefulSet{}
			Expect(api.Get(ctx, client.ObjectKeyFromObject(o), set)).To(Succeed())
			ready(ctx, set)
			Expect(api.Delete(ctx, o, client.PropagationPolicy(metav1.DeletePropagationOrphan))).To(Succeed())
			if collected {
				set.OwnerReferences = nil
				Expect(api.Update(ctx, set)).To(Succeed())
				reread(ctx, o).Finalizers = []string{"messaging.turnstone.dev/volume"}
				Expect(api.Update(ctx, o)).To(Succeed())
			}
			_, err := b.reconcile(ctx, o)
			Expect(err).NotTo(HaveOccurred())
			Expect(owners(ctx, o)).To(Equal([]int{0, 0, 0, 0}))
			Expect(reread(ctx, claim).OwnerReferences).To(BeEmpty())
		}
	}, NodeTimeout(time.Minute))

	It("are put right where another client, or a former operator, wrote them", func(ctx SpecContext) {
		b := newBench(api)
		o := b.settleNew(ctx, nil)
		for _, name := range brokerSecrets {
			s := secretOf(ctx, o, name)
			Expect(api.Delete(ctx, s)).To(Succeed())
			s.ObjectMeta = metav1.ObjectMeta{Namespace: s.Namespace, Name: name, Labels: s.Labels, OwnerReferences: []metav1.OwnerReference{{
				APIVersion: v1.GroupVersion.String(), Kind: "MessageBroker", Name: o.Name, UID: "former", Controller: new(true),
			}}}
			s.Data["mine"] = []byte("stays")
			s.Data[resource.KeyClientCA] = []byte("goes")
			Expect(api.Create(ctx, s, broker.Owner)).To(Succeed())
		}
		b.settle(ctx, o)
		Expect(owners(ctx, o)).To(Equal([]int{0, 0, 0, 0}))
		for _, name := range brokerSecrets {
			Expect(secretOf(ctx, o, name).Data).To(And(HaveKey("mine"), Not(HaveKey(resource.KeyClientCA))))
		}
	}, NodeTimeout(time.Minute))

	It("have no authority when clients trust the certificate anyway", func(ctx SpecContext) {
		b := newBench(api)
		n := newNamespace(ctx)
		o := newBroker(ctx, n, nil)
		b.settle(ctx, o)
		Expect(bindingCA(ctx, n)).NotTo(BeEmpty())
		write(ctx, n, "public", pairData(newCompany().issue("mqtt.example.com"), nil))
		b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) {
			s.TLS = &v1.TLS{SecretRef: &v1.LocalReference{Name: "public"}}
		})
		Expect(note(o, condition.CertificateReady)).To(because(metav1.ConditionTrue, condition.InUse))
		for _, name := range brokerSecrets[1:] {
			Expect(secretOf(ctx, o, name).Data).NotTo(HaveKey(resource.KeyCA), name)
		}
		b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) { s.TLS = nil })
		Expect(bindingCA(ctx, n)).NotTo(BeEmpty())
	}, NodeTimeout(time.Minute))

	It("take another password to the broker when they are deleted or edited", Label("long"), func(ctx SpecContext) {
		b := newBench(api)
		o := b.settleNew(ctx, nil)
		p := b.pods.start(ctx, o)
		Expect(readiness(b.settle(ctx, o))).To(because(metav1.ConditionTrue, condition.Available))
		password := func(secret string) string { return string(secretOf(ctx, o, secret).Data["password"]) }
		enter := func(password string) byte { return login(p.listen["mqtt"], "a", "default", password) }
		first := password("broker-default-user")
		Expect(enter(first)).To(Equal(accepted))

		Expect(api.Delete(ctx, secretOf(ctx, o, "broker-default-user"))).To(Succeed())
		b.settle(ctx, o)
		Expect(password("broker-default-user")).NotTo(Equal(first))
		Expect(enter(password("broker-default-user"))).To(Equal(accepted))
		Expect(enter(first)).To(Equal(accepted), "clients have an hour to change over")
		edited := secretOf(ctx, o, "broker-default-user")
		edited.Data["password"] = []byte("edited")
		Expect(api.Update(ctx, edited)).To(Succeed())
		b.settle(ctx, o)
		Expect(enter("edited")).To(Equal(accepted))
		Expect(enter(first)).To(Equal(wrongLogin))
		Expect(string(secretOf(ctx, o, "broker-default-user").Data["mqtt_url"])).To(ContainSubstring("default:edited@"))
		Expect(note(o, condition.BindingReady)).To(Equal(metav1.Condition{}))

		was := password("broker-admin")
		Expect(api.Delete(ctx, secretOf(ctx, o, "broker-admin"))).To(Succeed())
		Expect(readiness(b.settle(ctx, o))).To(because(metav1.ConditionTrue, condition.Available))
		Expect(password("broker-admin")).NotTo(Equal(was))

		By("taking a password without the end of its line, as the broker reads it from its file")
		edited = secretOf(ctx, o, "broker-admin")
		edited.Data["password"] = []byte("chosen\n")
		Expect(api.Update(ctx, edited)).To(Succeed())
		Expect(readiness(b.settle(ctx, o))).To(because(metav1.ConditionTrue, condition.Available))
		Expect(password("broker-admin")).To(Equal("chosen"))
		Expect(login(p.listen["mqtt"], "a", "admin", "chosen")).To(Equal(accepted))

		By("letting an operator in that does not know the former password")
		Expect(api.Delete(ctx, secretOf(ctx, o, "broker-admin"))).To(Succeed())
		b = newBenchOn(api, b.pods)
		Expect(readiness(b.settle(ctx, o))).To(because(metav1.ConditionFalse, condition.CredentialsRejected))
		p.sync(ctx, o) // as the kubelet does
		Eventually(func() metav1.Condition { return readiness(b.settle(ctx, o)) }).Should(because(metav1.ConditionTrue, condition.Available))
		Expect(api.Delete(ctx, secretOf(ctx, o, "broker-admin"))).To(Succeed())
		b = newBenchOn(api, b.pods)
		b.settle(ctx, o)
		b.pods.restart(ctx, o, p)
		Expect(readiness(b.settle(ctx, o))).To(because(metav1.ConditionTrue, condition.Available))
	}, NodeTimeout(time.Minute))

	It("have passwords from Secrets of the user, and follow them", func(ctx SpecContext) {
		b := newBench(api)
		o := newBroker(ctx, newNamespace(ctx), func(s *v1.MessageBrokerSpec) {
			s.Credentials = &v1.Credentials{Admin: &v1.PasswordReference{Name: "vault"}, DefaultUser: &v1.PasswordReference{Name: "vault", Key: "clients"}}
		})
		Expect(readiness(b.settle(ctx, o))).To(because(metav1.ConditionFalse, condition.SecretNotFound))
		write(ctx, o.Namespace, "vault", map[string][]byte{"password": []byte("first-admin\n"), "clients": []byte("first")})
		b.settle(ctx, o)
		p := b.pods.start(ctx, o)
		Expect(readiness(b.settle(ctx, o))).To(because(metav1.ConditionTrue, condition.Available))
		Expect(string(secretOf(ctx, o, "broker-admin").Data["password"])).To(Equal("first-admin"))
		Expect(login(p.listen["mqtt"], "a", "default", "first")).To(Equal(accepted))

		write(ctx, o.Namespace, "vault", map[string][]byte{"password": []byte("second-admin"), "clients": []byte("second")})
		Expect(readiness(b.settle(ctx, o))).To(because(metav1.ConditionTrue, condition.Available))
		Expect(login(p.listen["mqtt"], "a", "default", "second")).To(Equal(accepted))
		Expect(login(p.listen["mqtt"], "a", "default", "first")).To(Equal(accepted), "clients have an hour to change over")
		Expect(login(p.listen["mqtt"], "a", "admin", "second-admin")).To(Equal(accepted))

		Expect(api.Delete(ctx, secretOf(ctx, o, "vault"))).To(Succeed())
		b.settle(ctx, o)
		Expect(readiness(o)).To(because(metav1.ConditionTrue, condition.Available), "the passwords in use stay in use")
		Expect(note(o, condition.CredentialsReady)).To(because(metav1.ConditionFalse, condition.SecretNotFound))
		Expect(string(secretOf(ctx, o, "broker-admin").Data["password"])).To(Equal("second-admin"))
	}, NodeTimeout(time.Minute))

	It("take the administrator's password to the broker although the cache had the previous one", func(ctx SpecContext) {
		b := newBench(api)
		o, _ := b.serving(ctx)
		write(ctx, o.Namespace, "vault", map[string][]byte{"password": []byte("next-admin")})
		change(ctx, o, func(s *v1.MessageBrokerSpec) {
			s.Credentials = &v1.Credentials{Admin: &v1.PasswordReference{Name: "vault"}}
		})
		stale := staleCache(secretOf(ctx, o, "broker-admin"))
		b.Client, b.Connections.Reader = stale, stale
		b.settle(ctx, o)
		b.Client, b.Connections.Reader = api, api
		Expect(readiness(b.settle(ctx, o))).To(because(metav1.ConditionTrue, condition.Available))
	}, NodeTimeout(time.Minute))

	It("leave a password alone that the default user was given before they were managed", func(ctx SpecContext) {
		b := newBench(api)
		o := b.settleNew(ctx, nil)
		p := b.pods.start(ctx, o)
		former := secretOf(ctx, o, "broker-default-user") // as a former operator left it
		delete(former.Annotations, resource.AnnotationPassword)
		former.Data["password"] = []byte("another")
		Expect(api.Update(ctx, former)).To(Succeed())
		b.settle(ctx, o)
		Expect(readiness(o)).To(because(metav1.ConditionTrue, condition.Available))
		Expect(note(o, condition.BindingReady)).To(because(metav1.ConditionFalse, condition.CredentialsRejected))
		Expect(login(p.listen["mqtt"], "a", "default", "another")).To(Equal(wrongLogin))
		b.settle(ctx, o)
		Expect(note(o, condition.BindingReady)).To(because(metav1.ConditionFalse, condition.CredentialsRejected))
		Expect(api.Delete(ctx, former)).To(Succeed())
		b.settle(ctx, o)
		Expect(note(o, condition.BindingReady)).To(Equal(metav1.Condition{}))
		Expect(login(p.listen["mqtt"], "a", "default", string(secretOf(ctx, o, "broker-default-user").Data["password"]))).To(Equal(accepted))
	}, NodeTimeout(time.Minute))
})

var _ = Describe("Argo CD with label tracking", func() {
	// It manages an object without an owner whose label app.kubernetes.io/instance is the name of an Application, and prunes it
	// when it is not in Git, unless its annotations say otherwise.
	It("prunes nothing of a broker that is called like an Application", func(ctx SpecContext) {
		installCertManager(ctx)
		b := newBench(api)
		n := newNamespace(ctx)
		o := newBroker(ctx, n, func(s *v1.MessageBrokerSpec) {
			s.TLS = &v1.TLS{IssuerRef: &v1.IssuerReference{Name: "public", Kind: "ClusterIssuer"}}
		})
		b.settle(ctx, o)
		claim := bind(ctx, o, "any")
		b.settle(ctx, o)
		kept := And(
			HaveKeyWithValue("argocd.argoproj.io/sync-options", "Prune=false,Delete=false"),
			HaveKeyWithValue("argocd.argoproj.io/compare-options", "IgnoreExtraneous"))
		roots := 0
		for _, c := range append(children(ctx, n), reread(ctx, claim)) {
			if c.GetLabels()["app.kubernetes.io/instance"] == o.Name && len(c.GetOwnerReferences()) == 0 {
				Expect(c.GetAnnotations()).To(kept, "%T %s", c, c.GetName())
				roots++
			}
		}
		Expect(roots).To(Equal(6))
		asked := resource.Foreign(o, resource.CertificateKind, "broker")
		reread(ctx, asked)
		issued, _, err := unstructured.NestedStringMap(asked.Object, "spec", "secretTemplate", "annotations")
		Expect(err).NotTo(HaveOccurred())
		Expect(issued).To(kept)
		set := claim.DeepCopy()
		set.Annotations["argocd.argoproj.io/sync-options"] = "Prune=confirm"
		Expect(api.Patch(ctx, set, client.MergeFrom(claim))).To(Succeed())
		b.settle(ctx, o)
		Expect(reread(ctx, claim).Annotations).To(HaveKeyWithValue("argocd.argoproj.io/sync-options", "Prune=confirm"), "the user's own choice stays")
	}, NodeTimeout(time.Minute))
})
