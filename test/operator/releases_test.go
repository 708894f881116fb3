package operator_test

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/onsi/gomega/gbytes"
	coordinationv1 "k8s.io/api/coordination/v1"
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

	// start runs a release for a new namespace. It returns its log, and the readiness of a broker there.
	start := func(ctx SpecContext, release, leases string, flags ...string) (*gbytes.Buffer, func() metav1.Condition) {
		GinkgoHelper()
		served, log := newNamespace(ctx), gbytes.NewBuffer()
		operator := exec.Command(program, append(flags, "--broker-image=broker:test", "--namespaces="+served, "--leader-election-namespace="+leases,
			"--leader-election-id="+release, "--metrics-address=0", "--health-address=127.0.0.1:0")...)
		operator.Env = append(os.Environ(), "KUBECONFIG="+config)
		operator.Stderr = io.MultiWriter(GinkgoWriter, log)
		Expect(operator.Start()).To(Succeed())
		DeferCleanup(func() {
			Expect(operator.Process.Signal(os.Interrupt)).To(Succeed())
			Expect(operator.Wait()).To(Succeed())
		})
		o := newBroker(ctx, served, nil)
		return log, func() metav1.Condition { return readiness(reread(ctx, o)) }
	}
	reconciled := because(metav1.ConditionFalse, condition.Pending)

	It("each serve their own namespace, with their leases in a common one", func(ctx SpecContext) {
		leases := newNamespace(ctx)
		_, a := start(ctx, "team-a", leases, "--deletion-timeout=1m")
		_, b := start(ctx, "team-b", leases, "--deletion-patience=1m")
		Eventually(a).Should(reconciled)
		Eventually(b).Should(reconciled)
	}, NodeTimeout(time.Minute))

	It("wait for their own pod of version 0.1.0, which has another lease", func(ctx SpecContext) {
		previous := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: newNamespace(ctx), Name: "turnstone-operator"}}
		previous.Spec.HolderIdentity = new("team-a-7c9d8b6f54-x2k4q_0b1e")
		previous.Spec.RenewTime = &metav1.MicroTime{Time: time.Now().Add(time.Hour)} // in place of renewals
		Expect(api.Create(ctx, previous)).To(Succeed())
		log, upgraded := start(ctx, "team-a", previous.Namespace)
		_, other := start(ctx, "team", previous.Namespace)
		Eventually(other).Should(reconciled)
		Eventually(log).Should(gbytes.Say("waiting for lease"))
		Expect(upgraded()).To(BeZero())

		previous.Spec.RenewTime.Time = time.Now().Add(-time.Minute)
		Expect(api.Update(ctx, previous)).To(Succeed())
		Eventually(upgraded).Should(reconciled)
	}, NodeTimeout(time.Minute))
})
