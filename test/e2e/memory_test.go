package e2e_test

import (
	"crypto/rand"
	"net"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	amqp "github.com/rabbitmq/amqp091-go"
)

var _ = Describe("A broker with 512Mi of memory", func() {
	const home = namespace("small")

	It("blocks publishers before the kernel would kill it, whatever the size of messages", func(ctx SpecContext) {
		Expect(home.remove(ctx)).To(Succeed()) // of a run before that failed
		DeferCleanup(func(ctx SpecContext) { Expect(home.remove(ctx)).To(Succeed()) }, NodeTimeout(3*time.Minute))
		_, err := home.apply(ctx, `
apiVersion: v1
kind: Namespace
metadata: {name: small, labels: {pod-security.kubernetes.io/enforce: restricted}}
---
apiVersion: messaging.turnstone.dev/v1
kind: MessageBroker
metadata: {name: main, namespace: small}
spec:
  storage: {ephemeral: true}
  resources: {limits: {memory: 512Mi}}
  configuration: {limits: {backlogBytes: 33554432}}
`, "apply", "--server-side", "-f", "-")
		Expect(err).NotTo(HaveOccurred())
		Eventually(ctx, home.waitingFor).WithTimeout(2 * time.Minute).Should(BeEmpty())
		s, err := home.secret(ctx, "main-default-user")
		Expect(err).NotTo(HaveOccurred())

		for _, size := range []int{100, 64 << 10, 8 << 20} {
			var socket net.Conn
			conn, err := amqp.DialConfig(s["amqp_url"], amqp.Config{Dial: func(network, address string) (net.Conn, error) {
				var err error
				socket, err = amqp.DefaultDial(dialTimeout)(network, address)
				return socket, err
			}})
			Expect(err).NotTo(HaveOccurred())
			// The alarm may come and go. The library panics if the socket closes while a notice waits for room in the channel.
			blocked := conn.NotifyBlocked(make(chan amqp.Blocking, 1024))
			ch, err := conn.Channel()
			Expect(err).NotTo(HaveOccurred())
			q, err := ch.QueueDeclare("", false, false, true, false, nil)
			Expect(err).NotTo(HaveOccurred())
			body := make([]byte, size)
			_, err = rand.Read(body)
			Expect(err).NotTo(HaveOccurred())
			go func() { // ends with the socket
				var err error
				for err == nil {
					err = ch.PublishWithContext(ctx, "", q.Name, false, false, amqp.Publishing{Body: body})
				}
			}()
			Eventually(ctx, blocked).WithTimeout(time.Minute).Should(Receive(HaveField("Active", BeTrue())), "messages of %d bytes", size)
			Consistently(ctx, home.field).WithArguments("pod/main-0", "{.status.containerStatuses[0].restartCount}").WithTimeout(5*time.Second).
				Should(Equal("0"), "messages of %d bytes", size)
			Expect(socket.Close()).To(Succeed()) // the queue is deleted with it; the broker does not read from a blocked connection
			Eventually(ctx, home.waitingFor).Should(BeEmpty())
		}
	}, NodeTimeout(6*time.Minute))
})
