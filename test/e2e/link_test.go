package e2e_test

import (
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("A Link between two brokers", func() {
	It("carries messages with nothing but manifests, and follows a new password", func(ctx SpecContext) {
		const n = namespace("linked")
		Expect(n.remove(ctx)).To(Succeed()) // of a run before that failed
		n.must(ctx, "apply", "--server-side", "-f", "testdata/linked.yaml")
		Eventually(ctx, n.waitingFor).WithTimeout(changeTimeout).Should(BeEmpty())
		of := func(user string) endpoint {
			s, err := n.secret(ctx, user+"-user-credentials")
			Expect(err).NotTo(HaveOccurred())
			e := endpoint{mqttURL: s["mqtt_url"], amqpURL: s["amqp_url"]}
			Eventually(ctx, e.reachable).Should(Succeed())
			return e
		}
		Expect(of("forwarder").publishAMQP(ctx, "", "out", "first")).To(Succeed())
		Expect(of("from-edge").consumeAMQP(ctx, "orders", 1)).To(Equal([]string{"first"}))

		n.must(ctx, "patch", "tuser/from-edge", "--type=merge", "-p", `{"spec": {"passwordRevision": 1, "rotationOverlap": "0s"}}`)
		Eventually(ctx, n.waitingFor).Should(BeEmpty())
		n.must(ctx, "delete", "pod/center-0")
		Expect(of("forwarder").publishAMQP(ctx, "", "out", "second")).To(Succeed())
		Expect(of("from-edge").consumeAMQP(ctx, "orders", 1)).To(Equal([]string{"second"}))

		By("logging in over MQTT with the URL of a user outside of the virtual host /")
		Expect(of("from-edge").publishMQTT(ctx, "t", "x")).To(Succeed())
		Expect(n.remove(ctx)).To(Succeed())
	}, NodeTimeout(6*time.Minute))
})
