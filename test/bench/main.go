// Bench measures brokers beside one another, on one machine and in one run, with the same client and the same work.
//
//	hack/bench -list
//	hack/bench -only amqp-durable -rounds 5
//	hack/bench -only mqtt-qos1 -peers turnstone -modes standalone,three
//	hack/bench -only ^cluster
//	hack/bench -peers turnstone -baseline /tmp/turnstone-before
//	hack/bench -address amqp://guest:guest@broker:5672 -only transient
//	hack/bench -growth -only bindings -nodes 3
//	hack/bench -fleet -targets -rounds 1
//	hack/bench -activemq -targets -length 10s
//
// A closed loop gives each publisher a window of 1,000 messages between publish and receive, so that nothing is dropped by
// overload and the throughput is the broker's maximum; workloads with a rate send when a message is due, and count its
// latency from then. Payloads carry run, publisher, sequence number and time; a measurement in which anything was lost,
// duplicated or reordered has failed. CPU, memory and bytes written are those of the broker's processes, from /proc.
//
// Peers alternate within each round, and every ratio is taken within a round, because a shared machine is noisy.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"net"
	"net/url"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/turnstone-mq/turnstone/test/bench/floor"
	"github.com/turnstone-mq/turnstone/test/bench/peer"
	"github.com/turnstone-mq/turnstone/test/kit/loopback"
)

const allPeers = "turnstone,single,floor,disk,mosquitto,nats,mochi,rabbitmq,activemq"

type options struct {
	only, peers, turnstone, address string
	baseline, floor, modes          string
	tolerance                       float64
	markdown, json, profile         string
	manual, from                    string
	rounds, nodes                   int
	scale                           scale
	length, warmUp, jvmWarmUp       time.Duration
	activeMQ                        bool
	list, growth, targets, fleet    bool
}

func main() {
	var o options
	flag.StringVar(&o.only, "only", "", "works, as a regular expression; all when empty")
	flag.StringVar(&o.peers, "peers", allPeers, "brokers, with commas between them; single is one node of Turnstone beside its cluster")
	flag.StringVar(&o.modes, "modes", allModes, "how Turnstone runs: standalone, as a cluster of one (turnstone-1), and on three nodes (turnstone-3)")
	flag.StringVar(&o.address, "address", "", "load a broker that runs instead: amqp://USER:PASSWORD@HOST:PORT/VHOST, amqp10://… or mqtt://…")
	flag.StringVar(&o.turnstone, "turnstone", "", "binary of the broker; built when empty")
	flag.StringVar(&o.baseline, "baseline", "", "binary of another build of the broker, measured as one more peer")
	flag.Float64Var(&o.tolerance, "tolerance", 0, "with -baseline: fail if a figure is worse by more than this percentage, and end a work's rounds once none can be; 0 does not compare")
	flag.StringVar(&o.floor, "serve-floor", "", "be the peer floor at this address, and measure nothing")
	flag.StringVar(&o.markdown, "markdown", "", "file to write the table to")
	flag.StringVar(&o.json, "json", "", "file to write every figure of every round to")
	flag.StringVar(&o.manual, "manual", "", "root of the repository: measure what the manual shows, and write its page of benchmarks and the README's figures")
	flag.StringVar(&o.from, "from", "", "with -manual: take the figures from this file of -json, and measure nothing")
	flag.StringVar(&o.profile, "profile", "", "directory to write CPU profiles of Turnstone to, one for each work (needs perf), or for each node of a cluster (for go tool pprof)")
	flag.IntVar(&o.rounds, "rounds", 3, "rounds")
	flag.IntVar(&o.scale.backlog, "backlog", 1_000_000, "messages of the backlog")
	flag.IntVar(&o.scale.connections, "connections", 100_000, "connections that say nothing; fewer where the limit of open files has no room for them")
	flag.IntVar(&o.scale.subscriptions, "subscriptions", 1_000_000, "subscriptions")
	flag.IntVar(&o.scale.retained, "retained", 1_000_000, "retained messages")
	flag.IntVar(&o.scale.devices, "devices", 1_000_000, "with -fleet: registered devices")
	flag.IntVar(&o.scale.updaters, "updaters", 600, "with -fleet: devices that update their shadows")
	flag.IntVar(&o.scale.reconnects, "reconnects", 15_000, "with -fleet: devices that connect again")
	flag.IntVar(&o.scale.trials, "trials", 5, "failures of a leader, for each kind of failure")
	flag.DurationVar(&o.length, "length", 3*time.Second, "length of one measurement")
	flag.DurationVar(&o.warmUp, "warm-up", time.Second, "time before it")
	flag.DurationVar(&o.jvmWarmUp, "jvm-warm-up", 40*time.Second, "the same where the broker or the client is a JVM")
	flag.BoolVar(&o.activeMQ, "activemq", false, "run the works of OpenWire and STOMP on a standalone node, beside ActiveMQ and RabbitMQ, instead of the others")
	flag.BoolVar(&o.list, "list", false, "list the works")
	flag.BoolVar(&o.growth, "growth", false, "run the works that measure how Turnstone's cost grows with their size, beside a bystander")
	flag.BoolVar(&o.fleet, "fleet", false, "run the works of a fleet of devices on three nodes of Turnstone, instead of the others")
	flag.BoolVar(&o.targets, "targets", false, "measure only what the project's targets need, until each is clearly met or -rounds end (15 for clusters of three and other brokers), and fail if one is missed")
	flag.IntVar(&o.nodes, "nodes", 1, "with -growth: 1 or 3 nodes")
	flag.Parse()
	if o.floor != "" {
		log.Fatal(serveFloor(o.floor))
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, o); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func serveFloor(address string) error {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	return floor.Serve(l, floor.Options{Dir: flag.Arg(0), Link: flag.Arg(1), Next: flag.Arg(2)})
}

func run(ctx context.Context, o options) error {
	only, err := regexp.Compile(o.only)
	if err != nil {
		return fmt.Errorf("-only: %w", err)
	}
	switch {
	case o.manual != "" && (o.growth || o.targets || o.activeMQ || o.only != "" || o.address != "" || o.peers != allPeers || o.modes != allModes):
		return errors.New("-manual chooses its own works and peers: leave out -growth, -targets, -activemq, -only, -address, -peers and -modes")
	case o.targets && (o.growth || o.address != "" || o.tolerance > 0):
		return errors.New("-targets chooses its own peers and rounds: leave out -growth, -address and -tolerance")
	case o.fleet && (o.growth || o.address != "" || o.manual != ""):
		return errors.New("-fleet has its own works and starts its own brokers: leave out -growth, -address and -manual")
	case o.activeMQ && (o.growth || o.fleet || o.address != "" || o.modes != allModes):
		return errors.New("-activemq has its own works and starts its own brokers: leave out -growth, -fleet, -address and -modes")
	case o.fleet && min(o.scale.devices, o.scale.updaters, o.scale.reconnects) < 1:
		return errors.New("-devices, -updaters and -reconnects must be at least 1")
	case o.from != "":
		return writeManualFrom(o.from, o.manual)
	case o.growth:
		return runGrowth(ctx, o, only)
	}
	if o.scale.trials < 1 {
		return fmt.Errorf("-trials is %d; want at least 1", o.scale.trials)
	}
	all, others := works(o.scale), peer.Peers
	if o.fleet {
		all, o.peers = fleetWorks(o.scale), ours
	}
	if o.activeMQ {
		all, others = activeMQWorks(o.scale), peer.STOMPPeers
		if o.peers == allPeers { // or the others would be installed
			o.peers = "turnstone,activemq,rabbitmq"
		}
	}
	if o.manual != "" {
		all = slices.DeleteFunc(all, func(w work) bool { return peersInManual(w.name) == nil })
		o.peers = "turnstone,rabbitmq,mosquitto,nats"
	}
	chosen := slices.DeleteFunc(all, func(w work) bool { return !only.MatchString(w.name) })
	if o.list {
		for _, w := range chosen {
			fmt.Printf("%-27s %s\n", w.name, w.what)
		}
		return nil
	}
	if err := raiseFiles(); err != nil {
		return err
	}
	b := &bench{options: o, ctx: ctx, results: newResults(), runs: rand.Uint32()}
	if o.address != "" {
		return b.elsewhere(chosen)
	}
	if b.chosenModes, err = parseModes(o.modes); err != nil {
		return err
	}
	binary, clean, err := turnstone(o.turnstone)
	if err != nil {
		return err
	}
	defer clean()
	tools, err := installed(o.peers)
	if err != nil {
		return err
	}
	peers := slices.DeleteFunc(others(tools), func(p peer.Peer) bool { return !slices.Contains(strings.Split(o.peers, ","), p.Name) })
	clusters := slices.DeleteFunc(peer.ClusterPeers(binary, tools), func(p peer.ClusterPeer) bool { return !slices.Contains(strings.Split(o.peers, ","), p.Name) })
	if slices.Contains(strings.Split(o.peers, ","), ours) {
		b.builds = append(b.builds, build{ours, binary})
	}
	if o.baseline != "" {
		b.builds = append(b.builds, build{baseline, o.baseline})
		clusters = append(clusters, peer.TurnstoneCluster(baseline, o.baseline))
	}
	b.singles, b.clusters, b.program = peers, clusters, tools["bench"]
	err = b.beside(chosen)
	if o.manual != "" && ctx.Err() == nil {
		err = errors.Join(err, b.results.writeManual(o.manual))
	}
	return err
}

func writeManualFrom(jsonFile, root string) error {
	if root == "" {
		return errors.New("-from needs -manual")
	}
	r, err := readResults(jsonFile)
	if err != nil {
		return err
	}
	return r.writeManual(root)
}

// bench is one run of the program.
type bench struct {
	options
	ctx         context.Context
	program     string // the benchmark's own, which serves the floor
	builds      []build
	chosenModes []mode
	singles     []peer.Peer // other brokers
	clusters    []peer.ClusterPeer
	results     *results
	runs        uint32
	failed      []error
}

// baseline is the name of the peer that -baseline adds.
const baseline = "baseline"

// A contender is a peer that can do a work.
type contender struct {
	name    string
	measure func(*site) (figures, error) // starts the peer, and stops it
}

func (b *bench) contenders(w work) (all []contender) {
	if w.placement != nil {
		for _, p := range b.clusters {
			if p.Name == ours || p.Name == baseline || slices.Contains(w.beside, p.Name) {
				all = append(all, contender{p.Name, func(s *site) (figures, error) { return b.measureCluster(s, w, p) }})
			}
		}
		return all
	}
	if all = b.inModes(w); w.rules { // no peer here has them
		return all
	}
	all = append(all, b.limits(w)...)
	for _, p := range b.singles {
		if p.Speaks(w.protocol) && p.Does(w.name) {
			all = append(all, contender{p.Name, func(s *site) (figures, error) { return b.measure(s, w, p) }})
		}
	}
	return all
}

// beside measures the peers, in turns.
func (b *bench) beside(works []work) error {
	for round := range b.rounds {
		for _, w := range works {
			if w.once && round > 0 || b.tolerance > 0 && b.results.cleared(w.name, b.tolerance) {
				continue
			}
			peers := slices.DeleteFunc(b.contenders(w), func(p contender) bool {
				return b.manual != "" && !slices.Contains(peersInManual(w.name), p.name) || b.targets && !b.results.neededForTargets(w.name, p.name)
			})
			if round%2 == 1 {
				slices.Reverse(peers)
			}
			for _, p := range peers {
				if b.targets && isShortRound(peers) {
					p = p.shortened()
				}
				b.one(round, w, p)
				if b.ctx.Err() != nil {
					return errors.Join(b.ctx.Err(), b.report())
				}
			}
		}
	}
	return b.report()
}

// report writes the results so far, and returns the failed measurements, the regressions and the missed targets.
func (b *bench) report() error {
	b.failed = append(b.failed, b.results.write(b.markdown, b.json))
	if b.targets {
		table, misses := b.results.judgeTargets()
		fmt.Printf("\n%s\n%s", b.results.description(), table)
		b.failed = append(b.failed, misses...)
	}
	if b.tolerance > 0 {
		table, regressions := b.results.comparisons(b.tolerance)
		fmt.Printf("\n%s\n", table)
		b.failed = append(b.failed, regressions...)
	}
	return errors.Join(b.failed...)
}

// one measures one peer once, and reports a failure prominently. In a comparison, the failure of another peer only costs the round: the
// baseline may have bugs that are fixed since.
func (b *bench) one(round int, w work, p contender) {
	at := fmt.Sprintf("round %d  %-26s %-11s", round+1, w.name, p.name)
	s := b.site(at)
	s.user, s.password, s.vhost = "guest", "guest", "/"
	f, err := p.measure(s)
	if b.ctx.Err() != nil {
		return // the figures of a measurement that was cut short mean nothing
	}
	if err != nil {
		if b.tolerance == 0 || strings.HasPrefix(p.name, ours) {
			b.failed = append(b.failed, fmt.Errorf("%s: %w", at, err))
		}
		fmt.Fprintf(os.Stderr, "%s FAILED: %v\n", at, err)
		f = nil
	} else {
		fmt.Fprintln(os.Stderr, at, f.line())
	}
	b.results.add(w, p.name, f)
}

func (b *bench) measure(s *site, w work, p peer.Peer) (f figures, err error) {
	broker, err := p.Start(b.ctx)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, broker.Stop()) }()
	s.broker, s.meter, s.address = broker, broker, broker.Address(w.protocol)
	if p.Name == activeMQPeer || w.protocol == openWireProtocol {
		s.warmUp = b.jvmWarmUp
	}
	if mode, is := strings.CutPrefix(p.Name, ours); is && b.profile != "" {
		stop, failed := broker.Profile(filepath.Join(b.profile, w.name+mode+".perf"))
		if failed != nil {
			return nil, failed
		}
		defer func() { err = errors.Join(err, stop()) }()
	}
	return w.measure(s, w)
}

func (b *bench) measureCluster(s *site, w work, p peer.ClusterPeer) (f figures, err error) {
	p.Fleet = w.fleet
	cluster, err := p.Start(b.ctx)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, cluster.Stop()) }()
	s.cluster, s.meter = cluster, cluster
	if p.Name == ours {
		s.profiles = b.profile
	}
	if f, err = w.measure(s, w); err != nil && cluster.Turnstone != nil {
		for _, n := range cluster.Turnstone.Nodes {
			s.progress("%s", n.LogTail())
		}
	}
	return f, err
}

func (b *bench) site(at string) *site {
	return &site{ctx: b.ctx, length: b.length, warmUp: b.warmUp, runs: &b.runs, progress: func(format string, args ...any) {
		fmt.Fprintf(os.Stderr, "%s %s\n", at, fmt.Sprintf(format, args...))
	}}
}

// elsewhere measures a broker that runs already.
func (b *bench) elsewhere(works []work) error {
	u, err := url.Parse(b.address)
	if err != nil || u.Host == "" || !slices.Contains([]string{"amqp", amqp10Protocol, "mqtt"}, u.Scheme) {
		return fmt.Errorf("-address %q: want amqp://USER:PASSWORD@HOST:PORT/VHOST, amqp10://USER:PASSWORD@HOST:PORT or mqtt://USER:PASSWORD@HOST:PORT", b.address)
	}
	if u.Port() == "" {
		u.Host = net.JoinHostPort(u.Hostname(), map[string]string{"amqp": "5672", amqp10Protocol: "5672", "mqtt": "1883"}[u.Scheme])
	}
	password, _ := u.User.Password()
	vhost := strings.TrimPrefix(u.Path, "/")
	if vhost == "" {
		vhost = "/"
	}
	for round := range b.rounds {
		for _, w := range works {
			if w.protocol != u.Scheme || w.placement != nil {
				continue
			}
			at := fmt.Sprintf("round %d  %-26s %-10s", round+1, w.name, u.Host)
			s := b.site(at)
			s.address, s.user, s.password, s.vhost = u.Host, u.User.Username(), password, vhost
			f, err := w.measure(s, w)
			if err != nil {
				return fmt.Errorf("%s: %w", at, err)
			}
			fmt.Fprintln(os.Stderr, at, f.line())
			b.results.add(w, u.Host, f)
		}
	}
	return b.results.write(b.markdown, b.json)
}

// turnstone returns the broker's binary and how to remove it.
func turnstone(given string) (string, func(), error) {
	if given != "" {
		return given, func() {}, nil
	}
	dir, err := os.MkdirTemp("", "bench-")
	if err != nil {
		return "", nil, err
	}
	clean := func() { os.RemoveAll(dir) } //nolint:errcheck // a temporary directory
	os.Setenv("CGO_ENABLED", "0")         //nolint:errcheck // as in a release; the name is valid
	binary, err := loopback.Build(context.Background(), dir, "")
	if err != nil {
		clean()
		return "", nil, err
	}
	return binary, clean, nil
}

// installed returns the paths of the peers that hack/ installs, of those that are asked for.
func installed(peers string) (map[string]string, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	tools := map[string]string{"bench": self}
	for name, command := range map[string][]string{
		"nats": {"hack/tool", "-path", "nats-server"}, "mochi": {"hack/tool", "-path", "mochi"}, "rabbitmq": {"hack/rabbitmq"},
	} {
		if !slices.Contains(strings.Split(peers, ","), name) {
			continue
		}
		install := exec.Command(command[0], command[1:]...)
		install.Stderr = os.Stderr
		out, err := install.Output()
		if err != nil {
			return nil, fmt.Errorf("install %s: %w", name, err)
		}
		tools[name] = strings.TrimSpace(string(out))
	}
	return tools, nil
}
