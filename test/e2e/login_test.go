package e2e_test

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// signedToken returns a token for the audience shop with a shared secret.
func signedToken(secret string) string {
	encode := base64.RawURLEncoding.EncodeToString
	text := encode([]byte(`{"alg":"HS256"}`)) + "." + encode([]byte(`{"sub":"till","aud":"shop"}`))
	code := hmac.New(sha256.New, []byte(secret))
	code.Write([]byte(text))
	return text + "." + encode(code.Sum(nil))
}

var _ = Describe("The login sources of a broker", func() {
	const home = namespace("logins")

	It("admit a service account, and take a new source and its Secrets without a restart", func(ctx SpecContext) {
		kubectl := func(args ...string) string {
			GinkgoHelper()
			out, err := home.kubectl(ctx, args...)
			Expect(err).NotTo(HaveOccurred())
			return strings.TrimSpace(out)
		}
		Expect(home.remove(ctx)).To(Succeed()) // of a run before that failed
		kubectl("create", "namespace", string(home))
		DeferCleanup(home.remove, NodeTimeout(2*time.Minute))
		kubectl("apply", "--server-side", "-f", "../../config/samples/login")
		Eventually(ctx, home.waitingFor).WithTimeout(2 * time.Minute).Should(BeEmpty())
		binding, err := home.secret(ctx, "checkout-user-credentials")
		Expect(err).NotTo(HaveOccurred())
		to := listener{host: binding["host"], roots: x509.NewCertPool()}
		Expect(to.roots.AppendCertsFromPEM([]byte(binding["ca.crt"]))).To(BeTrue())
		for protocol := range protocols {
			own, forAPIServer := kubectl("create", "token", "checkout", "--audience", to.host), kubectl("create", "token", "checkout")
			Eventually(ctx, to.refuses).WithArguments(protocol, account{binding["username"], own}).Should(BeFalse(), protocol)
			Expect(to.refuses(protocol, account{binding["username"], forAPIServer})).To(BeTrue(), protocol)
		}

		const containerID = "{.status.containerStatuses[0].containerID}"
		process, former := kubectl("get", "pod/shop-0", "-o", "jsonpath="+containerID), "none"
		kubectl("patch", "messagebroker/shop", "--type=json", "-p", `[{"op": "add", "path": "/spec/loginSources/-", "value": {"name": "tills",
			"token": {"audiences": ["shop"], "keys": [{"sharedSecretRef": {"name": "tills", "key": "key"}}]}, "grants": [{"roles": ["orders"]}]}}]`)
		for range 2 {
			By("writing the Secret")
			secret := rand.Text() + rand.Text()
			_, err := home.apply(ctx, fmt.Sprintf("apiVersion: v1\nkind: Secret\nmetadata: {name: tills}\nstringData: {key: %q}", secret), "apply", "-f", "-")
			Expect(err).NotTo(HaveOccurred())
			Eventually(ctx, to.refuses).WithArguments("MQTT", account{"any", signedToken(secret)}).WithTimeout(2 * time.Minute).WithPolling(time.Second).Should(BeFalse())
			Expect(to.refuses("MQTT", account{"any", signedToken(former)})).To(BeTrue())
			former = secret
		}
		By("looking at the broker")
		Eventually(ctx, home.waitingFor).Should(BeEmpty())
		Expect(home.field(ctx, "pod/shop-0", containerID)).To(Equal(process), "no restart")
	}, NodeTimeout(8*time.Minute))
})
