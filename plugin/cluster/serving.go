package cluster

import (
	"context"
	"fmt"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// Kubernetes calls a pod ready for some seconds after its process has ended, and for most of a minute after its node was lost. So
// the choice among several pods asks their processes.
const (
	probeTimeout = 10 * time.Second
	// graceTimeout is how long other pods may take after one has answered that it is not ready.
	graceTimeout = 2 * time.Second
)

// A Health is the state of a pod's process. A higher one is of more use.
type Health int

// The states of a process.
const (
	Silent   Health = iota // it does not answer
	Waiting                // it has no data, and waits until the cluster adds it
	NotReady               // it starts, drains, or has no quorum
	Serving
)

// A Probe is the answer of a pod to its health checks.
type Probe struct {
	Pod    corev1.Pod
	Health Health
	Why    error // nil if it serves
}

// ServingPod returns a pod of a broker that serves clients. If none does, it returns the one that can answer most.
func (c *Cluster) ServingPod(ctx context.Context, b *v1.MessageBroker) (corev1.Pod, error) {
	pods, err := c.Pods(ctx, b)
	if err != nil {
		return corev1.Pod{}, err
	}
	switch running := Running(pods); len(running) {
	case 0:
		return corev1.Pod{}, WhyNotRunning(b, pods)
	case 1:
		return running[0], nil
	default:
		best := c.healthiest(ctx, b, running)
		if best.Health == Silent {
			return best.Pod, fmt.Errorf("no pod of MessageBroker %q answers: %w", b.Name, best.Why)
		}
		return best.Pod, nil
	}
}

func (c *Cluster) healthiest(ctx context.Context, b *v1.MessageBroker, pods []corev1.Pod) Probe {
	var probing sync.WaitGroup
	defer probing.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan Probe, len(pods))
	for _, pod := range pods {
		probing.Go(func() { answers <- c.probe(ctx, b, pod) }) // ends with ctx
	}
	best := <-answers
	var grace <-chan time.Time
	for left := len(pods) - 1; left > 0 && best.Health != Serving; left-- {
		if best.Health == NotReady && grace == nil {
			grace = time.After(graceTimeout)
		}
		select {
		case p := <-answers:
			if p.Health > best.Health {
				best = p
			}
		case <-grace:
			return best
		}
	}
	return best
}

// Probes asks some pods at once, and returns their answers in the same order. It needs no password.
func (c *Cluster) Probes(ctx context.Context, b *v1.MessageBroker, pods []corev1.Pod) []Probe {
	probes := make([]Probe, len(pods))
	var probing sync.WaitGroup
	for i, pod := range pods {
		probing.Go(func() { probes[i] = c.probe(ctx, b, pod) }) // ends with probeTimeout
	}
	probing.Wait()
	return probes
}

func (c *Cluster) probe(ctx context.Context, b *v1.MessageBroker, pod corev1.Pod) Probe {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	a, err := c.anonymous(ctx, b, pod)
	if err != nil {
		return Probe{pod, Silent, err}
	}
	defer a.Close()
	_, why := a.Ready(ctx)
	if why == nil {
		return Probe{pod, Serving, nil}
	}
	switch health, err := a.Alive(ctx); {
	case err != nil:
		return Probe{pod, Silent, fmt.Errorf("pod %s: %w", pod.Name, why)}
	case health.Waiting:
		return Probe{pod, Waiting, why}
	}
	return Probe{pod, NotReady, why}
}

// anonymous connects to the admin API of a pod without a user.
func (c *Cluster) anonymous(ctx context.Context, b *v1.MessageBroker, pod corev1.Pod) (*Admin, error) {
	trust, err := c.trust(ctx, b)
	if err != nil {
		return nil, err
	}
	t, err := c.Forward(ctx, pod, resource.PortAdmin)
	if err != nil {
		return nil, err
	}
	client, err := admin.New(admin.Options{URL: "https://" + t.Address, TLS: trust})
	if err != nil {
		t.Close()
		return nil, err
	}
	return &Admin{Client: client, Pod: pod.Name, tunnel: t}, nil
}
