package e2e_test

import (
	"fmt"
	"os"
	"strings"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("An upgrade from an earlier version", Ordered, func() {
	r := &replicated{namespace: "replicas"}
	limit := NodeTimeout(2 * changeTimeout)
	earlier := os.Getenv("TURNSTONE_E2E_EARLIER") // its source
	operatorImage, brokerImage := images()
	spaces := []namespace{r.namespace, samples, staging}
	// state lists the run of each broker's process, and every password.
	state := func(ctx SpecContext) (all []string) {
		for _, n := range spaces {
			all = append(all, lines(n.must(ctx, "get", "pods", "-o", `jsonpath={range .items[*]}{.metadata.name} {.metadata.uid} {.status.containerStatuses[*].restartCount}{"\n"}{end}`))...)
			all = append(all, lines(n.must(ctx, "get", "secrets", "-o", `jsonpath={range .items[?(@.data.password)]}{.metadata.name} {.data.username} {.data.password}{"\n"}{end}`))...)
		}
		return all
	}
	allReady := func(ctx SpecContext) {
		GinkgoHelper()
		for _, n := range spaces {
			Eventually(ctx, n.waitingFor).WithTimeout(changeTimeout).Should(BeEmpty())
		}
	}
	// ordersLogIn publishes with the Secret of a User of the GitOps tree.
	ordersLogIn := func(ctx SpecContext) {
		GinkgoHelper()
		s, err := staging.secret(ctx, "orders-user-credentials")
		Expect(err).NotTo(HaveOccurred())
		Eventually(ctx, endpoint{amqpURL: s["amqp_url"]}.publishAMQP).WithArguments("orders", "order.new", "x").Should(Succeed())
	}

	BeforeAll(func(ctx SpecContext) {
		if earlier == "" {
			Skip("needs the operator of an earlier commit, which FROM=COMMIT hack/e2e installs")
		}
		samples.must(ctx, "apply", "-k", earlier+"/config/samples")
		staging.must(ctx, "apply", "--server-side", "-k", earlier+"/config/samples/gitops/overlays/staging")
		r.create(ctx)
		allReady(ctx)
	}, limit)

	It("restarts no pod and changes no password for a new operator", func(ctx SpecContext) {
		before := state(ctx)
		t := r.under(ctx, "upgrade of the operator", func() {
			_, err := helm(ctx, "upgrade", release, chart, "--take-ownership", "--force-conflicts", "--set", "crds.enabled=true", "--wait", "--timeout", "3m",
				"--set", imageValues("image", operatorImage), "--set", imageValues("brokerImage", brokerImage))
			Expect(err).NotTo(HaveOccurred())
			// Only the new operator can observe the generation of a change that is made after the old one has stopped.
			Eventually(ctx, operatorSpace.field).WithArguments("pods", "{.items[*].spec.containers[0].image}").Should(WithTransform(strings.Fields, HaveEach(operatorImage)))
			for n, name := range map[namespace]string{r.namespace: "main", samples: broker, staging: "messages"} {
				n.must(ctx, "patch", "messagebroker", name, "--type=merge", "-p", `{"spec": {"progressDeadline": "11m"}}`)
				Eventually(ctx, n.field).WithArguments("queue,tuser", `{range .items[*]}{.status.applied.deletionPolicy}|{end}`).ShouldNot(MatchRegexp(`(^|\|)\|`))
			}
			allReady(ctx)
		})
		Expect(t.failures()).To(BeEmpty())
		ordersLogIn(ctx)
		Expect(state(ctx)).To(Equal(before))
	}, limit)

	It("applies the earlier manifests again without a change", func(ctx SpecContext) {
		samples.must(ctx, "diff", "-k", earlier+"/config/samples")
		staging.must(ctx, "diff", "--server-side", "-k", earlier+"/config/samples/gitops/overlays/staging")
	}, limit)

	It("keeps every message when the broker gets the new image and three pods", func(ctx SpecContext) {
		r.under(ctx, "upgrade of the broker", func() {
			r.change(ctx, `{"image": "`+brokerImage+`", "replicas": 3}`)
			r.settles(ctx, 3)
		})
	}, limit)

	It("takes today's samples with the new image", func(ctx SpecContext) {
		samples.must(ctx, "apply", "-k", "../../config/samples")
		staging.must(ctx, "apply", "--server-side", "-k", tree)
		for n, name := range map[namespace]string{samples: broker, staging: "messages"} {
			n.must(ctx, "patch", "messagebroker", name, "--type=merge", "-p", `{"spec": {"image": "`+brokerImage+`"}}`)
		}
		allReady(ctx)
		ordersLogIn(ctx)
	}, limit)

	It("is gone with its namespaces", func(ctx SpecContext) {
		Expect(r.remove(ctx)).To(Succeed())
		Expect(staging.remove(ctx)).To(Succeed())
		samples.must(ctx, "delete", "-k", "../../config/samples", "--timeout=2m")
	}, limit)
})

// imageValues returns the chart's values below a key that name an image.
func imageValues(key, image string) string {
	repository, tag, _ := strings.Cut(image, ":")
	return fmt.Sprintf("%s.repository=%s,%[1]s.tag=%[3]s", key, repository, tag)
}
