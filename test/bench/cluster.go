package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/turnstone-mq/turnstone/test/bench/nats"
	"github.com/turnstone-mq/turnstone/test/bench/peer"
	"github.com/turnstone-mq/turnstone/test/bench/wire"
)

// A placement returns the nodes of publisher n and consumer n, counted from the leader of their queue. So the same share of
// the messages crosses between nodes in every broker, wherever it puts its leaders.
type placement func(n int) (publisher, consumer int)

func spread(n int) (publisher, consumer int)   { return n, n + 1 }
func atLeader(int) (publisher, consumer int)   { return 0, 0 }
func atFollower(int) (publisher, consumer int) { return 1, 1 }

// at returns the site with the address of one node of its cluster; the index wraps around.
func (s *site) at(node int) *site {
	at := *s
	at.address = s.cluster.Nodes[node%len(s.cluster.Nodes)].Address(s.cluster.Protocol)
	return &at
}

// clusterSites is sites for MQTT clients in a work that has its own cluster.
func (l *load) clusterSites(s *site, n int) (publisher, subscriber *site) {
	at := func(node int) *site {
		at := *s
		at.address = s.cluster.Nodes[node%len(s.cluster.Nodes)].Address("mqtt")
		return &at
	}
	from, to := l.work.placement(n)
	return at(from), at(to)
}

// connectCluster declares replicated queues and connects the clients. The queues end with the cluster.
func (l *load) connectCluster(s *site) error {
	declare, consume, publish := (*site).declareQuorum, l.consume, l.connectPublisher
	if s.cluster.Protocol == "nats" {
		declare, consume, publish = (*site).declareStream, l.consumeNATS, l.publishNATS
	}
	for n := range l.work.queues {
		leader, err := declare(s, l.name(n), n%len(s.cluster.Nodes))
		if err != nil {
			return err
		}
		l.leaders = append(l.leaders, leader)
	}
	for n := range l.work.consumers {
		_, node := l.work.placement(n)
		if err := consume(s.at(l.leaders[n%l.work.queues]+node), n); err != nil {
			return err
		}
	}
	for n := range l.work.publishers {
		node, _ := l.work.placement(n)
		if err := publish(s.at(l.leaders[n%l.work.queues]+node), n); err != nil {
			return err
		}
	}
	return nil
}

// declareQuorum declares a quorum queue through a node, and returns the node that leads it.
func (s *site) declareQuorum(queue string, node int) (leader int, err error) {
	c, err := s.at(node).amqp()
	if err != nil {
		return 0, err
	}
	defer c.Close() //nolint:errcheck // nothing is under way
	if err := c.Declare(queue, true, "quorum"); err != nil {
		return 0, err
	}
	if s.cluster.Turnstone != nil {
		return s.cluster.Turnstone.QueueLeader(s.ctx, queue)
	}
	return node, nil // RabbitMQ's default leader locator is client-local
}

// electionTimeout bounds the wait for JetStream, which refuses or ignores requests until its servers have a leader.
const electionTimeout = 30 * time.Second

// declareStream creates a work queue of JetStream through a node, and returns the node that leads it.
func (s *site) declareStream(queue string, node int) (leader int, err error) {
	for end := time.Now().Add(electionTimeout); ; s.pause(100 * time.Millisecond) {
		c, err := nats.Dial(s.at(node).address)
		if err != nil {
			return 0, err
		}
		name, err := c.CreateQueue(queue, peer.ClusterSize)
		c.Close() //nolint:errcheck // nothing is under way
		if err == nil {
			return strconv.Atoi(name)
		}
		if time.Now().After(end) || s.ctx.Err() != nil {
			return 0, err
		}
	}
}

func (l *load) consumeNATS(s *site, n int) error {
	c, err := nats.Dial(s.address)
	if err != nil {
		return err
	}
	l.newConsumer(c, c.Close, c.Receive).ack = c.Ack
	return c.Consume(l.name(n%l.work.queues), prefetch)
}

func (l *load) publishNATS(s *site, n int) error {
	c, err := nats.Dial(s.address)
	if err != nil {
		return err
	}
	p, subject := l.newPublisher(c), l.name(n%l.work.queues)
	p.add = func(b []byte, _ uint64) { c.Publish(subject, b) }
	p.confirms, p.confirm = wire.NewCredit(unconfirmed), c.Confirmed
	return nil
}

// roles name the nodes, counted from the leader of the first queue.
var roles = [peer.ClusterSize]string{"leader", "follower-1", "follower-2"}

// usagesByRole returns the usage of the nodes in the order of roles. A single node has every role.
func (s *site) usagesByRole(l *load) (byRole [peer.ClusterSize]peer.Usage, err error) {
	usages, err := s.cluster.Usages()
	if err != nil {
		return byRole, err
	}
	for role := range byRole {
		byRole[role] = usages[(l.leaders[0]+role)%len(usages)]
	}
	return byRole, nil
}

// replicated is throughput on a cluster. With one queue it also compares the CPU time of its followers and its leader.
func replicated(s *site, w work) (figures, error) {
	return loaded(s, w, func(l *load) (figures, error) {
		s.warm(l)
		from, err := s.usagesByRole(l)
		if err != nil {
			return nil, err
		}
		span, err := s.begin(l.received())
		if err != nil {
			return nil, err
		}
		profiles := s.profileNodes(l)
		s.pause(s.length)
		f, err := span.end(l.received())
		to, ended := s.usagesByRole(l)
		if err := errors.Join(err, ended, profiles.Wait()); err != nil {
			return nil, err
		}
		if w.queues == 1 && w.persistent {
			f[followerCPU] = float64(max(to[1].CPU-from[1].CPU, to[2].CPU-from[2].CPU)) / float64(to[0].CPU-from[0].CPU)
		}
		return f, nil
	})
}

// profileNodes begins to write a CPU profile of each node for the length of a measurement, if profiles are wanted.
func (s *site) profileNodes(l *load) *errgroup.Group {
	var profiles errgroup.Group
	if s.profiles == "" {
		return &profiles
	}
	for i, role := range roles {
		node := s.cluster.Turnstone.Nodes[(l.leaders[0]+i)%len(roles)]
		profiles.Go(func() error { // ends with the profile
			profile, err := node.CPUProfile(s.ctx, max(int(s.length.Seconds()), 1))
			if err := errors.Join(err, os.MkdirAll(s.profiles, 0o755)); err != nil {
				return err
			}
			return os.WriteFile(filepath.Join(s.profiles, l.work.name+"-"+role+".pprof"), profile, 0o644)
		})
	}
	return &profiles
}

// addNodePeaks adds the highest memory of each node.
func (s *site) addNodePeaks(l *load, f figures) error {
	usages, err := s.usagesByRole(l)
	for role, name := range [...]figure{leaderPeak, firstFollowerPeak, secondFollowerPeak} {
		f[name] = float64(usages[role].Peak) / (1 << 20)
	}
	return err
}

// failover returns the measurement of the pause in confirms after a queue's leader gets a signal. Each trial has a new queue,
// and fails if a message is lost, duplicated or reordered.
func failover(signal syscall.Signal) func(*site, work) (figures, error) {
	return func(s *site, w work) (figures, error) {
		var pauses []float64
		for trial := range w.trials {
			_, err := loaded(s, w, func(l *load) (figures, error) {
				pause, err := s.failLeader(l, signal)
				pauses = append(pauses, pause.Seconds())
				return figures{}, err
			})
			if err != nil {
				return nil, fmt.Errorf("trial %d: %w", trial+1, err)
			}
			s.progress("trial %d of %d: %.3f s", trial+1, w.trials, pauses[trial])
		}
		slices.Sort(pauses)
		return figures{medianPause: middle(pauses), longestPause: slices.Max(pauses)}, nil
	}
}

// signalDelay is the time for a signal to reach all threads of a process, which confirm messages until then.
const signalDelay = 20 * time.Millisecond

// failLeader signals the leader of the load's queue, and returns the time until a message that was published after the
// signal is confirmed. It then restores the cluster.
func (s *site) failLeader(l *load, signal syscall.Signal) (time.Duration, error) {
	s.pause(s.warmUp)
	leader, p := s.cluster.Turnstone.Nodes[l.leaders[0]], l.publishers[0]
	began := time.Now()
	if err := leader.Signal(signal); err != nil {
		return 0, err
	}
	s.pause(signalDelay)
	if err := s.until(l, "", p.sent.Load()+1, p.proven.Load); err != nil {
		return 0, err
	}
	pause := time.Since(began)
	return pause, s.revive(l.leaders[0], signal)
}

// revive undoes a signal, and waits until the node has its share of the leaderships again.
func (s *site) revive(node int, signal syscall.Signal) (err error) {
	c := s.cluster.Turnstone
	if n := c.Nodes[node]; signal == syscall.SIGSTOP {
		err = n.Signal(syscall.SIGCONT)
	} else {
		n.Kill()
		err = n.Start()
	}
	if err != nil {
		return err
	}
	if err := c.AwaitSettled(s.ctx); err != nil {
		return err
	}
	return c.AwaitBalanced(s.ctx)
}
