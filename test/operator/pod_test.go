package operator_test

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	brokerconfig "github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/server"
	"github.com/turnstone-mq/turnstone/controllers/resource"
	"github.com/turnstone-mq/turnstone/internal/testkit/closedport"
	"github.com/turnstone-mq/turnstone/internal/testkit/digests"
)

// pod is a real broker in this process that was started from a MessageBroker's StatefulSet, as a kubelet would: its
// volumes are folders of a temporary one.
type pod struct {
	root   string
	admin  string            // host and port of the admin API
	listen map[string]string // host and port by scheme
	stop   func()            // idempotent; returns when the broker ended
}

// pods are the addresses of the running brokers, by MessageBroker.
type pods struct {
	mu      sync.Mutex
	address map[client.ObjectKey]string
}

func (p *pods) url(b *v1.MessageBroker) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if a, ok := p.address[client.ObjectKeyFromObject(b)]; ok {
		return "https://" + a
	}
	return "https://" + closedport.Address()
}

func (p *pods) set(b *v1.MessageBroker, address string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.address == nil {
		p.address = map[client.ObjectKey]string{}
	}
	p.address[client.ObjectKeyFromObject(b)] = address
}

// start runs the pod of a broker and says so in the StatefulSet's status. It ends with the test.
func (p *pods) start(ctx context.Context, b *v1.MessageBroker) *pod {
	GinkgoHelper()
	return p.startIn(ctx, b, GinkgoT().TempDir())
}

func (p *pods) startIn(ctx context.Context, b *v1.MessageBroker, root string) *pod {
	GinkgoHelper()
	set := &appsv1.StatefulSet{}
	Expect(api.Get(ctx, client.ObjectKeyFromObject(b), set)).To(Succeed())
	started := &pod{root: root}
	files, err := os.ReadDir(root)
	Expect(err).NotTo(HaveOccurred())
	started.mount(ctx, set)
	if compared := started.run(); len(files) > 0 {
		Expect(compared).NotTo(BeZero(), "a restart compares digests")
	}
	p.set(b, started.admin)
	ready(ctx, set)
	return started
}

// observed writes the status of a StatefulSet whose controller has seen its template, and returns the template's revision.
func observed(ctx context.Context, set *appsv1.StatefulSet, pods int32) string {
	GinkgoHelper()
	text, err := json.Marshal(set.Spec.Template)
	Expect(err).NotTo(HaveOccurred())
	before := set.DeepCopy()
	set.Status = appsv1.StatefulSetStatus{
		ObservedGeneration: set.Generation, UpdateRevision: fmt.Sprintf("%.5x", sha256.Sum256(text)), Replicas: pods, ReadyReplicas: pods, UpdatedReplicas: pods,
	}
	Expect(api.Status().Patch(ctx, set, client.MergeFrom(before))).To(Succeed())
	return set.Status.UpdateRevision
}

// firstPod returns an object with the name of the first pod of a MessageBroker or its StatefulSet.
func firstPod(of client.Object) *corev1.Pod {
	return &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: of.GetNamespace(), Name: resource.Pod(of.GetName(), 0), Labels: resource.Labels(of.GetName())}}
}

// ready gives a StatefulSet a ready pod of its current template, as its controller and the kubelet would.
func ready(ctx context.Context, set *appsv1.StatefulSet) {
	GinkgoHelper()
	p := firstPod(set)
	Expect(client.IgnoreNotFound(api.Delete(ctx, p))).To(Succeed())
	template := set.Spec.Template.DeepCopy()
	p.Labels, p.Annotations = template.Labels, template.Annotations
	p.Labels[appsv1.ControllerRevisionHashLabelKey] = observed(ctx, set, 1)
	p.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(set, appsv1.SchemeGroupVersion.WithKind("StatefulSet"))}
	p.Spec = corev1.PodSpec{Containers: []corev1.Container{{Name: "broker", Image: resource.ImageOf(set)}}, TerminationGracePeriodSeconds: template.Spec.TerminationGracePeriodSeconds}
	p.Spec.Volumes = template.Spec.Volumes
	Expect(api.Create(ctx, p)).To(Succeed())
	p.Status.Phase, p.Status.Conditions = corev1.PodRunning, []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	Expect(api.Status().Update(ctx, p)).To(Succeed())
}

// ended takes the pod of a StatefulSet away.
func ended(ctx context.Context, set *appsv1.StatefulSet) {
	GinkgoHelper()
	Expect(client.IgnoreNotFound(api.Delete(ctx, firstPod(set)))).To(Succeed())
	observed(ctx, set, 0)
}

// mount writes the files that the container would find.
func (p *pod) mount(ctx context.Context, set *appsv1.StatefulSet) {
	GinkgoHelper()
	spec := set.Spec.Template.Spec
	sources := map[string]map[string][]byte{}
	for _, v := range spec.Volumes {
		sources[v.Name] = content(ctx, set.Namespace, v)
	}
	for _, m := range brokerOf(spec).VolumeMounts {
		folder := filepath.Join(p.root, m.MountPath)
		Expect(os.MkdirAll(folder, 0o700)).To(Succeed())
		for name, text := range sources[m.Name] {
			Expect(os.WriteFile(filepath.Join(folder, name), text, 0o600)).To(Succeed())
		}
	}
}

func content(ctx context.Context, namespace string, v corev1.Volume) map[string][]byte {
	GinkgoHelper()
	out := map[string][]byte{}
	switch {
	case v.Secret != nil:
		s, optional := &corev1.Secret{}, v.Secret.Optional != nil && *v.Secret.Optional
		err := api.Get(ctx, client.ObjectKey{Namespace: namespace, Name: v.Secret.SecretName}, s)
		if optional {
			err = client.IgnoreNotFound(err)
		}
		Expect(err).NotTo(HaveOccurred())
		if len(v.Secret.Items) == 0 {
			return s.Data
		}
		for _, i := range v.Secret.Items {
			if _, has := s.Data[i.Key]; optional && !has {
				continue
			}
			Expect(s.Data).To(HaveKey(i.Key))
			out[i.Path] = s.Data[i.Key]
		}
	case v.ConfigMap != nil:
		m := &corev1.ConfigMap{}
		Expect(api.Get(ctx, client.ObjectKey{Namespace: namespace, Name: v.ConfigMap.Name}, m)).To(Succeed())
		for name, text := range m.Data {
			out[name] = []byte(text)
		}
	}
	return out
}

// run serves with the mounted configuration, on ports of its own. After a restart, the digests of the broker's state
// must be those that it had when it stopped; run returns how many it compared.
func (p *pod) run() (compared int) {
	GinkgoHelper()
	file := filepath.Join(p.root, "etc/turnstone/config/turnstone.yaml")
	c, err := brokerconfig.Load(file)
	Expect(err).NotTo(HaveOccurred())
	c = p.local(c)
	ctx, cancel := context.WithCancel(context.Background())
	states := digests.Of(GinkgoTB(), p.root)
	checked, before := digestLog{states}, states.Compared()
	log, write := io.Pipe()
	ended := make(chan error, 1)
	go func() { // ends when cancel is called
		err := server.Run(ctx, server.Options{Config: c, ConfigFile: file, Override: p.local, Version: "test", LogTo: io.MultiWriter(checked, write), Fatal: func() { panic("the journal cannot go on") }})
		write.Close() //nolint:errcheck // a pipe
		ended <- err
	}()
	p.stop = sync.OnceFunc(func() { cancel(); <-ended }) //nolint:errcheck // it has ended
	DeferCleanup(p.stop)
	p.listen = awaitReady(log)
	p.admin = p.listen["https"]
	return states.Compared() - before
}

// A digestLog checks the digests in a broker's log, which is written line by line.
type digestLog struct{ states *digests.Directory }

func (l digestLog) Write(line []byte) (int, error) {
	defer GinkgoRecover()
	Expect(l.states.CheckLine(line)).To(Succeed())
	return len(line), nil
}

// local puts a configuration into the folder of the pod, on ports of its own.
func (p *pod) local(c brokerconfig.Config) brokerconfig.Config {
	c.Log.Level = "debug" // for the digests
	c.Listeners = slices.Clone(c.Listeners)
	for i, l := range c.Listeners {
		scheme, _, _ := strings.Cut(l, "://")
		c.Listeners[i] = scheme + "://127.0.0.1:0"
	}
	for _, file := range []*string{&c.DataDir, &c.TLS.CertFile, &c.TLS.KeyFile, &c.TLS.ClientCAFile, &c.TLS.CRLFile, &c.Auth.EncryptionKeyFile} {
		if *file != "" {
			*file = filepath.Join(p.root, *file)
		}
	}
	c.TLS.Certificates = slices.Clone(c.TLS.Certificates)
	for i := range c.TLS.Certificates {
		l := &c.TLS.Certificates[i]
		l.CertFile, l.KeyFile = filepath.Join(p.root, l.CertFile), filepath.Join(p.root, l.KeyFile)
	}
	sources, err := json.Marshal(c.Auth.Sources)
	Expect(err).NotTo(HaveOccurred())
	c.Auth.Sources = nil
	Expect(json.Unmarshal([]byte(strings.ReplaceAll(string(sources), `"/etc/`, `"`+p.root+"/etc/")), &c.Auth.Sources)).To(Succeed())
	if file := &c.Auth.PageLogin.ClientSecretFile; *file != "" {
		*file = filepath.Join(p.root, *file)
	}
	c.Auth.BootstrapUsers = slices.Clone(c.Auth.BootstrapUsers)
	for i := range c.Auth.BootstrapUsers {
		c.Auth.BootstrapUsers[i].PasswordFile = filepath.Join(p.root, c.Auth.BootstrapUsers[i].PasswordFile)
	}
	return c
}

// sync brings changed volumes to the pod that runs, as a kubelet does.
func (p *pod) sync(ctx context.Context, b *v1.MessageBroker) {
	GinkgoHelper()
	set := &appsv1.StatefulSet{}
	Expect(api.Get(ctx, client.ObjectKeyFromObject(b), set)).To(Succeed())
	p.mount(ctx, set)
}

// restart runs the present template of the pod.
func (p *pods) restart(ctx context.Context, b *v1.MessageBroker, running *pod) *pod {
	GinkgoHelper()
	running.stop()
	return p.startIn(ctx, b, running.root)
}

// awaitReady reads the log up to the line that says where the broker listens, and then forgets the rest.
func awaitReady(log io.Reader) map[string]string {
	GinkgoHelper()
	lines := bufio.NewScanner(log)
	var said []string
	for lines.Scan() {
		said = append(said, lines.Text())
		line := map[string]any{}
		if json.Unmarshal(lines.Bytes(), &line) == nil && line["msg"] == "ready" {
			go io.Copy(io.Discard, log) //nolint:errcheck // ends when the broker closes its log
			listen := map[string]string{}
			for _, scheme := range brokerconfig.Schemes {
				if address, ok := line[scheme].(string); ok {
					listen[scheme] = address
				}
			}
			return listen
		}
	}
	Fail("the broker ended before it was ready: " + strings.Join(said, "\n"))
	return nil
}

func brokerOf(spec corev1.PodSpec) corev1.Container {
	GinkgoHelper()
	for _, c := range spec.Containers {
		if c.Name == "broker" {
			return c
		}
	}
	Fail("the pod has no container called broker")
	return corev1.Container{}
}
