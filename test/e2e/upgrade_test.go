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
	operatorImage, brokerImage, wanted := strings.Cut(os.Getenv("TURNSTONE_E2E_UPGRADE"), " ")

	BeforeAll(func(ctx SpecContext) {
		if !wanted {
			Skip("needs the operator of an earlier commit, which FROM=COMMIT hack/e2e installs")
		}
		r.create(ctx)
	}, limit)

	It("restarts no pod for a new operator", func(ctx SpecContext) {
		before := r.runs(ctx)
		t := r.under(ctx, "upgrade of the operator", func() {
			_, err := helm(ctx, "upgrade", release, chart, "--take-ownership", "--force-conflicts", "--set", "crds.enabled=true", "--wait", "--timeout", "3m",
				"--set", imageValues("image", operatorImage), "--set", imageValues("brokerImage", brokerImage))
			Expect(err).NotTo(HaveOccurred())
			// Only the new operator can observe the generation of a change that is made after the old one has stopped.
			Eventually(ctx, operatorSpace.field).WithArguments("pods", "{.items[*].spec.containers[0].image}").Should(WithTransform(strings.Fields, HaveEach(operatorImage)))
			r.change(ctx, `{"storage": {"deletionPolicy": "Retain"}}`)
			r.settles(ctx, 1)
		})
		Expect(t.failures()).To(BeEmpty())
		Expect(r.runs(ctx)).To(Equal(before))
	}, limit)

	It("keeps every message when the broker gets the new image and three pods", func(ctx SpecContext) {
		r.under(ctx, "upgrade of the broker", func() {
			r.change(ctx, `{"image": "`+brokerImage+`", "replicas": 3}`)
			r.settles(ctx, 3)
		})
	}, limit)

	It("is gone with its namespace", func(ctx SpecContext) { Expect(r.remove(ctx)).To(Succeed()) }, limit)
})

// imageValues returns the chart's values below a key that name an image.
func imageValues(key, image string) string {
	repository, tag, _ := strings.Cut(image, ":")
	return fmt.Sprintf("%s.repository=%s,%[1]s.tag=%[3]s", key, repository, tag)
}
