package main

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/test/bench/peer"
)

// A mode is a way to run Turnstone. Every work that does not bring its own cluster runs in all modes.
type mode struct {
	name    string // in -modes
	members int    // of its cluster; zero for a node without a peer listener
}

var (
	standalone = mode{"standalone", 0}
	oneMember  = mode{"one", 1} // a MessageBroker with the default number of replicas
	threeNodes = mode{"three", peer.ClusterSize}
)

const allModes = "standalone,one,three"

// parseModes returns the modes of the flag -modes.
func parseModes(list string) (chosen []mode, err error) {
	known := []mode{standalone, oneMember, threeNodes}
	for name := range strings.SplitSeq(list, ",") {
		i := slices.IndexFunc(known, func(m mode) bool { return m.name == name })
		if i < 0 {
			return nil, fmt.Errorf("-modes has %q; want some of %s", name, allModes)
		}
		chosen = append(chosen, known[i])
	}
	return chosen, nil
}

// of returns the name under which the results have a build in this mode, such as turnstone-3.
func (m mode) of(build string) string {
	if m == standalone {
		return build
	}
	return fmt.Sprintf("%s-%d", build, m.members)
}

// A build is a binary of Turnstone.
type build struct{ name, program string }

// inModes returns the builds as contenders for a work, in each of the chosen modes.
func (b *bench) inModes(w work) (all []contender) {
	if b.activeMQ {
		return b.inDialects(w)
	}
	for _, m := range b.chosenModes {
		if (w.links || w.rules) && m != standalone {
			continue
		}
		for _, of := range b.builds {
			name := m.of(of.name)
			all = append(all, contender{name, func(s *site) (figures, error) {
				switch m {
				case threeNodes:
					return b.measureSpread(s, w, peer.TurnstoneCluster(name, of.program))
				case oneMember:
					return b.measure(s, w, peer.TurnstoneMember(name, of.program))
				}
				return b.measure(s, w, peer.Turnstone(name, of.program))
			}})
		}
	}
	return all
}

// measureSpread measures a work whose clients are spread over the nodes of a cluster; see site.node.
func (b *bench) measureSpread(s *site, w work, p peer.ClusterPeer) (f figures, err error) {
	cluster, err := p.Start(b.ctx)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, cluster.Stop()) }()
	for _, n := range cluster.Nodes {
		s.nodes = append(s.nodes, n.Address(strings.TrimSuffix(w.protocol, "10"))) // both versions of AMQP share a port
	}
	s.meter, s.address, s.members = cluster, s.nodes[0], cluster.Turnstone
	if b.profile != "" && p.Name == threeNodes.of(ours) {
		stop, failed := cluster.Profile(filepath.Join(b.profile, threeNodes.of(w.name)+".perf"))
		if failed != nil {
			return nil, failed
		}
		defer func() { err = errors.Join(err, stop()) }()
	}
	return w.measure(s, w)
}

// node returns the site with the address of one of its nodes; the index wraps around. A single node has every index.
func (s *site) node(index int) *site {
	if len(s.nodes) == 0 {
		return s
	}
	at := *s
	at.address = s.nodes[index%len(s.nodes)]
	return &at
}

// leaderOf returns the index of the node that leads a queue.
func (s *site) leaderOf(queue string) (int, error) {
	if s.members == nil {
		return 0, nil
	}
	return s.members.QueueLeader(s.ctx, queue)
}

// sites returns the sites of publisher n and consumer n. On three nodes every message crosses from one node to another.
func (l *load) sites(s *site, n int) (publisher, consumer *site) {
	if s.cluster != nil {
		return l.clusterSites(s, n)
	}
	if s.downstream != nil {
		return s, s.downstream
	}
	from, to := spread(n)
	if len(l.leaders) > 0 {
		leader := l.leaders[n%len(l.leaders)]
		from, to = leader+from, leader+to
	}
	return s.node(from), s.node(to)
}
