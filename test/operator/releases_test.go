package operator_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/turnstone-mq/turnstone/controllers/condition"
)

var _ = Describe("Releases of the operator", Label("long"), Ordered, ContinueOnFailure, func() {
	var program, config string

	BeforeAll(func(ctx SpecContext) {
		dir := GinkgoT().TempDir()
		program, config = filepath.Join(dir, "turnstone-operator"), filepath.Join(dir, "kubeconfig")
		out, err := exec.CommandContext(ctx, "go", "build", "-o", program, "github.com/turnstone-mq/turnstone").CombinedOutput()
		Expect(err).NotTo(HaveOccurred(), string(out))
		Expect(os.WriteFile(config, kubeconfig, 0o600)).To(Succeed())
	}, NodeTimeout(5*time.Minute))

	// start runs a release for a new namespace. It returns the readiness of a broker there.
	start := func(ctx SpecContext, release, leases string, flags ...string) func() metav1.Condition {
		GinkgoHelper()
		served := newNamespace(ctx)
		operator := exec.Command(program, append(flags, "--broker-image=broker:test", "--namespaces="+served, "--leader-election-namespace="+leases,
			"--leader-election-id="+release, "--metrics-address=0", "--health-address=127.0.0.1:0")...)
		operator.Env = append(os.Environ(), "KUBECONFIG="+config)
		operator.Stderr = GinkgoWriter
		Expect(operator.Start()).To(Succeed())
		DeferCleanup(func() {
			Expect(operator.Process.Signal(os.Interrupt)).To(Succeed())
			Expect(operator.Wait()).To(Succeed())
		})
		o := newBroker(ctx, served, nil)
		return func() metav1.Condition { return readiness(reread(ctx, o)) }
	}
	reconciled := because(metav1.ConditionFalse, condition.Pending)

	It("each serve their own namespace, with their leases in a common one", func(ctx SpecContext) {
		leases := newNamespace(ctx)
		a := start(ctx, "team-a", leases, "--deletion-timeout=1m")
		b := start(ctx, "team-b", leases)
		Eventually(a).Should(reconciled)
		Eventually(b).Should(reconciled)
	}, NodeTimeout(time.Minute))
})
