package e2e_test

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"strings"
	"time"

	mqtt "github.com/eclipse/paho.mqtt.golang"
	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/certificate"
)

// device is a client of a fleet, with a token or a certificate.
type device struct {
	name, token  string
	certificates []tls.Certificate
}

// publishes returns once the broker has acknowledged a message of the device.
func (d device) publishes(ctx context.Context, fleet listener) error {
	config := fleet.tls()
	config.Certificates = d.certificates
	options := mqtt.NewClientOptions().AddBroker("mqtts://" + fleet.address(portMQTTS)).SetClientID(d.name).SetTLSConfig(config).SetAutoReconnect(false)
	if d.token != "" {
		options.SetUsername(d.name).SetPassword(d.token)
	}
	c := mqtt.NewClient(options)
	defer c.Disconnect(0)
	if err := done(ctx, c.Connect()); err != nil {
		return err
	}
	return done(ctx, c.Publish("telemetry/"+d.name, 1, false, "here"))
}

// This is the drill of docs/kubernetes/backup.md.
var _ = Describe("A namespace that is deleted with its volumes", func() {
	It("comes back from its manifests with the last backup", func(ctx SpecContext) {
		p := &plant{namespace: "drill", broker: "main", queue: "events", credentials: account{"sensors", rand.Text()}}
		s := startStore(ctx)
		var err error
		p.authority, err = certificate.NewAuthority("drill", time.Now())
		Expect(err).NotTo(HaveOccurred())
		p.to = listener{host: "main.drill.svc", roots: x509.NewCertPool()}
		Expect(p.to.roots.AppendCertsFromPEM(p.authority.Certificate)).To(BeTrue())
		meter, err := p.authority.Issue([]string{"meter"}, time.Now())
		Expect(err).NotTo(HaveOccurred())
		pair, err := tls.X509KeyPair(meter.Certificate, meter.Key)
		Expect(err).NotTo(HaveOccurred())
		devices := []device{{name: "gateway", token: object.DeviceTokenPrefix + rand.Text()}, {name: "meter", certificates: []tls.Certificate{pair}}}
		keys := map[string][]byte{
			"default": []byte(rand.Text()), "encryption": []byte(rand.Text() + rand.Text()), "sensors": []byte(p.credentials.password), "gateway": []byte(devices[0].token),
		}
		manifests, err := os.ReadFile("testdata/drill.yaml")
		Expect(err).NotTo(HaveOccurred())
		sync := func() {
			p.must(ctx, "create", "namespace", string(p.namespace))
			p.must(ctx, "label", "namespace", string(p.namespace), "pod-security.kubernetes.io/enforce=restricted")
			_, err := p.apply(ctx, strings.ReplaceAll(string(manifests), "$ENDPOINT", s.endpoint), "apply", "--server-side", "-f", "-")
			Expect(err).NotTo(HaveOccurred())
			s.putCredentials(ctx, p)
			p.putSecret(ctx, "keys", corev1.SecretTypeOpaque, keys)
			for name, pair := range map[string]certificate.Pair{"authority": p.authority, "meter": meter} {
				p.putSecret(ctx, name, corev1.SecretTypeTLS, map[string][]byte{corev1.TLSCertKey: pair.Certificate, corev1.TLSPrivateKeyKey: pair.Key})
			}
			Eventually(ctx, p.waitingFor).WithTimeout(changeTimeout).Should(BeEmpty())
			p.becomesReady(ctx)
		}
		turnstone := func(args ...string) string {
			GinkgoHelper()
			said, code, err := p.turnstone(ctx, args...)
			Expect(err).NotTo(HaveOccurred())
			Expect(code).To(BeZero(), said)
			return said
		}
		Expect(p.namespace.remove(ctx)).To(Succeed()) // of a run before that failed

		By("starting empty, and adding a user and a device that no manifest has")
		sync()
		visitor := account{"visitor", rand.Text()}
		turnstone("users", "add", visitor.user, visitor.password, "--grant")
		said := turnstone("devices", "add", "pump", "--new-token", "--policy", "telemetry")
		_, token, found := strings.Cut(said, object.DeviceTokenPrefix)
		Expect(found).To(BeTrue(), said)
		devices = append(devices, device{name: "pump", token: object.DeviceTokenPrefix + strings.Fields(token)[0]})

		By("making a backup under load")
		load := startLoad("drill", p.to, p.credentials, note)
		load.goOn(ctx, 50)
		confirmed := load.copy()
		_, err = p.apply(ctx, fmt.Sprintf(`{"apiVersion": "messaging.turnstone.dev/v1", "kind": "Backup", "metadata": {"name": "last"},
			"spec": {"brokerRef": {"name": %q}, "verify": true, "deletionPolicy": "Delete"}}`, p.broker), "apply", "-f", "-")
		Expect(err).NotTo(HaveOccurred())
		p.must(ctx, "wait", "tbackup/last", "--for=condition=Ready", "--timeout=3m")
		load.stop()
		p.must(ctx, "wait", "tbackup/last", "--for=condition=Verified", "--timeout=3m")

		By("deleting the namespace, and syncing again")
		volumes := strings.Fields(p.must(ctx, "get", "pvc", "data-main-0", "data-main-1", "data-main-2", "-o", "jsonpath={range .items[*]}pv/{.spec.volumeName} {end}"))
		p.must(ctx, "delete", "namespace", string(p.namespace), "--timeout=5m")
		p.must(ctx, append([]string{"wait", "--for=delete", "--timeout=1m"}, volumes...)...)
		sync()
		p.must(ctx, "wait", p.object(), "--for=condition=DataRestored", "--timeout=1m")

		By("connecting with the passwords, tokens and certificates of before")
		p.takeAll(ctx, confirmed)
		for _, a := range []account{visitor, {"default", string(keys["default"])}} {
			conn, err := p.to.amqp(a)
			Expect(err).NotTo(HaveOccurred(), a.user)
			Expect(conn.Close()).To(Succeed())
		}
		fleet := listener{host: "main-devices.drill.svc", roots: p.to.roots}
		for _, d := range devices {
			Eventually(ctx, d.publishes).WithArguments(fleet).Should(Succeed(), d.name)
		}

		By("deleting a user and a device during a hibernation")
		p.must(ctx, "scale", p.object(), "--replicas=0")
		p.must(ctx, "wait", "--for=delete", "pod/main-0", "pod/main-1", "pod/main-2", "--timeout=3m")
		p.must(ctx, "delete", "user.messaging.turnstone.dev/sensors", "device.messaging.turnstone.dev/gateway", "--timeout=1m")
		p.must(ctx, "scale", p.object(), "--replicas=3")
		Eventually(ctx, func() error {
			kept := devices[1].publishes(ctx, fleet)
			_, err := p.to.amqp(p.credentials)
			Expect(err).To(HaveOccurred(), "the deleted user")
			Expect(devices[0].publishes(ctx, fleet)).NotTo(Succeed(), "the deleted device")
			return kept
		}).WithTimeout(changeTimeout).WithPolling(10 * time.Millisecond).Should(Succeed())
		Expect(p.namespace.remove(ctx)).To(Succeed())
	}, NodeTimeout(4*changeTimeout))
})
