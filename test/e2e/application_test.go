package e2e_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("Argo CD", Ordered, func() {
	const (
		// The Application is called like its broker, whose objects have that name in the label by which Argo CD may track.
		app      = "messages"
		topology = "messaging/base/topology.yaml"
	)
	limit := NodeTimeout(2 * changeTimeout)
	var (
		argo   argoCD
		orders endpoint
		secret map[string]string
	)
	// routes expects that of some routing keys only one reaches the queue orders.
	routes := func(ctx SpecContext, key string, others ...string) {
		GinkgoHelper()
		for _, k := range append(others, key) {
			Expect(orders.publishAMQP(ctx, "orders", k, k)).To(Succeed())
		}
		Expect(orders.consumeAMQP(ctx, "orders", 1)).To(Equal([]string{key}))
	}
	// kept lists what must outlast the broker.
	kept := func(ctx SpecContext) []string {
		return strings.Fields(staging.must(ctx, "get", "pvc/data-messages-0", "secret/messages-ca", "secret/messages-admin", "secret/messages-default-user",
			"-o", "jsonpath={range .items[*]}{.metadata.uid}{.metadata.deletionTimestamp} {end}"))
	}

	BeforeAll(func(ctx SpecContext) {
		source := os.Getenv("TURNSTONE_E2E_ARGOCD")
		if source == "" { // the step argocd of the long tier runs these specs on a cluster of their own
			Skip("needs a cluster without the chart, and the programs that ARGOCD=1 hack/e2e installs")
		}
		argo = startArgoCD(ctx, source)
		argo.copy(chart, "charts/turnstone-operator")
		argo.copy("../../config/samples/gitops", "messaging")
		argo.edit("messaging/overlays/staging/kustomization.yaml", "/spec/storage/deletionPolicy, value: Delete", "/spec/storage/deletionPolicy, value: Retain")
		argo.commit(ctx)
	}, limit)

	It("installs the chart", func(ctx SpecContext) {
		operator, broker := images()
		image := func(name string) string {
			repository, tag, _ := strings.Cut(name, ":")
			return fmt.Sprintf("{repository: %q, tag: %q}", repository, tag)
		}
		argo.create(ctx, "operator.yaml", fmt.Sprintf(`spec: {source: {repoURL: "$REPOSITORY", helm: {valuesObject: {image: %s, brokerImage: %s}}}}`,
			image(operator), image(broker)))
		argo.settles(ctx, release, "Healthy")
	}, limit)

	It("syncs the tree of config/samples, whose Secret logs in", func(ctx SpecContext) {
		argo.create(ctx, "application.yaml", fmt.Sprintf(`{metadata: {name: %s},
			spec: {source: {repoURL: "$REPOSITORY", path: messaging/overlays/staging}, destination: {namespace: %s}}}`, app, staging))
		s := argo.settles(ctx, app, "Healthy")
		Expect(staging.waitingFor(ctx)).To(BeEmpty())
		Expect(s.Resources).To(HaveEach(Or(HaveField("Kind", "Namespace"), HaveField("Health.Status", "Healthy"))))
		var err error
		secret, err = staging.secret(ctx, "orders-user-credentials")
		Expect(err).NotTo(HaveOccurred())
		orders = endpoint{mqttURL: secret["mqtt_url"], amqpURL: secret["amqp_url"]}
		Eventually(ctx, orders.reachable).Should(Succeed())
		routes(ctx, "order.new", "purchase.new")
	}, limit)

	It("changes a routing key, and reverts that", func(ctx SpecContext) {
		argo.edit(topology, "routingKey: order.#", "routingKey: purchase.#")
		argo.commit(ctx)
		argo.settles(ctx, app, "Healthy")
		routes(ctx, "purchase.new", "order.new")
		argo.git(ctx, "revert", "--no-edit", "HEAD")
		argo.settles(ctx, app, "Healthy")
		routes(ctx, "order.new", "purchase.new")
	}, limit)

	It("shows an object that the broker refuses as Degraded, until the revert", func(ctx SpecContext) {
		argo.edit("messaging/base/policies.yaml", "delivery-limit: 20", "delivery-limit: many")
		argo.commit(ctx)
		s := argo.settles(ctx, app, "Degraded")
		Expect(s.Resources).To(ContainElement(And(HaveField("Kind", "Policy"), HaveField("Health.Message", ContainSubstring("delivery-limit")))))
		argo.git(ctx, "revert", "--no-edit", "HEAD")
		argo.settles(ctx, app, "Healthy")
	}, limit)

	It("heals an edit in the cluster", func(ctx SpecContext) {
		staging.must(ctx, "patch", "topicpolicy/sensors", "--type=merge", "-p", `{"spec": {"maxQoS": 0}}`)
		Eventually(ctx, staging.field).WithArguments("topicpolicy/sensors", "{.spec.maxQoS}").WithTimeout(changeTimeout).Should(Equal("1"))
		argo.settles(ctx, app, "Healthy")
	}, limit)

	It("prunes users, who then cannot log in, and brings them back", func(ctx SpecContext) {
		argo.edit("messaging/base/kustomization.yaml", "- users.yaml\n", "")
		argo.commit(ctx)
		argo.settles(ctx, app, "Healthy")
		Expect(orders.publishAMQP(ctx, "orders", "order.new", "refused")).To(MatchError(ContainSubstring("logging in")))
		argo.git(ctx, "revert", "--no-edit", "HEAD")
		argo.settles(ctx, app, "Healthy")
		var err error
		secret, err = staging.secret(ctx, "orders-user-credentials")
		Expect(err).NotTo(HaveOccurred())
		orders.amqpURL = secret["amqp_url"]
	}, limit)

	DescribeTable("prunes the broker, but neither its volume nor its credentials", func(ctx SpecContext, tracking, mark string) {
		argoSpace.must(ctx, "patch", "configmap", "argocd-cm", "-p", fmt.Sprintf(`{"data": {"application.resourceTrackingMethod": %q}}`, tracking))
		Eventually(ctx, func() (string, error) {
			argo.refresh(ctx, app)
			return staging.field(ctx, "messagebroker/messages", mark)
		}).WithPolling(time.Second).Should(HavePrefix(app))
		argo.settles(ctx, app, "Healthy")
		before := kept(ctx)
		Expect(orders.publishAMQP(ctx, "orders", "order.new", tracking)).To(Succeed())
		argo.edit("messaging/base/kustomization.yaml", "- broker.yaml\n", "")
		argo.commit(ctx)
		argo.settles(ctx, app, "Progressing")
		staging.must(ctx, "wait", "messagebroker/messages", "pod/messages-0", "--for=delete", "--timeout=2m")

		argo.git(ctx, "revert", "--no-edit", "HEAD")
		argo.settles(ctx, app, "Healthy")
		Expect(kept(ctx)).To(Equal(before))
		Expect(staging.secret(ctx, "orders-user-credentials")).To(Equal(secret))
		Eventually(ctx, orders.reachable).Should(Succeed())
		Expect(orders.consumeAMQP(ctx, "orders", 1)).To(Equal([]string{tracking}))
	},
		Entry("when it tracks by annotation, as version 3 does by default", limit, "annotation", `{.metadata.annotations.argocd\.argoproj\.io/tracking-id}`),
		Entry("when it tracks by label, as version 2 does by default", limit, "label", `{.metadata.labels.app\.kubernetes\.io/instance}`),
	)

	It("deletes the tree with its namespace", func(ctx SpecContext) {
		argo.remove(ctx, app)
		Expect(staging.field(ctx, "namespace/"+string(staging), "{.metadata.name}")).To(BeEmpty())
		expectNoRefusals(ctx)
	}, limit)

	It("deletes the operator, but not the CRDs", func(ctx SpecContext) {
		crds := func() []string {
			all := strings.Fields(operatorSpace.must(ctx, "get", "crd", "-o", "name"))
			return slices.DeleteFunc(all, func(name string) bool { return !strings.HasSuffix(name, ".turnstone.dev") })
		}
		before := crds()
		Expect(before).NotTo(BeEmpty())
		argo.remove(ctx, release)
		Expect(operatorSpace.must(ctx, "get", "deployments", "-o", "name")).To(BeEmpty())
		Expect(crds()).To(Equal(before))
	}, limit)
})
