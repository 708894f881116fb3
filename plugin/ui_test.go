package plugin

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/onsi/gomega/gbytes"
	corev1 "k8s.io/api/core/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/turnstone-mq/turnstone/controllers/resource"
	"github.com/turnstone-mq/turnstone/internal/testkit/certs"
	"github.com/turnstone-mq/turnstone/plugin/cluster"
)

var _ = Describe("ui", func() {
	It("serves the admin listener on loopback, without credentials, until it is interrupted", func(ctx SpecContext) {
		b := newBroker(ctx)
		programs := GinkgoT().TempDir()
		for _, opener := range []string{"xdg-open", "open"} {
			Expect(os.WriteFile(filepath.Join(programs, opener), []byte("#!/bin/sh\nprintf %s \"$1\" >\"$PATH/opened\"\n"), 0o700)).To(Succeed()) //nolint:gosec // a program
		}
		GinkgoT().Setenv("PATH", programs)
		running, interrupt := context.WithCancel(ctx)
		defer interrupt()
		out, code := gbytes.NewBuffer(), make(chan int, 1)
		go func() { // ends at the interrupt
			args := []string{"ui", brokerName, "--address", b.url, "--kubeconfig", kubeconfig, "-n", b.namespace}
			code <- Run(running, args, Streams{Out: out, Err: GinkgoWriter}, Version{})
		}()
		Eventually(out).Should(gbytes.Say("Ctrl-C"))
		text := string(out.Contents())
		Expect(text).To(ContainSubstring(" -n " + b.namespace + " get secret broker-admin "))
		Expect(text).NotTo(ContainSubstring("admin-secret-value"))
		page := regexp.MustCompile(`http://127\.0\.0\.1:\d+/`).FindString(text)
		Eventually(func() ([]byte, error) { return os.ReadFile(filepath.Join(programs, "opened")) }).Should(BeEquivalentTo(page))

		Expect(http.Get(page + "v1/queues")).To(HaveHTTPStatus(http.StatusUnauthorized))                                                //nolint:noctx,bodyclose // a test
		Expect(http.Get(strings.Replace(page, "//", "//admin:admin-secret-value@", 1) + "v1/queues")).To(HaveHTTPStatus(http.StatusOK)) //nolint:noctx,bodyclose // a test
		interrupt()
		Eventually(code).Should(Receive(BeZero()))
	})

	It("refuses another broker's certificate, and explains a wrong address and a missing pod", func(ctx SpecContext) {
		b, other := newBroker(ctx), newBroker(ctx)
		for address, want := range map[string]result{
			other.url:            {code: ExitFailed, err: "does not have this broker's certificate"},
			"http://127.0.0.1:1": {code: ExitUsage, err: "want https://HOST:PORT"},
			"":                   {code: ExitFailed, err: `no pod of MessageBroker "broker" runs`},
		} {
			r := run(ctx, b.namespace, nil, "ui", brokerName, "--no-browser", "--address="+address)
			Expect(r.code).To(Equal(want.code), r.err)
			Expect(r.err).To(ContainSubstring(want.err))
		}
	})

	It("reads the trusted certificates again after a failed connection", func(ctx SpecContext) {
		b := newBroker(ctx)
		c, err := cluster.From(restConfig, b.namespace)
		Expect(err).NotTo(HaveOccurred())
		mb, err := c.Broker(ctx, brokerName)
		Expect(err).NotTo(HaveOccurred())
		trust := func(authority string) {
			s := &corev1.Secret{StringData: map[string]string{"ca.crt": authority}}
			s.Namespace, s.Name = b.namespace, resource.AuthoritySecret(brokerName)
			Expect(api.Update(ctx, s)).To(Succeed())
		}
		right := &corev1.Secret{}
		Expect(api.Get(ctx, kube.ObjectKey{Namespace: b.namespace, Name: resource.AuthoritySecret(brokerName)}, right)).To(Succeed())
		dialer := c.AdminDialer(mb, strings.TrimPrefix(b.url, "https://"))
		defer dialer.Close()

		trust(string(certs.PEM(certs.SelfSigned("", "other"))))
		Expect(dialer.Dial(ctx)).Error().To(MatchError(ContainSubstring("unknown authority")))
		trust(string(right.Data["ca.crt"]))
		conn, err := dialer.Dial(ctx)
		Expect(err).NotTo(HaveOccurred())
		Expect(conn.Close()).To(Succeed())
	})
})
