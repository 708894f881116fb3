package operator_test

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

// application is one of Argo CD's, which test/gitops syncs with Argo CD's own engine.
type application struct {
	program, kubeconfig string
	flags               []string
}

// synced lists the findings and actions of a sync. Objects are named KIND/NAME.
type synced struct {
	OutOfSync []string
	Results   map[string]string
}

// with are the objects that have a result, in order.
func (s synced) with(result string) []string {
	out := []string{}
	for _, name := range sortedKeys(s.Results) {
		if s.Results[name] == result {
			out = append(out, name)
		}
	}
	return out
}

func newApplication(name, namespace string, flags ...string) application {
	GinkgoHelper()
	compile := exec.Command("../../hack/gobin", "../gitops", ".", "gitops")
	compile.Stderr = GinkgoWriter
	program, err := compile.Output()
	Expect(err).NotTo(HaveOccurred())
	a := application{program: strings.TrimSpace(string(program)), kubeconfig: filepath.Join(GinkgoT().TempDir(), "kubeconfig")}
	Expect(os.WriteFile(a.kubeconfig, kubeconfig, 0o600)).To(Succeed())
	a.flags = append([]string{"-kubeconfig", a.kubeconfig, "-app", name, "-namespace", namespace}, flags...)
	return a
}

func (a application) sync(ctx context.Context, tree []*unstructured.Unstructured) synced {
	GinkgoHelper()
	var manifests, problems bytes.Buffer
	for _, u := range tree {
		text, err := json.Marshal(u)
		Expect(err).NotTo(HaveOccurred())
		manifests.WriteString("---\n")
		manifests.Write(text)
		manifests.WriteByte('\n')
	}
	c := exec.CommandContext(ctx, a.program, a.flags...)
	c.Stdin, c.Stderr = &manifests, &problems
	out, err := c.Output()
	Expect(err).NotTo(HaveOccurred(), problems.String())
	var s synced
	Expect(json.Unmarshal(out, &s)).To(Succeed())
	return s
}

// named are the objects of a tree as test/gitops names them, in order.
func named(tree []*unstructured.Unstructured) []string {
	out := make([]string, len(tree))
	for i, u := range tree {
		out[i] = u.GetKind() + "/" + u.GetName()
	}
	slices.Sort(out)
	return out
}

// without is a tree that lacks an object.
func without(tree []*unstructured.Unstructured, name string) []*unstructured.Unstructured {
	return slices.DeleteFunc(slices.Clone(tree), func(u *unstructured.Unstructured) bool { return u.GetKind()+"/"+u.GetName() == name })
}

// collect lets an object go that was deleted in the foreground, as the garbage collector would, and waits until it is gone.
func collect(ctx context.Context, o client.Object) {
	GinkgoHelper()
	Eventually(func() error {
		before := reread(ctx, o).DeepCopyObject().(client.Object)
		o.SetFinalizers(slices.DeleteFunc(o.GetFinalizers(), func(f string) bool { return f == metav1.FinalizerDeleteDependents }))
		return api.Patch(ctx, o, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}))
	}).Should(Succeed())
	Eventually(func() bool { return apierrors.IsNotFound(api.Get(ctx, client.ObjectKeyFromObject(o), o)) }).Should(BeTrue())
}

var _ = Describe("Argo CD's engine", Label("long"), func() {
	// The application is called like the broker, whose objects have its name in the label by which Argo CD may track.
	const name = "messages"
	none := []string{}
	DescribeTable("finds no difference after a sync, and prunes objects that leave the tree and nothing else", func(ctx SpecContext, tracking string, kept, claims []string) {
		n := newNamespace(ctx)
		tree := ofOurs(kustomized(filepath.Join(gitopsTree, "base")), n)
		for _, u := range tree {
			if u.GetKind() == "MessageBroker" {
				inherited := map[string]any{"labels": map[string]any{"team": "plant"}, "annotations": map[string]any{"cost-center": "7"}}
				Expect(unstructured.SetNestedMap(u.Object, inherited, "spec", "inheritedMetadata")).To(Succeed())
			}
		}
		app := newApplication(name, n, "-tracking="+tracking)
		first := app.sync(ctx, tree)
		Expect(first.OutOfSync).To(Equal(named(tree)))
		Expect(first.with("Synced")).To(Equal(named(tree)))

		By("letting the operator make everything")
		b := &v1.MessageBroker{}
		b.Namespace, b.Name = n, name
		o := startOperator(n, &pods{}, time.Minute)
		o.serve(ctx, b)
		claim := bind(ctx, b, "any")
		Eventually(allReady(ctx, tree)).Should(BeEmpty())
		made := func() map[string]types.UID {
			out := map[string]types.UID{}
			for _, c := range append(children(ctx, n), client.Object(reread(ctx, claim))) {
				if c.GetDeletionTimestamp().IsZero() {
					out[string(c.GetUID())+" "+c.GetName()] = c.GetUID()
				}
			}
			return out
		}
		before := made()
		Expect(len(before)).To(BeNumerically(">=", 14))

		again := app.sync(ctx, tree)
		Expect(again.OutOfSync).To(BeEmpty())
		Expect(again.with("Pruned")).To(BeEmpty())
		Expect(again.with("PruneSkipped")).To(Equal(kept))
		sensors := &v1.TopicPolicy{}
		sensors.Namespace, sensors.Name = n, "sensors"
		tree = without(tree, "TopicPolicy/sensors")
		Expect(app.sync(ctx, tree).with("Pruned")).To(Equal([]string{"TopicPolicy/sensors"}))
		collect(ctx, sensors)
		Expect(made()).To(Equal(before))

		By("removing the broker, whose volume and credentials stay")
		tree = without(tree, "MessageBroker/messages")
		Expect(app.sync(ctx, tree).with("Pruned")).To(Equal([]string{"MessageBroker/messages"}))
		Expect(made()).To(Equal(before))
		collect(ctx, b)
		set := &appsv1.StatefulSet{}
		set.Namespace, set.Name = n, name
		Expect(api.Delete(ctx, set)).To(Succeed())
		last := app.sync(ctx, tree)
		Expect(last.OutOfSync).To(BeEmpty())
		Expect(last.with("Pruned")).To(BeEmpty())
		Expect(last.with("PruneSkipped")).To(Equal(append(claims, kept...)))
		Expect(reread(ctx, claim).DeletionTimestamp).To(BeNil())
	},
		// An object that has the label and no owner counts as the application's, and stays by its annotations. A claim counts as its StatefulSet's.
		Entry("by label, as Argo CD 2 does", NodeTimeout(2*time.Minute), "label",
			[]string{"Secret/messages-admin", "Secret/messages-ca", "Secret/messages-default-user", "Secret/messages-peers", "Secret/messages-tls"}, []string{"PersistentVolumeClaim/data-messages-0"}),
		Entry("by annotation, as Argo CD 3 does", NodeTimeout(2*time.Minute), "annotation", none, none),
	)
})
