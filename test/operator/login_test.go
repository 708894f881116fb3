package operator_test

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
	"github.com/turnstone-mq/turnstone/internal/testkit/closedport"
)

// tokenOf returns a token of a service account from the API server. Without audiences it is for the API server.
func tokenOf(ctx context.Context, namespace, name string, audiences ...string) string {
	GinkgoHelper()
	account := &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}}
	Expect(client.IgnoreAlreadyExists(api.Create(ctx, account))).To(Succeed())
	request := &authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{Audiences: audiences}}
	Expect(api.SubResource("token").Create(ctx, account, request)).To(Succeed())
	return request.Status.Token
}

// newSigned returns a new key set, and a token of the issuer "test" for the default user that it verifies.
func newSigned(audience string) (keys, token string) {
	GinkgoHelper()
	public, private, err := ed25519.GenerateKey(nil)
	Expect(err).NotTo(HaveOccurred())
	encode := base64.RawURLEncoding.EncodeToString
	token = encode([]byte(`{"alg":"EdDSA"}`)) + "." + encode(fmt.Appendf(nil, `{"iss":"test","sub":"default","aud":%q}`, audience))
	return fmt.Sprintf(`{"keys":[{"kty":"OKP","crv":"Ed25519","x":%q}]}`, encode(public)), token + "." + encode(ed25519.Sign(private, []byte(token)))
}

// admits returns the answer of a pod to a token.
func (p *pod) admits(token string) byte { return login(p.listen["mqtt"], "", "any", token) }

func withSources(sources ...v1.LoginSource) func(*v1.MessageBrokerSpec) {
	return func(s *v1.MessageBrokerSpec) {
		s.LoginSources = nil
		for _, source := range sources {
			s.LoginSources = append(s.LoginSources, *source.DeepCopy())
		}
	}
}

var _ = Describe("Login sources", func() {
	accounts := v1.LoginSource{Name: "kubernetes", ServiceAccounts: &v1.ServiceAccountSource{}}
	tokens := v1.LoginSource{Name: "tokens", InternalUsers: true, Token: &v1.TokenSource{
		Audiences: []string{"mq"}, Keys: []v1.TokenKey{{PublicKeySecretRef: &v1.SecretKeyReference{Name: "keys", Key: "set"}}},
	}}
	isReady := because(metav1.ConditionTrue, condition.Available)

	It("admit service accounts by the tokens of the API server", func(ctx SpecContext) {
		first := newBench(api)
		b, p := first.serving(ctx)
		n, other := b.Namespace, newNamespace(ctx)
		startOperator(n, first.pods, time.Minute)
		audience, before := "broker."+n+".svc", template(ctx, b)

		By("waiting for a source")
		u := permitted(ctx, n, "app", func(s *v1.UserSpec) { s.ServiceAccountName = "checkout" })
		Eventually(ctx, userCondition).WithArguments(u).Should(because(metav1.ConditionFalse, condition.LoginSourceMissing))

		By("adding the source")
		change(ctx, b, withSources(accounts))
		settled(ctx, u)
		Eventually(func() int64 { return reread(ctx, b).Status.ObservedGeneration }).Should(Equal(b.Generation))
		Expect(note(b, condition.LoginSourcesReady)).To(BeZero())
		p.sync(ctx, b)
		Eventually(p.admits).WithArguments(tokenOf(ctx, n, "checkout", audience)).Should(Equal(accepted))
		Expect(u.Status.Username).To(Equal("system:serviceaccount:" + n + ":checkout"))
		Expect(credentials(ctx, u).Data).To(And(HaveKeyWithValue("username", []byte("checkout")), Not(HaveKey("password"))))
		Expect(template(ctx, b)).To(Equal(before))

		By("refusing other audiences and namespaces")
		Expect(p.admits(tokenOf(ctx, n, "checkout"))).To(Equal(wrongLogin))
		Expect(p.admits(tokenOf(ctx, n, "checkout", "broker."+other+".svc"))).To(Equal(wrongLogin))
		Expect(p.admits(tokenOf(ctx, other, "checkout", audience))).To(Equal(noRights))

		By("giving a Role")
		role := &v1.Role{ObjectMeta: metav1.ObjectMeta{Namespace: n, Name: "reports"}, Spec: v1.RoleSpec{
			BrokerRef: u.Spec.BrokerRef, Read: ".*", ServiceAccounts: []v1.ServiceAccountReference{{Name: "audit"}, {Namespace: other, Name: "report-*"}},
		}}
		Expect(api.Create(ctx, role)).To(Succeed())
		audit := &v1.User{ObjectMeta: metav1.ObjectMeta{Namespace: n, Name: "audit"}, Spec: v1.UserSpec{BrokerRef: u.Spec.BrokerRef, ServiceAccountName: "audit"}}
		Expect(api.Create(ctx, audit)).To(Succeed())
		settled(ctx, audit)
		Eventually(p.admits).WithArguments(tokenOf(ctx, n, "audit", audience)).Should(Equal(accepted))

		By("giving it to service accounts without a User, whom * does not match")
		report := tokenOf(ctx, other, "report-daily", audience)
		Expect(p.admits(report)).To(Equal(accepted))
		Expect(p.admits(tokenOf(ctx, n, "report-daily", audience))).To(Equal(noRights))
		Expect(api.Patch(ctx, role, merge(`{"spec": {"serviceAccounts": null, "users": ["*", "system*"]}}`))).To(Succeed())
		Eventually(p.admits).WithArguments(report).Should(Equal(noRights))

		By("removing the source")
		change(ctx, b, withSources())
		Eventually(p.admits).WithArguments(tokenOf(ctx, n, "checkout", audience)).Should(Equal(wrongLogin))
		Eventually(ctx, userCondition).WithArguments(u).Should(because(metav1.ConditionFalse, condition.LoginSourceMissing))
	})

	It("follow the keys of the cluster, and keep them while they cannot be read", Label("long"), func(ctx SpecContext) {
		b := newBench(api)
		o, p := b.serving(ctx)
		fails := func(context.Context) (resource.Issuer, error) { return resource.Issuer{}, errors.New("forbidden") }
		b.Issuer = fails
		change(ctx, o, withSources(accounts))
		Expect(readiness(b.settle(ctx, o))).To(because(metav1.ConditionFalse, condition.IssuerUnavailable))
		former := "none"
		for range 2 {
			keys, token := newSigned("broker." + o.Namespace + ".svc")
			b.Issuer = func(context.Context) (resource.Issuer, error) { return resource.Issuer{Name: "test", Keys: keys}, nil }
			Expect(note(b.settle(ctx, o), condition.LoginSourcesReady)).To(BeZero())
			b.Issuer = fails
			Expect(note(b.settle(ctx, o), condition.LoginSourcesReady)).To(because(metav1.ConditionFalse, condition.IssuerUnavailable))
			Expect(readiness(o)).To(isReady)
			p.sync(ctx, o)
			Eventually(p.admits).WithArguments(token).Should(Equal(accepted))
			Expect(p.admits(former)).To(Equal(wrongLogin))
			former = token
		}
	})

	It("take their Secrets without a restart, and report what is wrong", func(ctx SpecContext) {
		b := newBench(api)
		o, p := b.serving(ctx)
		before := template(ctx, o)
		change(ctx, o, withSources(tokens))
		Expect(readiness(b.settle(ctx, o))).To(because(metav1.ConditionFalse, condition.SecretNotFound))
		Expect(note(o, condition.ConfigurationPending)).To(because(metav1.ConditionTrue, condition.NotReadYet), "the kubelet brings it with its files")

		By("rotating a key")
		var keys, token string
		for range 2 {
			former, annotations := token, reread(ctx, firstPod(o)).Annotations
			keys, token = newSigned("mq")
			write(ctx, o.Namespace, "keys", map[string][]byte{"set": []byte(keys), "other": []byte("not copied")})
			Expect(note(b.settle(ctx, o), condition.LoginSourcesReady)).To(BeZero())
			Expect(reread(ctx, firstPod(o)).Annotations).NotTo(Equal(annotations))
			p.sync(ctx, o)
			Eventually(p.admits).WithArguments(token).Should(Equal(accepted))
			Expect(p.admits(former)).To(Equal(wrongLogin))
		}

		By("keeping a key that was spoiled")
		write(ctx, o.Namespace, "keys", map[string][]byte{"set": []byte("nonsense")})
		Expect(note(b.settle(ctx, o), condition.LoginSourcesReady)).To(because(metav1.ConditionFalse, condition.SecretUnusable))
		Expect(readiness(o)).To(isReady)

		By("keeping the chain while a source is invalid")
		change(ctx, o, withSources(v1.LoginSource{Name: "wrong", Token: &v1.TokenSource{}}))
		Expect(readiness(b.settle(ctx, o))).To(And(because(metav1.ConditionFalse, condition.InvalidConfiguration), HaveField("Message", HavePrefix("loginSources[0].token.issuer"))))
		Expect(secretOf(ctx, o, "broker-login-files").Data).To(Equal(map[string][]byte{"keys_set": []byte(keys)}))
		Expect(p.admits(token)).To(Equal(accepted))

		By("admitting the operator behind a directory that is down")
		change(ctx, o, withSources(
			v1.LoginSource{Name: "down", InternalUsers: true, LDAP: &v1.LDAPSource{Servers: []string{"ldap://" + closedport.Address()}, UserDN: "cn=%u"}},
			v1.LoginSource{Name: "own", Internal: &v1.PlainSource{}, Listeners: []string{"amqps"}},
		))
		b.inForce(ctx, o)
		Expect(p.admits("password")).To(Equal(unavailable))
		Expect(readiness(newBenchOn(api, b.pods).settle(ctx, o))).To(isReady)
		Expect(secretOf(ctx, o, "broker-login-files").Data).To(BeEmpty())
		Expect(template(ctx, o)).To(Equal(before))
	})

	It("send a web service the header that is in their Secret, through the NetworkPolicy", func(ctx SpecContext) {
		var header atomic.Value
		service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			header.Store(r.Header.Get("Authorization"))
			fmt.Fprint(w, "allow")
		}))
		DeferCleanup(service.Close)
		b := newBench(api)
		o, p := b.serving(ctx)
		before, policy := template(ctx, o), &networkingv1.NetworkPolicy{ObjectMeta: metav1.ObjectMeta{Namespace: o.Namespace, Name: o.Name}}
		change(ctx, o, withSources(v1.LoginSource{Name: "devices", HTTP: &v1.HTTPSource{
			RabbitMQ: &v1.RabbitMQService{UserURL: service.URL},
			Headers:  []v1.HTTPHeader{{Name: "Authorization", ValueSecretRef: &v1.SecretKeyReference{Name: "devices", Key: "header"}}},
		}}))
		for _, value := range []string{"Bearer first", "Bearer second"} {
			write(ctx, o.Namespace, "devices", map[string][]byte{"header": []byte(value + "\n")})
			p.sync(ctx, b.settle(ctx, o))
			Eventually(func() any { p.admits("password"); return header.Load() }).Should(Equal(value))
		}
		Expect(template(ctx, o)).To(Equal(before))
		Expect(reread(ctx, policy).Spec.Egress).To(HaveLen(2), "names, the service")

		b.settleChange(ctx, o, withSources())
		Expect(reread(ctx, policy).Spec.Egress).To(BeEmpty())
	})

	It("give the identity provider the page's secret that is in its Secret", func(ctx SpecContext) {
		var secret atomic.Value
		provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if _, sent, ok := r.BasicAuth(); ok {
				secret.Store(sent)
			}
			fmt.Fprintf(w, `{"issuer": %[1]q, "jwks_uri": %[1]q, "authorization_endpoint": %[1]q, "token_endpoint": %[1]q}`, "http://"+r.Host)
		}))
		DeferCleanup(provider.Close)
		b := newBench(api)
		o, p := b.serving(ctx)
		before := template(ctx, o)
		change(ctx, o, func(s *v1.MessageBrokerSpec) {
			s.LoginSources = []v1.LoginSource{{Name: "company", Token: &v1.TokenSource{Issuer: provider.URL, AllowHTTP: true, Audiences: []string{"mq"}}}}
			s.Configuration = &v1.Configuration{PageLogin: &v1.PageLogin{
				Source: "company", ClientID: "page", ClientSecretRef: &v1.SecretKeyReference{Name: "page", Key: "secret"},
			}}
		})
		Expect(note(b.settle(ctx, o), condition.LoginSourcesReady)).To(because(metav1.ConditionFalse, condition.SecretNotFound))
		browser := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
		redeem := func() (any, error) {
			answer, err := browser.Post("https://"+p.admin+"/v1/login-code", "application/json", strings.NewReader(`{"code": "c", "verifier": "v"}`))
			if err != nil {
				return nil, err
			}
			return secret.Load(), answer.Body.Close()
		}
		for _, value := range []string{"first", "second"} {
			annotations := reread(ctx, firstPod(o)).Annotations
			write(ctx, o.Namespace, "page", map[string][]byte{"secret": []byte(value)})
			Expect(note(b.settle(ctx, o), condition.LoginSourcesReady)).To(BeZero())
			Expect(reread(ctx, firstPod(o)).Annotations).NotTo(Equal(annotations))
			p.sync(ctx, o)
			Eventually(redeem).Should(Equal(value))
		}
		Expect(template(ctx, o)).To(Equal(before))
	})

	It("warn of restricted namespaces that can take the names of their users", func(ctx SpecContext) {
		b := newBench(api)
		o := newBroker(ctx, newNamespace(ctx), withSources(v1.LoginSource{Name: "company", Token: &v1.TokenSource{Issuer: "https://" + closedport.Address(), AnyAudience: true}}))
		Expect(note(b.settle(ctx, o), condition.NamespacesRestricted)).To(BeZero())
		change(ctx, o, func(s *v1.MessageBrokerSpec) {
			s.AllowedNamespaces = &v1.AllowedNamespaces{Restricted: []v1.RestrictedNamespaces{{Names: []string{"shop"}, VirtualHosts: []string{"shop"}}}}
		})
		warns := because(metav1.ConditionFalse, condition.UserNamesShared)
		Expect(note(b.settle(ctx, o), condition.NamespacesRestricted)).To(And(warns, HaveField("Message", ContainSubstring(`"company"`))))

		By("giving the source a prefix, which service accounts do not need")
		b.Issuer = func(context.Context) (resource.Issuer, error) { return resource.Issuer{Name: "test", Keys: "{}"}, nil }
		company := o.Spec.LoginSources[0]
		company.UserPrefix = "corp-"
		change(ctx, o, withSources(company, accounts, tokens))
		Expect(note(b.settle(ctx, o), condition.NamespacesRestricted)).To(BeZero())

		By("adding a directory, whose clients send their names without the prefix")
		directory := &v1.LDAPSource{Servers: []string{"ldap://" + closedport.Address()}, UserDN: "cn=%u"}
		change(ctx, o, withSources(company, v1.LoginSource{Name: "directory", UserPrefix: "corp-", LDAP: directory}))
		Expect(note(b.settle(ctx, o), condition.NamespacesRestricted)).To(And(warns, HaveField("Message", ContainSubstring(`"directory"`))))
	})

	It("restart the pods of an older operator only for their first Secret", func(ctx SpecContext) {
		b := newBench(api)
		o := b.settle(ctx, newBroker(ctx, newNamespace(ctx), nil))
		set := setOf(ctx, o)
		spec := &set.Spec.Template.Spec
		spec.Volumes = slices.DeleteFunc(spec.Volumes, func(v corev1.Volume) bool { return v.Name == "login-files" })
		spec.Containers[0].VolumeMounts = slices.DeleteFunc(spec.Containers[0].VolumeMounts, func(m corev1.VolumeMount) bool { return m.Name == "login-files" })
		Expect(api.Update(ctx, set)).To(Succeed())
		ready(ctx, set)
		change(ctx, o, withSources(v1.LoginSource{Name: "open", Anonymous: &v1.PlainSource{}}))
		Expect(template(ctx, b.settle(ctx, o))).To(Equal(set.Spec.Template))

		keys, _ := newSigned("mq")
		write(ctx, o.Namespace, "keys", map[string][]byte{"set": []byte(keys)})
		change(ctx, o, withSources(tokens))
		Expect(note(b.settle(ctx, o), condition.LoginSourcesReady)).To(because(metav1.ConditionFalse, condition.Restart))
		Expect(template(ctx, o).Spec.Volumes).To(ContainElement(HaveField("Name", "login-files")))
	})
})
