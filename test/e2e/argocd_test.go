package e2e_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"sigs.k8s.io/yaml"
)

// argoSpace has Argo CD's settings and Applications.
const argoSpace = namespace("argocd")

// argoCD is the application controller and the repository server of Argo CD, as processes beside the nodes, and a Git repository that
// they follow.
type argoCD struct{ repository string }

// startArgoCD starts one that ends with the calling node's container. It takes its CRDs from the directory of Argo CD's source.
func startArgoCD(ctx SpecContext, source string) argoCD {
	GinkgoHelper()
	a := argoCD{repository: GinkgoT().TempDir()}
	a.git(ctx, "init", "--initial-branch=main")
	argoSpace.must(ctx, "apply", "--server-side", "-k", filepath.Join(source, "manifests/crds"))
	Eventually(ctx, argoSpace.kubectl).WithArguments("apply", "--server-side", "-f", "testdata/argocd.yaml").Should(ContainSubstring("appproject"))
	argoSpace.must(ctx, "patch", "configmap", "argocd-cm", "--patch-file", "../../config/argocd/argocd-cm.yaml") // as in the manual

	redis, server := loopbackPort(ctx), loopbackPort(ctx)
	cache := "--redis=127.0.0.1:" + redis
	daemon("redis-server", "--bind", "127.0.0.1", "--port", redis, "--save", "")
	daemon("argocd-repo-server", cache, "--address=127.0.0.1", "--port="+server, "--metrics-address=127.0.0.1", "--metrics-port=0", "--disable-tls")
	daemon("argocd-application-controller", cache, "--repo-server=127.0.0.1:"+server, "--repo-server-plaintext", "--metrics-port=0",
		"--kubeconfig="+os.Getenv("KUBECONFIG"), "--namespace="+string(argoSpace), "--persist-resource-health",
		"--app-resync=20", "--app-resync-jitter=0") // Argo CD notices only by a resync that a CRD has become established
	return a
}

// loopbackPort returns a port that is free now.
func loopbackPort(ctx context.Context) string {
	GinkgoHelper()
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	Expect(err).NotTo(HaveOccurred())
	Expect(l.Close()).To(Succeed())
	return fmt.Sprint(l.Addr().(*net.TCPAddr).Port)
}

// daemon starts a program, which logs to .build/NAME.log. All parts of Argo CD are one program.
func daemon(name string, args ...string) {
	GinkgoHelper()
	program := name
	if strings.HasPrefix(name, "argocd-") {
		program = "argocd"
	}
	log, err := os.Create("../../.build/" + name + ".log")
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(log.Close)
	ctx, stop := context.WithCancel(context.Background())
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = GinkgoT().TempDir(), log, log
	cmd.Env = append(os.Environ(), "ARGOCD_BINARY_NAME="+name, "ARGOCD_FAKE_IN_CLUSTER=true", "ARGOCD_GPG_ENABLED=false", "TMPDIR="+cmd.Dir)
	Expect(cmd.Start()).To(Succeed())
	DeferCleanup(func() {
		stop()
		cmd.Wait() //nolint:errcheck // it was killed
	})
}

func (a argoCD) git(ctx context.Context, args ...string) string {
	GinkgoHelper()
	out, err := run(ctx, "", "git", append([]string{"-C", a.repository, "-c", "user.name=test", "-c", "user.email=test@example.com"}, args...)...)
	Expect(err).NotTo(HaveOccurred())
	return strings.TrimSpace(out)
}

// copy puts a directory into the repository.
func (a argoCD) copy(from, to string) {
	GinkgoHelper()
	Expect(os.CopyFS(filepath.Join(a.repository, to), os.DirFS(from))).To(Succeed())
}

// edit replaces a text in a file of the repository.
func (a argoCD) edit(file, from, to string) {
	GinkgoHelper()
	file = filepath.Join(a.repository, file)
	text, err := os.ReadFile(file)
	Expect(err).NotTo(HaveOccurred())
	Expect(string(text)).To(ContainSubstring(from))
	Expect(os.WriteFile(file, []byte(strings.Replace(string(text), from, to, 1)), 0o600)).To(Succeed())
}

func (a argoCD) commit(ctx context.Context) {
	GinkgoHelper()
	a.git(ctx, "add", "--all")
	a.git(ctx, "commit", "--message=change")
}

// create applies an Application of config/samples, with this repository and the values of a merge patch in YAML.
func (a argoCD) create(ctx context.Context, sample, values string) {
	GinkgoHelper()
	patch, err := yaml.YAMLToJSON([]byte(strings.ReplaceAll(values, "$REPOSITORY", "file://"+a.repository)))
	Expect(err).NotTo(HaveOccurred())
	app := argoSpace.must(ctx, "patch", "--local", "-f", "../../config/samples/gitops/argocd/"+sample, "--type=merge", "-p", string(patch), "-o", "json")
	_, err = argoSpace.apply(ctx, app, "apply", "--server-side", "-f", "-")
	Expect(err).NotTo(HaveOccurred())
}

// applicationStatus is what Argo CD says of an Application.
type applicationStatus struct {
	Sync           struct{ Status, Revision string }
	Health         health
	OperationState struct{ Phase, Message string }
	Conditions     []struct{ Type, Message string }
	Resources      []struct {
		Kind, Name, Status string
		Health             health
	}
}

type health struct{ Status, Message string }

// status returns the state of an Application.
func (a argoCD) status(ctx context.Context, name string) (s applicationStatus, err error) {
	text, err := argoSpace.field(ctx, "application/"+name, "{.status}")
	if err != nil {
		return s, err
	}
	return s, json.Unmarshal([]byte(text), &s)
}

// refresh tells Argo CD of the newest commit, as a webhook of Git does.
func (a argoCD) refresh(ctx context.Context, name string) {
	GinkgoHelper()
	argoSpace.must(ctx, "annotate", "application/"+name, "--overwrite", "argocd.argoproj.io/refresh=normal")
}

// settles waits until an Application has synced the newest commit, and has a health.
func (a argoCD) settles(ctx context.Context, name, health string) applicationStatus {
	GinkgoHelper()
	head := a.git(ctx, "rev-parse", "HEAD")
	a.refresh(ctx, name)
	var s applicationStatus
	Eventually(ctx, func(g Gomega) {
		var err error
		s, err = a.status(ctx, name)
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect([]string{s.Sync.Revision, s.Sync.Status, s.OperationState.Phase, s.Health.Status}).To(Equal([]string{head, "Synced", "Succeeded", health}), "%+v", s)
	}).WithTimeout(changeTimeout).Should(Succeed())
	Expect(s.Conditions).To(BeEmpty())
	return s
}

// remove deletes an Application with its objects.
func (a argoCD) remove(ctx context.Context, name string) {
	GinkgoHelper()
	argoSpace.must(ctx, "patch", "application/"+name, "--type=merge", "-p", `{"metadata": {"finalizers": ["resources-finalizer.argocd.argoproj.io"]}}`)
	argoSpace.must(ctx, "delete", "application/"+name, "--timeout=3m")
}
