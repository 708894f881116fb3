package topology_test

import (
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/envtest"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/condition"
)

var _ = Describe("An operator whose CustomResourceDefinitions are those of a former version", func() {
	It("serves the kinds that are there, and the others when they come", Label("long"), func(ctx SpecContext) {
		roles := envtest.CRDInstallOptions{Paths: []string{"../../config/crd/bases/messaging.turnstone.dev_roles.yaml"}}
		install := func() {
			_, err := envtest.InstallCRDs(restConfig, roles)
			Expect(err).NotTo(HaveOccurred())
		}
		list := func() error { return api.List(ctx, &v1.RoleList{}) }
		Expect(envtest.UninstallCRDs(restConfig, roles)).To(Succeed())
		DeferCleanup(install)
		Eventually(list, waitTimeout).ShouldNot(Succeed())

		b := newBroker(ctx)
		startOperator(nil)
		objects := samples(b.namespace)
		createAndExpect(ctx, condition.Synced, objects...)

		install()
		Eventually(list, waitTimeout).Should(Succeed())
		role := &v1.Role{ObjectMeta: metav1.ObjectMeta{Namespace: b.namespace, Name: "readers"}}
		role.Spec.BrokerRef.Name, role.Spec.VHost, role.Spec.Users, role.Spec.Read = "broker", "tenant", []string{"app"}, ".*"
		create(ctx, role)
		Eventually(reason(ctx, role), time.Minute).Should(Equal(condition.Synced), "the kind is asked for now and then")
	})
})
