// Package peer starts the brokers that are compared, each with its default settings, on loopback and in a directory of its
// own, and reads the resource usage of their processes.
package peer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/turnstone-mq/turnstone/test/kit/loopback"
)

// Peer is a broker that can be started.
type Peer struct {
	Name string
	// Protocols are "mqtt", "nats", "stomp", "openwire", "amqp" and "amqp10", which is on the port of "amqp".
	Protocols []string
	command   func(dir string, ports map[string]int) *exec.Cmd
	// before starts a process that the broker would otherwise leave behind as a daemon; nil when there is none.
	before func(ports map[string]int) *exec.Cmd
	// define makes the broker of a command load the definitions in a file at its start; nil if it cannot.
	define   func(cmd *exec.Cmd, dir, file string) error
	restarts bool     // it can be killed and started again
	lacks    []string // beginnings of the names of works that it cannot do, or that take it many times their length
	only     []string // the same for the only works that it can do; nil for all
}

// Broker is a running one.
type Broker struct {
	process *loopback.Process
	Name    string
	peer    Peer
	dir     string
	ports   map[string]int
	aside   *exec.Cmd // the process that before started; not counted, and ended with the broker
}

// Peers returns the brokers beside Turnstone; tools has the paths of those that hack/ installs, by name.
func Peers(tools map[string]string) []Peer {
	rabbit := rabbitMQ(tools["rabbitmq"])
	return []Peer{
		floor(tools["bench"], "", ""),
		{Name: "mosquitto", Protocols: []string{"mqtt"}, lacks: []string{"mqtt-fan-out-1000"}, command: func(dir string, ports map[string]int) *exec.Cmd {
			file := filepath.Join(dir, "mosquitto.conf")
			// Its default drops messages beyond 1,000 for an offline session.
			text := fmt.Sprintf("listener %d 127.0.0.1\nallow_anonymous true\nmax_queued_messages 0\n", ports["mqtt"])
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				return exec.Command("false")
			}
			return exec.Command("mosquitto", "-c", file)
		}},
		{Name: "nats", Protocols: []string{"mqtt"}, lacks: []string{"mqtt-share", "mqtt-filters"}, command: func(dir string, ports map[string]int) *exec.Cmd {
			file := filepath.Join(dir, "nats.conf")
			text := fmt.Sprintf("server_name: bench\nhost: 127.0.0.1\nport: %d\njetstream { store_dir: %q }\nmqtt { host: 127.0.0.1, port: %d }\n", ports["dist"], dir, ports["mqtt"])
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				return exec.Command("false")
			}
			return exec.Command(tools["nats"], "-c", file)
		}},
		{Name: "mochi", Protocols: []string{"mqtt"}, command: func(_ string, ports map[string]int) *exec.Cmd {
			return exec.Command(tools["mochi"], "-tcp", fmt.Sprintf("127.0.0.1:%d", ports["mqtt"]),
				"-ws", fmt.Sprintf("127.0.0.1:%d", ports["dist"]), "-info", fmt.Sprintf("127.0.0.1:%d", ports["epmd"]))
		}},
		{Name: "rabbitmq", Protocols: []string{"amqp", "amqp10"}, lacks: []string{"amqp10-selector"}, command: rabbit.server, before: rabbit.epmd, define: defineRabbitMQ},
	}
}

// Turnstone returns a build of the broker as a peer.
func Turnstone(name, program string) Peer {
	return Peer{Name: name, Protocols: []string{"mqtt", "amqp", "amqp10"}, restarts: true, define: defineTurnstone, command: func(dir string, ports map[string]int) *exec.Cmd {
		return loopback.Serve(program, "--data", filepath.Join(dir, "data"),
			"--listen", fmt.Sprintf("mqtt://127.0.0.1:%d", ports["mqtt"]), "--listen", fmt.Sprintf("amqp://127.0.0.1:%d", ports["amqp"]))
	}}
}

func defineTurnstone(cmd *exec.Cmd, dir, file string) error {
	config := filepath.Join(dir, "turnstone.yaml")
	cmd.Args = append(cmd.Args, "--config", config)
	return os.WriteFile(config, fmt.Appendf(nil, "definitions: %q\n", file), 0o600)
}

// StartAnother starts a second broker of the same kind, which loads a file of RabbitMQ's definitions.
func (b *Broker) StartAnother(ctx context.Context, definitions []byte) (*Broker, error) {
	p := b.peer
	p.command = func(dir string, ports map[string]int) *exec.Cmd {
		cmd, file := b.peer.command(dir, ports), filepath.Join(dir, "definitions.json")
		if p.define == nil || os.WriteFile(file, definitions, 0o600) != nil || p.define(cmd, dir, file) != nil {
			return exec.Command("false")
		}
		return cmd
	}
	return p.Start(ctx)
}

// TurnstoneMember is Turnstone as the only member of a cluster.
func TurnstoneMember(name, program string) Peer {
	p := Turnstone(name, program)
	serve := p.command
	p.command = func(dir string, ports map[string]int) *exec.Cmd {
		certificates := filepath.Join(dir, "certificates")
		if _, err := os.Stat(certificates); err != nil {
			if create := []string{"peer-certs", certificates}; exec.Command(program, create...).Run() != nil {
				return exec.Command(program, create...) // its output shows why it fails
			}
		}
		cmd := serve(dir, ports)
		cmd.Args = append(cmd.Args, "--peer-certs", certificates, "--listen", fmt.Sprintf("peer://127.0.0.1:%d", ports["dist"]))
		return cmd
	}
	return p
}

// Speaks reports whether the peer knows a protocol.
func (p Peer) Speaks(protocol string) bool { return slices.Contains(p.Protocols, protocol) }

// Does reports whether the peer can do a work.
func (p Peer) Does(work string) bool {
	begins := func(prefix string) bool { return strings.HasPrefix(work, prefix) }
	return !slices.ContainsFunc(p.lacks, begins) && (p.only == nil || slices.ContainsFunc(p.only, begins))
}

// attempts is how often a start is tried: the ports that it gets are free when they are chosen, and may not be a moment
// later.
const attempts = 3

// Start starts the peer and waits until it accepts connections.
func (p Peer) Start(ctx context.Context) (b *Broker, err error) {
	for range attempts {
		if b, err = p.start(ctx); err == nil || ctx.Err() != nil {
			return b, err
		}
	}
	return nil, err
}

func (p Peer) start(ctx context.Context) (*Broker, error) {
	dir, err := os.MkdirTemp("", "bench-"+p.Name+"-")
	if err != nil {
		return nil, err
	}
	b := &Broker{Name: p.Name, peer: p, dir: dir, ports: map[string]int{}}
	if err := b.begin(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("start %s: %w", p.Name, err), b.Stop())
	}
	return b, nil
}

// begin takes ports and starts the processes. Stop must be called also when it fails.
func (b *Broker) begin(ctx context.Context) (err error) {
	for _, use := range []string{"mqtt", "amqp", "nats", "stomp", "openwire", "dist", "epmd"} {
		if b.ports[use], err = freePort(); err != nil {
			return err
		}
	}
	b.ports["amqp10"] = b.ports["amqp"]
	if b.peer.before != nil {
		aside := b.peer.before(b.ports)
		aside.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		if err := aside.Start(); err != nil {
			return fmt.Errorf("%s: %w", aside.Path, err)
		}
		b.aside = aside
	}
	return b.launch(ctx)
}

// launch starts the broker's process and waits until it accepts connections.
func (b *Broker) launch(ctx context.Context) error {
	cmd := b.peer.command(b.dir, b.ports)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // so that its children can be ended with it
	p, err := loopback.Run(cmd, loopback.Watch{LogFile: filepath.Join(b.dir, "output"), Interval: 10 * time.Millisecond})
	if err != nil {
		return err
	}
	b.process = p
	for _, protocol := range b.peer.Protocols {
		if err := p.Await(ctx, protocol, func(context.Context) error { return loopback.Probe(b.Address(protocol)) }); err != nil {
			output, _ := p.Log()
			return fmt.Errorf("it does not answer: %w\n%s", err, strings.TrimSpace(output))
		}
	}
	return nil
}

// Restarts reports whether the broker can be killed and started again on its data.
func (b *Broker) Restarts() bool { return b.peer.restarts }

// Restart kills the broker as a crash does, and starts it again on the same data and ports.
func (b *Broker) Restart(ctx context.Context) error {
	b.process.Kill()
	return b.launch(ctx)
}

func freePort() (int, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, err
	}
	defer l.Close() //nolint:errcheck // only its number is wanted
	return l.Addr().(*net.TCPAddr).Port, nil
}

// Address returns where the broker speaks a protocol.
func (b *Broker) Address(protocol string) string { return local(b.ports[protocol]) }

// PID returns the id of the broker's first process.
func (b *Broker) PID() int { return b.process.PID() }

// Usage is the resource usage of the broker's processes so far.
type Usage struct {
	CPU      time.Duration
	Resident int64 // bytes of memory
	Peak     int64 // the same at its highest since ResetPeak, the sum over the processes
	Read     int64 // bytes that system calls have read. The kernel leaves out recvfrom, with which Turnstone reads its clients
	// Written is bytes that the device of the broker's directory has written for all processes: /proc/PID/io counts whole
	// folios, of up to a megabyte, for each byte that is changed in them.
	Written int64
}

// Usage reads /proc for the broker's process and its descendants.
func (b *Broker) Usage() (Usage, error) {
	sum, alive := treeUsage(b.PID())
	if !alive {
		return sum, fmt.Errorf("%s has ended", b.Name)
	}
	var err error
	sum.Written, err = writtenTo(b.dir)
	return sum, err
}

// treeUsage returns the CPU time and memory of a process and its descendants.
func treeUsage(root int) (sum Usage, alive bool) {
	for _, pid := range descendants(root) {
		if u, err := usage(pid); err == nil { // otherwise it ended meanwhile
			sum.add(u)
			alive = true
		}
	}
	return sum, alive
}

func (u *Usage) add(o Usage) {
	u.CPU += o.CPU
	u.Resident += o.Resident
	u.Peak += o.Peak
	u.Read += o.Read
}

// descendants returns a process and all below it.
func descendants(root int) []int {
	children := map[int][]int{}
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil
	}
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		if fields := stat(pid); fields != nil {
			parent, _ := strconv.Atoi(fields[1])
			children[parent] = append(children[parent], pid)
		}
	}
	all := []int{root}
	for i := 0; i < len(all); i++ {
		all = append(all, children[all[i]]...)
	}
	return all
}

// stat returns the fields of /proc/PID/stat after the name, the state first.
func stat(pid int) []string {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return nil
	}
	return strings.Fields(string(b[bytes.LastIndexByte(b, ')')+1:]))
}

// cpuClock returns the id of the clock that counts the CPU time of a process, as clock_getcpuclockid(3) does. It has
// nanoseconds, where /proc/PID/stat has hundredths of a second.
func cpuClock(pid int) int32 { return int32(^pid<<3 | 2) }

func usage(pid int) (u Usage, err error) {
	var cpu unix.Timespec
	if err := unix.ClockGettime(cpuClock(pid), &cpu); err != nil {
		return u, err
	}
	u.CPU = time.Duration(cpu.Nano())
	if io, err := named(pid, "io", "rchar:"); err == nil { // not readable for a peer that has changed its user
		u.Read = io["rchar:"]
	}
	memory, err := named(pid, "status", "VmRSS:", "VmHWM:")
	if err != nil {
		return u, err
	}
	u.Resident, u.Peak = memory["VmRSS:"]<<10, memory["VmHWM:"]<<10
	return u, nil
}

// writtenTo returns how many bytes the device that holds a directory has written; zero when the system does not count them.
func writtenTo(dir string) (int64, error) {
	var stat unix.Stat_t
	if err := unix.Stat(dir, &stat); err != nil {
		return 0, fmt.Errorf("device of %s: %w", dir, err)
	}
	text, err := os.ReadFile("/proc/diskstats")
	if err != nil {
		return 0, err
	}
	device := []string{strconv.Itoa(int(unix.Major(stat.Dev))), strconv.Itoa(int(unix.Minor(stat.Dev)))}
	for line := range strings.Lines(string(text)) {
		if f := strings.Fields(line); len(f) > 9 && f[0] == device[0] && f[1] == device[1] {
			sectors, err := strconv.ParseInt(f[9], 10, 64)
			return sectors * 512, err
		}
	}
	return 0, nil
}

// named reads numbers by their names from a file of /proc/PID.
func named(pid int, file string, names ...string) (map[string]int64, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, file))
	if err != nil {
		return nil, err
	}
	out := make(map[string]int64)
	for line := range strings.Lines(string(text)) {
		for _, name := range names {
			rest, ok := strings.CutPrefix(line, name)
			if !ok {
				continue
			}
			if out[name], err = strconv.ParseInt(strings.Fields(rest)[0], 10, 64); err != nil {
				return nil, fmt.Errorf("%s of /proc/PID/%s: %w", name, file, err)
			}
		}
	}
	return out, nil
}

// ResetPeak begins a new measurement of the highest memory.
func (b *Broker) ResetPeak() error { return resetPeak(b.PID()) }

func resetPeak(root int) error {
	for _, pid := range descendants(root) {
		err := os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("reset the peak of memory: %w", err)
		}
	}
	return nil
}

// OwnCPU returns the CPU time of this process, which shows whether the load is the bottleneck.
func OwnCPU() time.Duration {
	u, err := usage(os.Getpid())
	if err != nil {
		return 0 // it is for information
	}
	return u.CPU
}

// Profile records where the broker spends its time into a file of perf, until the returned function is called.
func (b *Broker) Profile(file string) (stop func() error, err error) {
	return profile(file, strconv.Itoa(b.PID()))
}

func profile(file string, pids ...string) (stop func() error, err error) {
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return nil, err
	}
	perf := exec.Command("perf", "record", "-F", "499", "-g", "-p", strings.Join(pids, ","), "-o", file)
	if err := perf.Start(); err != nil {
		return nil, fmt.Errorf("profile: %w", err)
	}
	return func() error {
		perf.Process.Signal(os.Interrupt) //nolint:errcheck // it may have ended
		perf.Wait()                       //nolint:errcheck // it ends by the signal
		_, err := os.Stat(file)
		return err
	}, nil
}

// Stop ends the broker and its child processes, and removes its directory.
func (b *Broker) Stop() error { return b.stop(syscall.SIGTERM) }

func (b *Broker) stop(signal syscall.Signal) error {
	if b.process != nil {
		b.end(signal)
	}
	if b.aside != nil {
		syscall.Kill(-b.aside.Process.Pid, syscall.SIGKILL) //nolint:errcheck // it may have ended
		b.aside.Wait()                                      //nolint:errcheck // its exit status does not matter
	}
	return os.RemoveAll(b.dir)
}

// end ends the broker's process group, and those of its descendants that left it.
func (b *Broker) end(signal syscall.Signal) {
	pids := descendants(b.process.PID())
	b.process.Stop(signal, 20*time.Second)
	syscall.Kill(-b.process.PID(), syscall.SIGKILL) //nolint:errcheck // it may have ended
	for _, pid := range pids {
		if stat(pid) != nil {
			syscall.Kill(pid, syscall.SIGKILL) //nolint:errcheck // it may have ended
		}
	}
}
