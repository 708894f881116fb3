package e2e_test

import (
	"encoding/json"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// backup restores a backup that was taken under load into a new broker of another namespace.
func backup(p *plant) {
	It("begins in another namespace with a backup that was taken under load", func(ctx SpecContext) {
		s := startStore(ctx)
		s.putCredentials(ctx, p)
		place := map[string]any{"bucket": s.bucket, "endpoint": s.endpoint, "secretName": "store"}
		patch, err := json.Marshal(map[string]any{"spec": map[string]any{"backup": map[string]any{"schedule": "0 0 1 1 *", "s3": place}}})
		Expect(err).NotTo(HaveOccurred())
		_, err = p.kubectl(ctx, "patch", p.object(), "--type=merge", "-p", string(patch))
		Expect(err).NotTo(HaveOccurred())

		load := startLoad("backup", p.to, p.credentials, note)
		load.goOn(ctx, 100)
		before := load.copy()
		Eventually(ctx, func() error {
			_, err := p.kubectl(ctx, "create", "job", "--from=cronjob/"+p.broker+"-backup", "backup-now")
			return err
		}).Should(Succeed())
		Eventually(ctx, p.field).WithArguments(p.object(), "{.status.backup.lastName}").WithTimeout(2 * time.Minute).ShouldNot(BeEmpty())
		load.stop()
		Expect(load.failures()).To(BeEmpty())

		By("restoring it")
		other := &plant{namespace: "plant-copy", broker: p.broker, queue: p.queue, node: p.node, authority: p.authority, credentials: p.credentials}
		other.to = listener{host: other.broker + "." + string(other.namespace) + ".svc", roots: p.to.roots}
		other.remove(ctx) // of a run before that failed
		DeferCleanup(other.remove, NodeTimeout(2*time.Minute))
		_, err = other.kubectl(ctx, "create", "namespace", string(other.namespace))
		Expect(err).NotTo(HaveOccurred())
		_, err = other.kubectl(ctx, "label", "namespace", string(other.namespace), "pod-security.kubernetes.io/enforce=restricted")
		Expect(err).NotTo(HaveOccurred())
		other.showCertificate(ctx)
		s.putCredentials(ctx, other)
		place["prefix"] = string(p.namespace) + "/" + p.broker
		broker, err := json.Marshal(map[string]any{
			"apiVersion": "messaging.turnstone.dev/v1", "kind": "MessageBroker", "metadata": map[string]any{"name": other.broker},
			"spec": map[string]any{
				"storage": map[string]any{"size": "1Gi", "storageClassName": "growing"},
				"tls":     map[string]any{"secretRef": map[string]any{"name": "listener"}},
				"restore": map[string]any{"s3": place},
			},
		})
		Expect(err).NotTo(HaveOccurred())
		_, err = other.apply(ctx, string(broker), "apply", "--server-side", "-f", "-")
		Expect(err).NotTo(HaveOccurred())

		By("logging in with the password of before, and taking every message that was confirmed before the backup began")
		other.becomesReady(ctx)
		other.takeAll(ctx, before)
		p.takeAll(ctx, load.ledger)
	}, NodeTimeout(6*time.Minute))
}
