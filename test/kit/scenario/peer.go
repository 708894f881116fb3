package scenario

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
	"github.com/turnstone-mq/turnstone/test/kit/activemq"
	"github.com/turnstone-mq/turnstone/test/kit/loopback"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

// startTimeout is how long a peer may take to start on a busy machine.
const startTimeout = 3 * time.Minute

func startActiveMQ(t *testing.T) *Broker {
	dir, a := t.TempDir(), process.FreeAddresses(t, "openwire", "stomp")
	command := func() *exec.Cmd { return activemq.Command(dir, a["openwire"], a["stomp"], JavaFlags...) }
	return &Broker{a, serve(t, command, a["openwire"], a["stomp"])}
}

func startRabbitMQ(t *testing.T) *Broker {
	a := process.FreeAddresses(t, "amqp", "stomp", "stompws", "distribution", "epmd")
	settings := fmt.Sprintf("stomp.listeners.tcp.1 = %s\nweb_stomp.tcp.ip = 127.0.0.1\nweb_stomp.tcp.port = %s\nweb_stomp.ws_frame = binary\n", a["stomp"], Port(a["stompws"]))
	return &Broker{a, RunRabbitMQ(t, a, "rabbitmq_stomp,rabbitmq_web_stomp", settings)}
}

// Port returns the port of an address on 127.0.0.1.
func Port(address string) string { return strings.TrimPrefix(address, "127.0.0.1:") }

// RunRabbitMQ runs the RabbitMQ of hack/rabbitmq with some plugins and settings, and waits until it listens at all addresses of a. The
// settings name these addresses, except for "amqp" and for Erlang's "distribution" and "epmd". crash kills RabbitMQ and starts it again.
func RunRabbitMQ(t *testing.T, a map[string]string, plugins, settings string) (crash func(round int)) {
	install := exec.CommandContext(t.Context(), "../../../hack/rabbitmq")
	install.Stderr = t.Output()
	folder, err := install.Output()
	process.Check(t, err)
	programs, dir := strings.TrimSpace(string(folder)), t.TempDir()
	settings = "listeners.tcp.1 = " + a["amqp"] + "\ndistribution.listener.interface = 127.0.0.1\n" + settings
	process.Check(t, os.WriteFile(dir+"/plugins", []byte("["+plugins+"].\n"), 0o600))
	process.Check(t, os.WriteFile(dir+"/rabbitmq.conf", []byte(settings), 0o600))
	command := func(name string) func() *exec.Cmd {
		return func() *exec.Cmd {
			cmd := exec.Command(filepath.Join(programs, name))
			cmd.Env = append(os.Environ(), "PATH="+programs+":"+os.Getenv("PATH"), "HOME="+dir, "ERL_EPMD_ADDRESS=127.0.0.1",
				"ERL_EPMD_PORT="+Port(a["epmd"]), "RABBITMQ_NODENAME=rabbit@localhost", "RABBITMQ_DIST_PORT="+Port(a["distribution"]),
				"RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS=+S 1 +sbwt none -start_epmd false -kernel inet_dist_use_interface {127,0,0,1}",
				"RABBITMQ_CONF_ENV_FILE=/dev/null", "RABBITMQ_MNESIA_BASE="+dir+"/data", "RABBITMQ_LOG_BASE="+dir+"/log",
				"RABBITMQ_CONFIG_FILE="+dir+"/rabbitmq.conf", "RABBITMQ_ENABLED_PLUGINS_FILE="+dir+"/plugins")
			return cmd
		}
	}
	serve(t, command("epmd"), a["epmd"]) // or RabbitMQ would start one that outlives the test
	own := slices.DeleteFunc(slices.Collect(maps.Values(a)), func(address string) bool { return address == a["epmd"] })
	return serve(t, command("rabbitmq-server"), own...)
}

// serve runs a server until the test ends, and waits until it listens at some addresses. crash kills it and does so again.
func serve(t *testing.T, command func() *exec.Cmd, addresses ...string) (crash func(round int)) {
	output := process.Must(os.Create(filepath.Join(t.TempDir(), "output")))
	t.Cleanup(func() { process.Check(t, output.Close()) })
	kill := func() {}
	crash = func(int) {
		kill()
		if !poll.Within(startTimeout).Every(100 * time.Millisecond).Holds(func() bool { return !slices.ContainsFunc(addresses, listens) }) { // Erlang outlives its script
			t.Fatalf("the ports of %v stay open", addresses)
		}
		cmd := command()
		cmd.Stdout, cmd.Stderr = output, output
		kill = spawn(t, cmd)
		for _, address := range addresses {
			if !poll.Within(startTimeout).Every(100 * time.Millisecond).Holds(func() bool { return listens(address) }) {
				t.Fatalf("%s does not start: %s", cmd.Path, process.Must(os.ReadFile(output.Name())))
			}
		}
	}
	crash(0)
	return crash
}

func listens(address string) bool { return loopback.Probe(address) == nil }
