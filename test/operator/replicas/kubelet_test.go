package replicas_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	adminapi "github.com/turnstone-mq/turnstone/broker/admin/client"
	brokerconfig "github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/server"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

const (
	// brokenImage cannot be pulled. Any other image is this program, with the image's name as its version.
	brokenImage = "broker:broken"
	// probeFailures is how many probes in a row make a pod not ready.
	probeFailures = 3
)

// A kubelet runs the pods of one broker.
type kubelet struct {
	key     client.ObjectKey
	dir     string // has a directory for each pod and each claim, named by its UID
	network [4]byte
	logOf   func(pod string) io.Writer

	mu         sync.Mutex
	containers [v1.MaxReplicas]*container
	halted     [v1.MaxReplicas]bool // the container does not run, as between two crashes
	slow       bool                 // deleted pods keep running
	started    []string             // names of pods, once for each that has run
}

// A container is the process of a pod.
type container struct {
	pod      types.UID
	stop     context.CancelFunc
	ended    chan struct{}
	probe    *adminapi.Client
	failures int
}

func (c *container) runs() bool {
	if c == nil {
		return false
	}
	select {
	case <-c.ended:
		return false
	default:
		return true
	}
}

func (k *kubelet) address(ordinal int) netip.Addr {
	a := k.network
	a[3] += byte(1 + ordinal)
	return netip.AddrFrom4(a)
}

func (k *kubelet) adminURL(ordinal int) string {
	return "https://" + netip.AddrPortFrom(k.address(ordinal), resource.PortAdmin).String()
}

// locked calls f between two rounds.
func (k *kubelet) locked(f func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	f()
}

// sync is one round for all pods. The Service leads to the last that serves: the operator restarts and removes that one first.
func (k *kubelet) sync(ctx context.Context, s *snapshot) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	var errs []error
	var endpoint netip.Addr
	for i := range k.containers {
		if errs = append(errs, k.syncPod(ctx, s, i)); serves(s.pod(i)) {
			endpoint = k.address(i)
		}
	}
	if service := resource.Host(k.key) + "."; endpoint.IsValid() {
		records.Store(service, endpoint)
	} else {
		records.Delete(service)
	}
	return errors.Join(errs...)
}

func (k *kubelet) syncPod(ctx context.Context, s *snapshot, ordinal int) error {
	p, c := s.pod(ordinal), k.containers[ordinal]
	if c.runs() && (p == nil || p.UID != c.pod || isDeleted(p) && !k.slow || k.halted[ordinal]) {
		c.stop()
		return nil
	}
	switch {
	case p == nil:
		return nil
	case isDeleted(p) && !c.runs():
		return remove(ctx, p, client.GracePeriodSeconds(0))
	case p.Spec.Containers[0].Image == brokenImage:
		return k.report(ctx, p, &corev1.ContainerStateWaiting{Reason: "ImagePullBackOff"})
	case k.halted[ordinal]:
		return k.report(ctx, p, &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"})
	}
	err := k.mount(ctx, p, p.Spec.Containers[0], s.claim(ordinal))
	if err == nil && len(p.Status.InitContainerStatuses) < len(p.Spec.InitContainers) {
		return k.initialize(ctx, p, s.claim(ordinal))
	}
	if err == nil && !c.runs() {
		err = k.start(ctx, p)
	}
	if !k.containers[ordinal].runs() {
		return errors.Join(err, k.report(ctx, p, &corev1.ContainerStateWaiting{Reason: "ContainerCreating"}))
	}
	return errors.Join(err, k.report(ctx, p, nil))
}

// report writes the status of a pod, whose container runs unless it waits.
func (k *kubelet) report(ctx context.Context, p *corev1.Pod, waiting *corev1.ContainerStateWaiting) error {
	ip, own := k.address(ordinalOf(p)).String(), corev1.ContainerStatus{Name: p.Spec.Containers[0].Name, State: corev1.ContainerState{Waiting: waiting}}
	phase, ready := corev1.PodRunning, corev1.ConditionFalse
	switch {
	case waiting == nil:
		own.State.Running = &corev1.ContainerStateRunning{}
		if own.Ready = k.containers[ordinalOf(p)].isReady(ctx); own.Ready {
			ready = corev1.ConditionTrue
		}
	case p.Status.Phase == corev1.PodPending:
		phase = corev1.PodPending
	}
	status := corev1.PodStatus{
		Phase: phase, PodIP: ip, ContainerStatuses: []corev1.ContainerStatus{own}, QOSClass: p.Status.QOSClass,
		InitContainerStatuses: p.Status.InitContainerStatuses,
		Conditions:            []corev1.PodCondition{{Type: corev1.PodReady, Status: ready}},
	}
	if p.Status.PodIP == ip && equality.Semantic.DeepEqual(status.ContainerStatuses, p.Status.ContainerStatuses) {
		return nil
	}
	p.Status = status
	return api.Status().Update(ctx, p)
}

func (c *container) isReady(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	if _, err := c.probe.Ready(ctx); err == nil {
		c.failures = 0
	} else {
		c.failures++
	}
	return c.failures < probeFailures
}

func (k *kubelet) root(o client.Object) string { return filepath.Join(k.dir, string(o.GetUID())) }

// mount writes the files of a pod's volumes. Those of a missing object stay as they are.
func (k *kubelet) mount(ctx context.Context, p *corev1.Pod, of corev1.Container, claim *corev1.PersistentVolumeClaim) error {
	var errs []error
	for _, m := range of.VolumeMounts {
		v := p.Spec.Volumes[slices.IndexFunc(p.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == m.Name })]
		dir := filepath.Join(k.root(p), m.MountPath)
		if v.PersistentVolumeClaim != nil {
			errs = append(errs, k.attach(claim, dir))
			continue
		}
		files, err := filesOf(ctx, p.Namespace, v)
		errs = append(errs, err)
		for name, content := range files {
			errs = append(errs, replaceFile(filepath.Join(dir, name), content))
		}
	}
	return errors.Join(errs...)
}

func (k *kubelet) attach(claim *corev1.PersistentVolumeClaim, dir string) error {
	if _, err := os.Lstat(dir); err == nil {
		return nil
	}
	if claim == nil || claim.Status.Phase != corev1.ClaimBound || *claim.Spec.StorageClassName == unusableClass {
		return apierrors.NewNotFound(corev1.Resource("persistentvolumes"), dir)
	}
	return errors.Join(os.MkdirAll(k.root(claim), 0o700), os.MkdirAll(filepath.Dir(dir), 0o700), os.Symlink(k.root(claim), dir))
}

func filesOf(ctx context.Context, namespace string, v corev1.Volume) (map[string][]byte, error) {
	files := map[string][]byte{}
	if v.Ephemeral != nil || v.EmptyDir != nil {
		return map[string][]byte{".volume": nil}, nil
	}
	if v.ConfigMap != nil {
		m := &corev1.ConfigMap{}
		err := cached.Get(ctx, client.ObjectKey{Namespace: namespace, Name: v.ConfigMap.Name}, m)
		for name, text := range m.Data {
			files[name] = []byte(text)
		}
		return files, err
	}
	s := &corev1.Secret{}
	if err := cached.Get(ctx, client.ObjectKey{Namespace: namespace, Name: v.Secret.SecretName}, s); err != nil {
		if v.Secret.Optional != nil && *v.Secret.Optional {
			err = client.IgnoreNotFound(err)
		}
		return nil, err
	}
	for _, item := range v.Secret.Items {
		files[item.Path] = s.Data[item.Key]
	}
	return files, nil
}

func replaceFile(file string, content []byte) error {
	if old, err := os.ReadFile(file); err == nil && bytes.Equal(old, content) {
		return nil
	}
	return errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file+".new", content, 0o600), os.Rename(file+".new", file))
}

// start runs the broker of a pod whose volumes are mounted.
func (k *kubelet) start(ctx context.Context, p *corev1.Pod) error {
	ordinal, spec := ordinalOf(p), p.Spec.Containers[0]
	cluster, err := clusterSettings(ctx, p)
	if err != nil {
		return err
	}
	root, log := k.root(p), k.logOf(p.Name)
	o := server.Options{
		ConfigFile: filepath.Join(root, spec.Args[len(spec.Args)-1]), Version: spec.Image, LogTo: log,
		Override: func(c brokerconfig.Config) brokerconfig.Config {
			c.Cluster = cluster
			return confine(c, root, k.address(ordinal))
		},
		Fatal: func() { panic("the journal cannot continue") },
	}
	if o.Config, err = brokerconfig.Load(o.ConfigFile); err != nil {
		return err
	}
	o.Config = o.Override(o.Config)
	probe, err := adminapi.New(adminapi.Options{URL: k.adminURL(ordinal), TLS: unverified()})
	if err != nil {
		return err
	}
	if before := k.containers[ordinal]; before == nil || before.pod != p.UID {
		k.started = append(k.started, p.Name)
	}
	ctx, stop := context.WithCancel(ctx)
	c := &container{pod: p.UID, stop: stop, ended: make(chan struct{}), probe: probe, failures: probeFailures}
	k.containers[ordinal] = c
	go func() { // ends with ctx
		defer close(c.ended)
		defer probe.Close()
		defer stop()
		fmt.Fprintf(log, "process ended: %v\n", server.Run(ctx, o))
	}()
	return nil
}

// unverified accepts any certificate, as the probes of a kubelet do.
func unverified() *tls.Config { return &tls.Config{InsecureSkipVerify: true} }

// clusterSettings returns the keys that the variables of a pod set. The brokers of this process cannot have environments of their own.
func clusterSettings(ctx context.Context, p *corev1.Pod) (c brokerconfig.Cluster, err error) {
	var join string
	keys := map[string]*string{
		"TURNSTONE_NAME": &c.Name, "TURNSTONE_FOUNDER": &c.Founder, "TURNSTONE_JOIN": &join,
		"TURNSTONE_PEER_LISTEN": &c.Listen, "TURNSTONE_PEER_ADDRESS": &c.Address, "TURNSTONE_PEER_CERTS": &c.Certificates,
	}
	var earlier []string
	for _, v := range p.Spec.Containers[0].Env {
		key, known := keys[v.Name]
		switch from := v.ValueFrom; {
		case !known:
			return c, fmt.Errorf("variable %s is unknown", v.Name)
		case from == nil:
			*key = strings.NewReplacer(earlier...).Replace(v.Value)
		case from.FieldRef != nil && from.FieldRef.FieldPath == "metadata.name":
			*key = p.Name
		default:
			m := &corev1.ConfigMap{}
			if err := api.Get(ctx, client.ObjectKey{Namespace: p.Namespace, Name: from.ConfigMapKeyRef.Name}, m); err != nil {
				return c, err
			}
			*key = m.Data[from.ConfigMapKeyRef.Key]
		}
		earlier = append(earlier, "$("+v.Name+")", *key)
	}
	c.Join = join == "true"
	return c, nil
}

// confine moves a configuration to the directory and the address of a pod, and makes the broker small.
func confine(c brokerconfig.Config, root string, address netip.Addr) brokerconfig.Config {
	c.Storage.Shards, c.Limits.MessageBytes = 1, 1<<16
	if c.Storage.SegmentBytes > 1<<20 { // a configuration may be confined twice
		c.Storage.SegmentBytes /= 64
	}
	c.Listeners = []string{"https://" + address.String() + ":" + strconv.Itoa(resource.PortAdmin)}
	if c.Cluster.Listen != "" {
		c.Cluster.Listen = address.String() + c.Cluster.Listen
	}
	c.Auth.BootstrapUsers = slices.Clone(c.Auth.BootstrapUsers)
	files := []*string{&c.DataDir, &c.TLS.CertFile, &c.TLS.KeyFile, &c.Cluster.Certificates, &c.Auth.EncryptionKeyFile}
	for i := range c.Auth.BootstrapUsers {
		files = append(files, &c.Auth.BootstrapUsers[i].PasswordFile)
	}
	for _, file := range files {
		if *file != "" && !strings.HasPrefix(*file, root) {
			*file = filepath.Join(root, *file)
		}
	}
	return c
}

// awaitEnd returns when all processes have ended, after the context of sync has.
func (k *kubelet) awaitEnd() {
	for _, c := range k.containers {
		if c != nil {
			<-c.ended
		}
	}
}
