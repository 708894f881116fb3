// Package operator_test runs the whole operator against a real kube-apiserver, with real brokers in place of pods:
// each is started from the objects that the operator rendered for it.
package operator_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-logr/logr"
	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	"sigs.k8s.io/yaml"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

var (
	config *rest.Config
	scheme = runtime.NewScheme()
	// api talks to the API server directly, without a cache.
	api client.WithWatch
	// kubeconfig is for programs that talk to it.
	kubeconfig []byte
)

func TestControllers(t *testing.T) {
	panics.Watch(t)
	RegisterFailHandler(Fail)
	SetDefaultEventuallyTimeout(20 * time.Second)
	SetDefaultEventuallyPollingInterval(20 * time.Millisecond)
	EnforceDefaultTimeoutsWhenUsingContexts()
	suite, _ := GinkgoConfiguration()
	suite.RandomSeed = int64(seed.Logged(t))
	if testing.Short() {
		suite.LabelFilter = "!long"
	}
	RunSpecs(t, "Operator", suite)
}

var _ = BeforeSuite(func() {
	ctrl.SetLogger(logr.Discard())
	env := &envtest.Environment{CRDDirectoryPaths: []string{"../../config/crd/bases"}, ErrorIfCRDPathMissing: true}
	env.ControlPlane.GetAPIServer().Configure().Set("service-cluster-ip-range", "10.0.0.0/16,fd00:10::/112")               // Services stay, and outnumber the default range
	env.ControlPlane.GetAPIServer().Configure().Append("enable-admission-plugins", "OwnerReferencesPermissionEnforcement") // as on OpenShift
	var err error
	config, err = env.Start()
	DeferCleanup(env.Stop) // also when the start failed half-way
	Expect(err).NotTo(HaveOccurred())
	config.QPS = -1
	kubeconfig = env.KubeConfig
	Expect(clientgoscheme.AddToScheme(scheme)).To(Succeed())
	Expect(v1.AddToScheme(scheme)).To(Succeed())
	api, err = client.NewWithWatch(config, client.Options{Scheme: scheme})
	Expect(err).NotTo(HaveOccurred())
	grant(context.Background())
})

// serviceAccount is the operator's, as RBAC names it.
const serviceAccount = "system:serviceaccount:turnstone-system:turnstone-operator"

// grant makes the roles of config/rbac, with both components: every operator that a spec starts runs under the admission policy.
func grant(ctx context.Context) {
	GinkgoHelper()
	for _, file := range []string{
		"rbac/role.yaml", "rbac/role_binding.yaml", "components/owner-references/role.yaml", "components/owner-references/role_binding.yaml",
		"components/admission-policy/policy.yaml", "components/admission-policy/binding.yaml",
	} {
		text, err := os.ReadFile(filepath.Join("../../config", file))
		Expect(err).NotTo(HaveOccurred())
		o := &unstructured.Unstructured{}
		Expect(yaml.Unmarshal(text, o)).To(Succeed())
		Expect(api.Create(ctx, o, client.FieldValidation("Strict"))).To(Succeed())
	}
}

var namespaces atomic.Int32

// newNamespace gives a test a namespace of its own: an API server without controllers never finishes deleting one.
func newNamespace(ctx context.Context) string {
	GinkgoHelper()
	n := &corev1.Namespace{}
	n.Name = fmt.Sprintf("test-%d", namespaces.Add(1))
	Expect(api.Create(ctx, n)).To(Succeed())
	return n.Name
}

// newBroker makes a MessageBroker.
func newBroker(ctx context.Context, namespace string, change func(*v1.MessageBrokerSpec)) *v1.MessageBroker {
	GinkgoHelper()
	b := &v1.MessageBroker{}
	b.Namespace, b.Name = namespace, "broker"
	if change != nil {
		change(&b.Spec)
	}
	Expect(api.Create(ctx, b)).To(Succeed())
	return b
}
