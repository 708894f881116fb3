// Package replicas_test runs the whole operator for brokers with several pods, against a real kube-apiserver. The controllers of
// Kubernetes, the kubelet and the DNS are stand-ins, and each pod is a real broker in this process, on a loopback address of its own.
// The tests mostly wait, so they run in parallel, each with a namespace and an operator.
package replicas_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/go-logr/logr"
	rbacv1 "k8s.io/api/rbac/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	"sigs.k8s.io/yaml"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
)

var (
	config *rest.Config
	scheme = runtime.NewScheme()
	// api talks to the API server directly. The stand-ins read from cached, as the controllers of Kubernetes do.
	api    client.Client
	cached client.Reader
)

// patience is how long a test waits for one change.
var patience = flag.Duration("replicas.patience", 2*time.Minute, "how long a test waits for one change")

const (
	serviceAccount = "system:serviceaccount:turnstone-system:turnstone-operator"
	storageClass   = "expands"
	// missingClass is a storage class whose claims get no volume.
	missingClass = "standrad"
	// unusableClass is a storage class whose volumes cannot be mounted.
	unusableClass = "unusable"
	// defaultParallel replaces the default of -parallel, which is the number of processors.
	defaultParallel = "8"
)

func TestMain(m *testing.M) {
	runAsContainer()
	if err := run(m); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(m *testing.M) (err error) {
	if err := flag.Set("test.parallel", defaultParallel); err != nil {
		return err
	}
	flag.Parse()
	checkPanics := panics.Begin()
	defer func() { err = errors.Join(err, checkPanics()) }()
	ctrl.SetLogger(logr.Discard())
	klog.SetLogger(logr.Discard())
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: dialDNS}
	env := &envtest.Environment{CRDDirectoryPaths: []string{"../../../config/crd/bases"}, ErrorIfCRDPathMissing: true, ControlPlaneStartTimeout: *patience}
	env.ControlPlane.GetAPIServer().Configure().Set("service-cluster-ip-range", "10.0.0.0/16") // Services stay, and outnumber the default range
	defer func() { err = errors.Join(err, env.Stop()) }()
	if config, err = env.Start(); err != nil {
		return err
	}
	config.QPS = -1
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), v1.AddToScheme(scheme)); err != nil {
		return err
	}
	if err := connect(ctx); err != nil {
		return err
	}
	if err := install(ctx); err != nil {
		return err
	}
	m.Run()
	return nil
}

func connect(ctx context.Context) (err error) {
	if api, err = client.New(config, client.Options{Scheme: scheme}); err != nil {
		return err
	}
	informers, err := cache.New(config, cache.Options{Scheme: scheme, DefaultTransform: cache.TransformStripManagedFields()})
	if err != nil {
		return err
	}
	go informers.Start(ctx) //nolint:errcheck // ends with ctx
	if cached = informers; !informers.WaitForCacheSync(ctx) {
		return errors.New("the cache did not start")
	}
	return nil
}

// install creates the roles of config/rbac, and a storage class.
func install(ctx context.Context) error {
	for file, o := range map[string]client.Object{"role.yaml": &rbacv1.ClusterRole{}, "role_binding.yaml": &rbacv1.ClusterRoleBinding{}} {
		text, err := os.ReadFile(filepath.Join("../../../config/rbac", file))
		if err != nil {
			return err
		}
		if err := yaml.UnmarshalStrict(text, o); err != nil {
			return err
		}
		if err := api.Create(ctx, o); err != nil {
			return err
		}
	}
	return api.Create(ctx, &storagev1.StorageClass{
		ObjectMeta: metav1.ObjectMeta{Name: storageClass}, Provisioner: "example.com/driver", AllowVolumeExpansion: new(true),
	})
}
