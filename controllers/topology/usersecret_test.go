package topology_test

import (
	"context"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
)

func secretIn(ctx context.Context, namespace, name string) *corev1.Secret {
	GinkgoHelper()
	s := &corev1.Secret{}
	Expect(api.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, s)).To(Succeed())
	return s
}

var _ = Describe("The Secret of a User", func() {
	const name = "shop-user-credentials"
	var b *broker
	var user *v1.User
	var operator *operator
	BeforeEach(func(ctx SpecContext) {
		b = newBroker(ctx)
		operator = startOperator(nil)
		user = &v1.User{ObjectMeta: in(b.namespace, "shop"), Spec: v1.UserSpec{BrokerRef: toBroker}}
		createAndExpect(ctx, condition.Synced, user)
	})
	value := func(ctx context.Context, secret, key string) string {
		return string(secretIn(ctx, b.namespace, secret).Data[key])
	}

	It("leads to the only virtual host of its Permissions, or to the one in its spec", func(ctx SpecContext) {
		host, password := "broker."+b.namespace+".svc", value(ctx, name, "password")
		Expect(value(ctx, name, "amqp_url")).To(Equal("amqp://shop:" + password + "@" + host + ":5672/%2F"))
		byRef := &v1.Permission{ObjectMeta: in(b.namespace, "by-ref"), Spec: v1.PermissionSpec{BrokerRef: toBroker, VHost: "eu/west", UserRef: &v1.LocalReference{Name: "shop"}}}
		create(ctx, &v1.VirtualHost{ObjectMeta: in(b.namespace, "west"), Spec: v1.VirtualHostSpec{BrokerRef: toBroker, Name: "eu/west"}}, byRef)
		expectReason(ctx, condition.Synced, byRef)
		Expect(value(ctx, name, "vhost")).To(Equal("eu/west"))
		Expect(value(ctx, name, "amqps_url")).To(Equal("amqps://shop:" + password + "@" + host + ":5671/eu%2Fwest"))
		Expect(value(ctx, name, "mqtt_url")).To(Equal("mqtt://eu%2Fwest%3Ashop:" + password + "@" + host + ":1883"))

		byName := &v1.Permission{ObjectMeta: in(b.namespace, "by-name"), Spec: v1.PermissionSpec{BrokerRef: toBroker, User: "shop"}}
		createAndExpect(ctx, condition.Synced, byName)
		Expect(value(ctx, name, "vhost")).To(Equal("/"))
		patchAndExpect(ctx, condition.Synced, user, `{"spec":{"secret":{"vhost":"eu/west"}}}`)
		Expect(value(ctx, name, "vhost")).To(Equal("eu/west"))
		patchAndExpect(ctx, condition.Synced, user, `{"spec":{"secret":{"vhost":"eu/wets"}}}`)
		Expect(sentence(ctx, user)).To(ContainSubstring(`"eu/wets", in which it has no Permission`))
	})

	It("has the name, the metadata and the keys of its template, and keeps its password", func(ctx SpecContext) {
		password := value(ctx, name, "password")
		patchAndExpect(ctx, condition.Synced, user, `{"spec":{"secret":{"name":"orders","keys":{"ADDRESSES":"amqp_url"},"metadata":{"labels":{"a":"1"},"annotations":{"b":"2"}}}}}`)
		s := secretIn(ctx, b.namespace, "orders")
		Expect(s.Data).To(And(HaveKeyWithValue("password", []byte(password)), HaveKeyWithValue("ADDRESSES", s.Data["amqp_url"])))
		Expect([]string{s.Labels["a"], s.Annotations["b"]}).To(Equal([]string{"1", "2"}))

		patch(ctx, s, `{"metadata":{"labels":{"by-hand":"yes"}}}`)
		patchAndExpect(ctx, condition.Synced, user, `{"spec":{"passwordRevision":1,"secret":{"metadata":null}}}`)
		s = secretIn(ctx, b.namespace, "orders")
		Expect(s.Labels).To(And(HaveKey("by-hand"), Not(HaveKey("a"))))
		Expect(s.Annotations).NotTo(HaveKey("b"))

		By("the first Secret does not bring the first password back")
		patchAndExpect(ctx, condition.Synced, user, `{"spec":{"secret":{"name":null}}}`)
		Expect(value(ctx, name, "password")).To(And(Equal(string(s.Data["password"])), Not(Equal(password))))

		patchAndExpect(ctx, condition.Invalid, user, `{"spec":{"disabled":true,"secret":{"keys":{"ADDRESSES":"amqp_uri"}}}}`)
		Expect(sentence(ctx, user)).To(ContainSubstring(`no key "amqp_uri"`))
		Expect(b.has(object.KindUser, "shop")).To(ContainSubstring(`"disabled":true`))
	})

	It("names the load balancer once that has an address", func(ctx SpecContext) {
		patchAndExpect(ctx, condition.Pending, user, `{"spec":{"secret":{"endpoint":"External"}}}`)
		mb := b.messageBroker()
		before := mb.DeepCopy()
		mb.Status.Endpoints = &v1.Endpoints{External: []string{"mqtts://mq.example.com:8883", "amqps://mq.example.com:5671"}}
		Expect(api.Status().Patch(ctx, mb, client.MergeFrom(before))).To(Succeed())
		expectReason(ctx, condition.Synced, user)
		Expect(value(ctx, name, "amqps_url")).To(HaveSuffix("@mq.example.com:5671/%2F"))
		Expect(secretIn(ctx, b.namespace, name).Data).NotTo(HaveKey("amqp_url"))
	})

	It("is adopted with its password after a restore without owners", func(ctx SpecContext) {
		saved := secretIn(ctx, b.namespace, name)
		patch(ctx, user, `{"spec":{"deletionPolicy":"Retain"}}`)
		removeAndExpectGone(ctx, user)
		operator.stop()
		Expect(api.Delete(ctx, saved)).To(Succeed())
		saved.UID, saved.ResourceVersion, saved.OwnerReferences = "", "", nil
		Expect(api.Create(ctx, saved.DeepCopy())).To(Succeed())
		user = &v1.User{ObjectMeta: in(b.namespace, "shop"), Spec: v1.UserSpec{BrokerRef: toBroker}}
		create(ctx, user)
		startOperator(nil)
		expectReason(ctx, condition.Synced, user)
		s := secretIn(ctx, b.namespace, name)
		Expect(s.Data).To(Equal(saved.Data))
		Expect(metav1.IsControlledBy(s, user)).To(BeTrue())
	})

	It("neither replaces another Secret, nor shares one", func(ctx SpecContext) {
		patchAndExpect(ctx, condition.SecretNotFound, user, `{"spec":{"secret":{"name":"broker-admin"}}}`)
		patchAndExpect(ctx, condition.SecretNotShared, user, `{"spec":{"passwordSecretRef":{"name":"broker-admin"},"secret":{"name":null,"metadata":{"labels":{"messaging.turnstone.dev/shared":"true"}}}}}`)
		Expect(secretIn(ctx, b.namespace, name).Labels).NotTo(HaveKey("messaging.turnstone.dev/shared"))

		By("nor in several steps")
		patchAndExpect(ctx, condition.Synced, user, `{"spec":{"secret":null}}`)
		given := value(ctx, name, "password")
		patchAndExpect(ctx, condition.Synced, user, `{"spec":{"passwordSecretRef":null}}`)
		patchAndExpect(ctx, condition.Synced, user, `{"spec":{"secret":{"metadata":{"labels":{"messaging.turnstone.dev/shared":"true"}}}}}`)
		Expect(value(ctx, name, "password")).NotTo(Equal(given))
	})

	It("does not go to an address that a Link chooses", func(ctx SpecContext) {
		link := &v1.Link{ObjectMeta: in(b.namespace, "out"), Spec: v1.LinkSpec{
			BrokerRef: toBroker, User: "admin", Source: v1.LinkEnd{Queue: "out"},
			Target: v1.LinkEnd{URLs: []string{"amqp://far.example"}, Username: "u", PasswordSecretRef: &v1.SecretKeyReference{Name: "User/shop", Key: "amqp"}, Queue: "q"},
		}}
		createAndExpect(ctx, condition.Invalid, link)
		Expect(b.objects(object.KindLink)).To(BeEmpty())
	})

	It("follows neither a planned Permission nor that of another tenant", func(ctx SpecContext) {
		tenant := newNamespace(ctx, "tenant")
		patch(ctx, b.messageBroker(), `{"spec":{"allowedNamespaces":{"restricted":[{"names":["`+tenant+`"],"virtualHosts":["theirs"]}]}}}`)
		b.apply(ctx, "", object.KindVirtualHost, "", "theirs", object.VirtualHostSpec{}, "")
		theirs := &v1.Permission{ObjectMeta: in(tenant, "p"), Spec: v1.PermissionSpec{BrokerRef: v1.BrokerReference{Name: b.name, Namespace: b.namespace}, VHost: "theirs", User: "shop"}}
		createAndExpect(ctx, condition.Synced, theirs)
		Expect(value(ctx, name, "vhost")).To(Equal("/"))
		b.apply(ctx, "", object.KindVirtualHost, "", "ours", object.VirtualHostSpec{}, "")
		planned := &v1.Permission{ObjectMeta: in(b.namespace, "p"), Spec: v1.PermissionSpec{BrokerRef: toBroker, VHost: "ours", User: "shop"}}
		planned.Annotations = underPlan()
		createAndExpect(ctx, condition.Planned, planned)
		Expect(value(ctx, name, "vhost")).To(Equal("/"))
		carryOut(ctx, planned)
		expectReason(ctx, condition.Synced, planned)
		Expect(value(ctx, name, "vhost")).To(Equal("ours"))
	})

	It("does not lend a password from another Secret to a Link of a broker elsewhere", func(ctx SpecContext) {
		elsewhere := newBroker(ctx)
		patch(ctx, elsewhere.messageBroker(), `{"spec":{"allowedNamespaces":{"names":["`+b.namespace+`"],"administrators":true}}}`)
		elsewhere.apply(ctx, "", object.KindUser, "", "linker", object.UserSpec{NoPassword: true}, "")
		b.secret(ctx, "private", map[string]string{"password": "t0p"})
		patchAndExpect(ctx, condition.Synced, user, `{"spec":{"passwordSecretRef":{"name":"private"}}}`)
		link := &v1.Link{ObjectMeta: in(b.namespace, "out"), Spec: v1.LinkSpec{
			BrokerRef: v1.BrokerReference{Name: "broker", Namespace: elsewhere.namespace}, User: "linker", Source: v1.LinkEnd{Queue: "out"},
			Target: v1.LinkEnd{UserRef: &v1.LocalReference{Name: "shop"}, Queue: "orders"},
		}}
		createAndExpect(ctx, condition.SecretNotShared, link)
		Expect(elsewhere.objects(object.KindLink)).To(BeEmpty())
		patch(ctx, secretIn(ctx, b.namespace, "private"), `{"metadata":{"labels":{"messaging.turnstone.dev/shared":"true"}}}`)
		patch(ctx, user, `{"spec":{"secret":{"metadata":{"labels":{"messaging.turnstone.dev/shared":"true"}}}}}`)
		expectReason(ctx, condition.Synced, link)
	})

	It("lets a Link wait while its URLs are blank", func(ctx SpecContext) {
		b.hibernate(ctx)
		expectReason(ctx, condition.BrokerUnavailable, user)
		patch(ctx, secretIn(ctx, b.namespace, name), `{"stringData":{"amqps_url":" ","amqp_url":" , "}}`)
		link := &v1.Link{ObjectMeta: in(b.namespace, "out"), Spec: v1.LinkSpec{
			BrokerRef: toBroker, User: "admin", Source: v1.LinkEnd{Queue: "out"}, Target: v1.LinkEnd{UserRef: &v1.LocalReference{Name: "shop"}, Queue: "orders"},
		}}
		create(ctx, link)
		Eventually(reason(ctx, link), waitTimeout).Should(BeElementOf(condition.SecretNotFound, condition.Invalid))
		b.wake(ctx)
		expectReason(ctx, condition.Synced, user, link)
	})

	It("gives the end of a Link its address and login, and the link follows it", func(ctx SpecContext) {
		link := &v1.Link{ObjectMeta: in(b.namespace, "out"), Spec: v1.LinkSpec{
			BrokerRef: toBroker, User: "admin", Source: v1.LinkEnd{Queue: "out"},
			Target: v1.LinkEnd{UserRef: &v1.LocalReference{Name: "late"}, Queue: "orders"},
		}}
		createAndExpect(ctx, condition.Missing, link)
		late := &v1.User{ObjectMeta: in(b.namespace, "late"), Spec: v1.UserSpec{BrokerRef: toBroker, Secret: &v1.UserSecret{VHost: "eu"}}}
		create(ctx, late)
		expectReason(ctx, condition.Synced, link)
		Expect(b.has(object.KindLink, "out")).To(And(ContainSubstring("amqps://broker."+b.namespace+".svc:5671/eu"), ContainSubstring(`"username":"late"`)))
		patch(ctx, late, `{"spec":{"secret":{"vhost":"us"}}}`)
		Eventually(func() string { return b.has(object.KindLink, "out") }, 5*time.Second).Should(ContainSubstring(":5671/us"))
	})
})
