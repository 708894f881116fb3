package operator_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	apiresource "k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/envtest"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

var _ = Describe("make down in the current cluster", func() {
	It("deletes only the objects of make up, and nothing while there are others", Label("long"), func(ctx SpecContext) {
		env := &envtest.Environment{CRDDirectoryPaths: []string{"../../config/crd/bases"}} // a cluster of its own, since the CRDs go
		env.ControlPlane.GetAPIServer().Configure().Append("disable-admission-plugins", "StorageObjectInUseProtection")
		own, err := env.Start()
		DeferCleanup(env.Stop)
		Expect(err).NotTo(HaveOccurred())
		c, err := client.New(own, client.Options{Scheme: scheme})
		Expect(err).NotTo(HaveOccurred())

		root, programs := GinkgoT().TempDir(), filepath.Dir(kubectl().Path)
		Expect(os.WriteFile(filepath.Join(root, "kubeconfig"), env.KubeConfig, 0o600)).To(Succeed())
		shell := func(commands string) (string, error) {
			sh := exec.CommandContext(ctx, "sh", "-ec", commands)
			sh.Dir = "../.."
			sh.Env = append(os.Environ(), "ROOT="+root, "KUBECONFIG="+filepath.Join(root, "kubeconfig"), "CLUSTER=current", "PATH="+programs+":"+os.Getenv("PATH"))
			said, err := sh.CombinedOutput()
			return string(said), err
		}
		said, err := shell(`
			cp -R --parents hack/down hack/steps.sh hack/cluster.sh hack/check.yaml config/crd/bases config/samples charts "$ROOT"
			ln -s /bin/true "$ROOT/hack/tool"   # stands in for helm
			kubectl apply -k config/samples
			kubectl apply -n default -f hack/check.yaml`)
		Expect(err).NotTo(HaveOccurred(), said)
		for _, broker := range []string{"broker", "retained"} {
			claim := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: resource.Claim(broker, 0), Labels: resource.Labels(broker)}}
			claim.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
			claim.Spec.Resources.Requests = corev1.ResourceList{corev1.ResourceStorage: apiresource.MustParse("1Gi")}
			Expect(c.Create(ctx, claim)).To(Succeed())
		}
		other := &v1.MessageBroker{ObjectMeta: metav1.ObjectMeta{Namespace: "kube-public", Name: "broker"}}
		Expect(c.Create(ctx, other)).To(Succeed())

		said, err = shell(`"$ROOT/hack/down"`)
		Expect(err).To(HaveOccurred(), said)
		Expect(said).To(MatchRegexp(`^nothing was deleted: .*\nMessageBroker kube-public broker\n$`))

		Expect(c.Delete(ctx, other)).To(Succeed())
		for range 2 { // the second run finds no CRDs
			said, err = shell(`"$ROOT/hack/down"`)
			Expect(err).NotTo(HaveOccurred(), said)
		}
		Expect(shell("kubectl get crd,pvc -n default -o name")).To(Equal("persistentvolumeclaim/data-retained-0\n"))
	}, NodeTimeout(3*time.Minute))
})
