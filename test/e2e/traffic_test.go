package e2e_test

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	amqp "github.com/rabbitmq/amqp091-go"
)

// traffic has clients on every pod of a broker: a publisher of each protocol, and a consumer. One that loses its connection
// continues through the Service.
type traffic struct {
	*ledger
	name, queue string
	credentials account
	service     listener
	publishers  int
	// Publishers end first, so that the consumers can take the rest.
	stopPublishers, stopConsumers func()

	mu          sync.Mutex
	got         received
	settled     map[string]bool            // bodies whose acknowledgement is certain
	returned    []string                   // settled ones that came again
	history     map[string][]string        // by body: its deliveries and its settlement
	waits       map[string][]time.Duration // by pod: from when each message was due until its confirm
	disconnects map[string]int             // by the pod on which the client began
}

const (
	trafficEvery = 50 * time.Millisecond
	// confirmEvery is after how many acknowledgements a consumer publishes to its queue: the confirm makes them certain.
	confirmEvery = 20
)

var allProtocols = map[string]func(listener, account) (publisher, error){"AMQP": publishAMQP, "AMQP 1.0": publishAMQP10, "MQTT": publishMQTT}

// startTraffic connects clients to pods, which are given by name with their IP addresses.
func startTraffic(name, queue string, service listener, pods map[string]string, credentials account) *traffic {
	t := &traffic{
		ledger: newLedger(), name: name, queue: queue, credentials: credentials, service: service,
		got: received{}, settled: map[string]bool{}, history: map[string][]string{},
		waits: map[string][]time.Duration{}, disconnects: map[string]int{},
	}
	var publishers, consumers sync.WaitGroup
	publishing, stopPublishers := context.WithCancel(context.Background())
	consuming, stopConsumers := context.WithCancel(context.Background())
	t.stopPublishers = func() { stopPublishers(); publishers.Wait() }
	t.stopConsumers = func() { stopConsumers(); consumers.Wait() }
	DeferCleanup(func() { t.stopPublishers(); t.stopConsumers() })
	for pod, ip := range pods {
		first := listener{host: service.host, roots: service.roots, ip: ip}
		for protocol := range allProtocols {
			t.publishers++
			publishers.Go(func() { t.publish(publishing, pod, protocol, first) }) // ends with publishing
		}
		consumers.Go(func() { t.reconnect(consuming, pod, first, t.consume) }) // ends with consuming
	}
	return t
}

// reconnect runs a client until ctx ends.
func (t *traffic) reconnect(ctx context.Context, pod string, to listener, client func(context.Context, listener) error) {
	retry := time.NewTicker(trafficEvery)
	defer retry.Stop()
	for ; ctx.Err() == nil; <-retry.C {
		if err := client(ctx, to); err != nil && ctx.Err() == nil {
			t.fail(pod, err)
			t.mu.Lock()
			t.disconnects[pod]++
			t.mu.Unlock()
			to = t.service
		}
	}
}

// publish sends messages on a schedule, each until it is confirmed. Every attempt has a body of its own, so none is stored twice.
func (t *traffic) publish(ctx context.Context, pod, protocol string, first listener) {
	way, sent, attempts := pod+" "+protocol, 0, 0
	var began time.Time
	t.reconnect(ctx, pod, first, func(ctx context.Context, to listener) error {
		p, err := allProtocols[protocol](to, t.credentials)
		if err != nil {
			return err
		}
		defer p.close()
		if began.IsZero() {
			began = time.Now()
		}
		for ; ; sent++ {
			due := began.Add(time.Duration(sent) * trafficEvery)
			select {
			case <-ctx.Done():
				return nil
			case <-time.After(time.Until(due)):
			}
			attempts++
			body := fmt.Sprintf("%s %s %d", t.name, way, attempts)
			bounded, cancel := context.WithTimeout(ctx, publishTimeout)
			err := p.publish(bounded, body)
			if cancel(); err != nil {
				return err
			}
			t.confirm(way, body)
			t.mu.Lock()
			t.waits[pod] = append(t.waits[pod], time.Since(due))
			t.mu.Unlock()
		}
	})
}

func (t *traffic) consume(ctx context.Context, to listener) error {
	const prefetch = 100
	conn, err := to.amqp(t.credentials)
	if err != nil {
		return err
	}
	defer func() { conn.CloseDeadline(time.Now().Add(time.Second)) }() //nolint:errcheck // it may have ended by itself
	ch, err := conn.Channel()
	if err != nil {
		return err
	}
	if err := ch.Qos(prefetch, 0, false); err != nil {
		return err
	}
	if err := ch.Confirm(false); err != nil {
		return err
	}
	deliveries, err := ch.ConsumeWithContext(ctx, t.queue, "", false, false, false, false, nil)
	if err != nil {
		return err
	}
	var acknowledged []string
	for d := range deliveries {
		if err := d.Ack(false); err != nil {
			return err
		}
		if acknowledged = t.receive(to, d, acknowledged); len(acknowledged) == confirmEvery {
			if err := t.settle(ctx, to, ch, acknowledged); err != nil {
				return err
			}
			acknowledged = nil
		}
	}
	return amqp.ErrClosed
}

// receive records a delivery, and adds it to those that a consumer has acknowledged.
func (t *traffic) receive(from listener, d amqp.Delivery, acknowledged []string) []string {
	body := string(d.Body)
	if !strings.HasPrefix(body, t.name) {
		return acknowledged
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.got[body]++
	t.note(body, from, fmt.Sprint("delivered, redelivered=", d.Redelivered))
	if t.settled[body] {
		t.returned = append(t.returned, fmt.Sprintf("%s: %q", body, t.history[body]))
	}
	return append(acknowledged, body)
}

// settle makes acknowledgements certain.
func (t *traffic) settle(ctx context.Context, to listener, ch *amqp.Channel, bodies []string) error {
	confirm, err := ch.PublishWithDeferredConfirmWithContext(ctx, "", t.queue, false, false, amqp.Publishing{DeliveryMode: amqp.Persistent})
	if err != nil {
		return err
	}
	if acked, err := confirm.WaitContext(ctx); err != nil || !acked {
		return cmp.Or[error](err, amqp.ErrClosed)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, body := range bodies {
		t.settled[body] = true
		t.note(body, to, "settled")
	}
	return nil
}

// note adds to the history of a message; mu is held.
func (t *traffic) note(body string, at listener, what string) {
	t.history[body] = append(t.history[body], fmt.Sprint(time.Now().Format(time.StampMilli), " ", at.ip, " ", what))
}

// goOn waits until each publisher had some more messages confirmed.
func (t *traffic) goOn(ctx SpecContext) {
	GinkgoHelper()
	const more = 10
	before := t.copy().ways
	Eventually(ctx, func() (advanced int) {
		for way, n := range t.copy().ways {
			if n >= before[way]+more {
				advanced++
			}
		}
		return advanced
	}).Should(Equal(t.publishers), func() string { return fmt.Sprint("failures: ", t.failures()) })
}

// finish ends the clients, checks the messages, and reports the waits.
func (t *traffic) finish(ctx SpecContext) {
	GinkgoHelper()
	t.goOn(ctx)
	t.stopPublishers()
	Eventually(ctx, func() []string {
		t.mu.Lock()
		defer t.mu.Unlock()
		return t.lost(t.got)
	}).Should(BeEmpty(), "confirmed messages were lost")
	t.stopConsumers()
	Expect(t.returned).To(BeEmpty(), "messages came again after a certain acknowledgement")
	Expect(t.settled).NotTo(BeEmpty())
	var lines []string
	for _, pod := range slices.Sorted(maps.Keys(t.waits)) {
		w := slices.Sorted(slices.Values(t.waits[pod]))
		lines = append(lines, fmt.Sprintf("clients of %s: %d confirms, p99 %v, longest %v, %d failed connections",
			pod, len(w), w[len(w)*99/100].Round(time.Millisecond), w[len(w)-1].Round(time.Millisecond), t.disconnects[pod]))
	}
	AddReportEntry(t.name, strings.Join(lines, "\n"))
}
