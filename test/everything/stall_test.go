package everything

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

var stalledTimes = flag.Int("everything.stalled", 10, "how many times the memory limit waits for each stalled consumer")

const (
	memoryLimit   = 256 << 20
	floodBodySize = 32 << 10
	floodTopic    = "flood"
	// probe is the body of the messages by which the test learns that all consumers have subscribed.
	probe = "-1#"

	bystanderInterval = 20 * time.Millisecond
	maxBystanderP99   = 250 * time.Millisecond
)

// TestStalledConsumers lets a consumer of each kind stall behind a flood, in control groups of 256 MiB. A bystander in their virtual host
// must be served meanwhile, and each consumer must get the whole flood afterwards.
func TestStalledConsumers(t *testing.T) {
	if testing.Short() {
		t.Skip("it writes gigabytes, and needs root for its control groups")
	}
	path := build(t, "")
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, "-nodes"), func(t *testing.T) {
			p := newPlan(seed.First())
			p.nodes, p.underLoad, p.atRest, p.inRecovery = nodes, disturbance{}, disturbance{}, disturbance{}
			// These settings would slow the flood down, or end the stalled connections.
			p.settings = slices.DeleteFunc(p.settings, func(name string) bool { return name == "rates" || name == "quotas" || name == "tokens" })
			p.adjust = func(s *setup) {
				s.configure("storage.shards", 1) // the durable queues then share one copy of the flood
				s.configure("storage.segmentBytes", 64<<20)
				s.configure("links.allowedNetworks", []string{"127.0.0.0/8"})
			}
			s := &stall{t: t, messages: *stalledTimes * memoryLimit / floodBodySize, resumed: make(chan struct{})}
			p.scripts = map[string]func(*flow){"stall": s.play}
			for _, failure := range p.play(t, confined(t, path, memoryLimit), *patience*time.Duration(*stalledTimes)) {
				t.Error(failure)
			}
		})
	}
}

// A stall is one run of TestStalledConsumers.
type stall struct {
	*flow
	t        *testing.T
	messages int // of the flood
	resumed  chan struct{}
	stalled  []*stalled
}

// A stalled is a consumer that takes nothing but probes until the stall is over.
type stalled struct {
	name string
	over <-chan struct{}

	mu       sync.Mutex
	probed   bool   // guarded by mu
	received []bool // guarded by mu; by the number of a message
	err      error  // guarded by mu; why its connection has ended
}

func (s *stall) add(name string) *stalled {
	c := &stalled{name: name, over: s.resumed, received: make([]bool, s.messages)}
	s.stalled = append(s.stalled, c)
	return c
}

// take enters a message, and returns when the consumer may acknowledge it.
func (c *stalled) take(ctx context.Context, body string) error {
	text, _, _ := strings.Cut(body, "#")
	n, err := strconv.Atoi(text)
	if err != nil || n >= 0 && len(body) != floodBodySize {
		return fmt.Errorf("a body of %d bytes begins with %.20q", len(body), body)
	}
	if n >= 0 {
		select {
		case <-c.over:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.probed = true
	if n >= 0 {
		c.received[n] = true
	}
	return nil
}

// forgoTransient is for a session, which gets transient messages with QoS 0, and so only while it keeps up.
func (c *stalled) forgoTransient() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for n := 0; n < len(c.received); n += 2 {
		c.received[n] = true
	}
}

// forgoProbe is for a consumer that no message reaches before the stall is over.
func (c *stalled) forgoProbe() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.probed = true
}

func (c *stalled) end(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.err = err
}

// lacks returns an error if the consumer has had no probe, or lacks one of the first messages.
func (c *stalled) lacks(messages int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch missing := slices.Index(c.received[:messages], false); {
	case c.err != nil:
		return final{fmt.Errorf("%s has ended: %w", c.name, c.err)}
	case !c.probed:
		return fmt.Errorf("%s has received nothing", c.name)
	case missing >= 0:
		return fmt.Errorf("%s lacks message %d of %d", c.name, missing, messages)
	}
	return nil
}

func (s *stall) lacks(messages int) (err error) {
	for _, c := range s.stalled {
		err = errors.Join(err, c.lacks(messages))
	}
	return err
}

func (s *stall) play(f *flow) {
	s.flow = f
	s.addConsumers()
	s.addServices()
	bystanders := f.queue("bystander", nil)
	f.await("subscribe", func(ctx context.Context) error {
		err := f.with(ctx, []string{"amqp091"}, func(c client) error { return c.send(message{key: floodTopic, body: probe}) })
		return errors.Join(err, s.lacks(0))
	})
	var confirms []time.Duration
	stop := f.repeat(func(ctx context.Context) error {
		err := f.with(ctx, []string{"amqp091"}, func(c client) error { return s.timeConfirms(c, bystanders, &confirms) })
		if ctx.Err() == nil && err != nil {
			f.fail("the bystander is not served: %v", err)
		}
		return err
	})
	began := time.Now()
	f.must("flood", f.with(f.ctx, []string{"amqp091"}, s.flood))
	s.t.Logf("the flood took %v", time.Since(began).Round(time.Second))
	close(s.resumed)
	f.await("resume", func(context.Context) error { return s.lacks(s.messages) })
	stop()
	slices.Sort(confirms)
	p99 := confirms[len(confirms)*99/100]
	s.t.Logf("after %v, %d confirms of the bystander have a p99 of %v; the longest took %v", time.Since(began).Round(time.Second), len(confirms), p99, slices.Max(confirms))
	if p99 > maxBystanderP99 {
		f.fail("the bystander's confirms have a p99 of %v", p99)
	}
	f.enter(recovering)
	f.drain(bystanders)
}

// timeConfirms sends some of the bystander's messages. The next connection goes to another node.
func (s *stall) timeConfirms(c client, queue string, confirms *[]time.Duration) error {
	for range 50 {
		began := time.Now()
		if err := s.send(c, message{key: queue, toQueue: true}); err != nil {
			return err
		}
		*confirms = append(*confirms, time.Since(began))
		s.pause(bystanderInterval)
	}
	return nil
}

// flood publishes transient and persistent messages in turn, and returns when all are confirmed.
func (s *stall) flood(c client) error {
	const window = 64
	var unconfirmed []*amqp.DeferredConfirmation
	for n := range s.messages {
		body := fmt.Appendf(nil, "%d#", n)
		body = append(body, strings.Repeat("x", floodBodySize-len(body))...)
		p := amqp.Publishing{DeliveryMode: []uint8{amqp.Transient, amqp.Persistent}[n%2], Body: body}
		confirmation, err := c.(*client091).channel.PublishWithDeferredConfirm("amq.topic", floodTopic, false, false, p)
		if err != nil {
			return err
		}
		unconfirmed = append(unconfirmed, confirmation)
		for len(unconfirmed) > min(window, s.messages-1-n) {
			if !unconfirmed[0].Wait() {
				return fmt.Errorf("message %d is not confirmed", n+1-len(unconfirmed))
			}
			unconfirmed = unconfirmed[1:]
		}
	}
	return nil
}
