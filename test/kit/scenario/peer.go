package scenario

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/test/kit/activemq"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

// startTimeout is how long a peer may take to start on a busy machine.
const startTimeout = 3 * time.Minute

func startActiveMQ(t *testing.T) *Broker {
	dir, a := t.TempDir(), freeAddresses(t, "openwire", "stomp")
	command := func() *exec.Cmd { return activemq.Command(dir, a["openwire"], a["stomp"], JavaFlags...) }
	return &Broker{a, serve(t, command, a["openwire"], a["stomp"])}
}

// startRabbitMQ runs the RabbitMQ of hack/rabbitmq. All its ports are on loopback, also Erlang's.
func startRabbitMQ(t *testing.T) *Broker {
	install := exec.CommandContext(t.Context(), "../../../hack/rabbitmq")
	install.Stderr = t.Output()
	folder, err := install.Output()
	process.Check(t, err)
	programs, dir := strings.TrimSpace(string(folder)), t.TempDir()
	a := freeAddresses(t, "amqp", "stomp", "stompws", "distribution", "epmd")
	port := func(name string) string { return strings.TrimPrefix(a[name], "127.0.0.1:") }
	process.Check(t, os.WriteFile(dir+"/plugins", []byte("[rabbitmq_stomp,rabbitmq_web_stomp].\n"), 0o600))
	process.Check(t, os.WriteFile(dir+"/rabbitmq.conf", fmt.Appendf(nil, `listeners.tcp.1 = %s
stomp.listeners.tcp.1 = %s
web_stomp.tcp.ip = 127.0.0.1
web_stomp.tcp.port = %s
web_stomp.ws_frame = binary
distribution.listener.interface = 127.0.0.1
`, a["amqp"], a["stomp"], port("stompws")), 0o600))
	command := func(name string) func() *exec.Cmd {
		return func() *exec.Cmd {
			cmd := exec.Command(filepath.Join(programs, name))
			cmd.Env = append(os.Environ(), "PATH="+programs+":"+os.Getenv("PATH"), "HOME="+dir, "ERL_EPMD_ADDRESS=127.0.0.1",
				"ERL_EPMD_PORT="+port("epmd"), "RABBITMQ_NODENAME=rabbit@localhost", "RABBITMQ_DIST_PORT="+port("distribution"),
				"RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS=+S 1 +sbwt none -start_epmd false -kernel inet_dist_use_interface {127,0,0,1}",
				"RABBITMQ_CONF_ENV_FILE=/dev/null", "RABBITMQ_MNESIA_BASE="+dir+"/data", "RABBITMQ_LOG_BASE="+dir+"/log",
				"RABBITMQ_CONFIG_FILE="+dir+"/rabbitmq.conf", "RABBITMQ_ENABLED_PLUGINS_FILE="+dir+"/plugins")
			return cmd
		}
	}
	serve(t, command("epmd"), a["epmd"]) // or RabbitMQ would start one that outlives the test
	return &Broker{a, serve(t, command("rabbitmq-server"), a["amqp"], a["stomp"], a["stompws"])}
}

// serve runs a server until the test ends, and waits until it listens at some addresses. crash kills it and does so again.
func serve(t *testing.T, command func() *exec.Cmd, addresses ...string) (crash func(round int)) {
	output := process.Must(os.Create(filepath.Join(t.TempDir(), "output")))
	t.Cleanup(func() { process.Check(t, output.Close()) })
	kill := func() {}
	crash = func(int) {
		kill()
		if !eventually(startTimeout, func() bool { return !slices.ContainsFunc(addresses, listens) }) { // Erlang outlives its script
			t.Fatalf("the ports of %v stay open", addresses)
		}
		cmd := command()
		cmd.Stdout, cmd.Stderr = output, output
		kill = spawn(t, cmd)
		for _, address := range addresses {
			if !eventually(startTimeout, func() bool { return listens(address) }) {
				t.Fatalf("%s does not start: %s", cmd.Path, process.Must(os.ReadFile(output.Name())))
			}
		}
	}
	crash(0)
	return crash
}

func listens(address string) bool {
	conn, err := net.Dial("tcp", address)
	return err == nil && conn.Close() == nil
}

// eventually reports whether a condition comes true in time.
func eventually(timeout time.Duration, holds func() bool) bool {
	deadline, tick := time.After(timeout), time.Tick(100*time.Millisecond)
	for !holds() {
		select {
		case <-tick:
		case <-deadline:
			return false
		}
	}
	return true
}
