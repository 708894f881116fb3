package rabbitmq_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	broker "github.com/turnstone-mq/turnstone/test/kit/process"
)

// password is every user's. The administrator is called "admin".
const password = "a-long-secret"

// startTimeout is how long RabbitMQ may take to start on a busy machine.
const startTimeout = 3 * time.Minute

// startRabbitMQ runs the RabbitMQ of hack/rabbitmq until the test ends. All its ports are free ones on loopback, also Erlang's.
// Plugins and settings are added to the management plug-in and its configuration.
func startRabbitMQ(t *testing.T, plugins, settings string) *server {
	t.Helper()
	programs, dir := currentRabbitMQ(t), t.TempDir()
	ports := freePorts(t, 4)
	amqp, web, distribution, mapper := ports[0], ports[1], ports[2], ports[3]
	for name, text := range map[string]string{
		"plugins": "[rabbitmq_management," + plugins + "].\n",
		"rabbitmq.conf": fmt.Sprintf(`listeners.tcp.1 = 127.0.0.1:%s
management.tcp.ip = 127.0.0.1
management.tcp.port = %s
distribution.listener.interface = 127.0.0.1
collect_statistics_interval = 200
default_user = admin
default_pass = %s
`, amqp, web, password) + settings,
	} {
		broker.Check(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	env := append(os.Environ(), "PATH="+programs+":"+os.Getenv("PATH"), "HOME="+dir, "ERL_EPMD_ADDRESS=127.0.0.1", "ERL_EPMD_PORT="+mapper,
		"RABBITMQ_NODENAME=rabbit@localhost", "RABBITMQ_DIST_PORT="+distribution, "RABBITMQ_CONF_ENV_FILE=/dev/null",
		"RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS=+S 1 +sbwt none -start_epmd false -kernel inet_dist_use_interface {127,0,0,1}",
		"RABBITMQ_MNESIA_BASE="+dir+"/data", "RABBITMQ_LOG_BASE="+dir+"/log", "RABBITMQ_CONFIG_FILE="+dir+"/rabbitmq.conf",
		"RABBITMQ_ENABLED_PLUGINS_FILE="+dir+"/plugins")
	output := broker.Must(os.Create(filepath.Join(dir, "output")))
	t.Cleanup(func() { broker.Check(t, output.Close()) })
	run := func(program string) (kill func()) {
		cmd := exec.Command(filepath.Join(programs, program))
		cmd.Env, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = env, output, output, &syscall.SysProcAttr{Setpgid: true}
		broker.Check(t, cmd.Start())
		kill = sync.OnceFunc(func() {
			syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) //nolint:errcheck // it may have ended
			cmd.Wait()                                      //nolint:errcheck // it was killed
		})
		t.Cleanup(kill)
		return kill
	}
	run("epmd")
	if !eventually(t, broker.WaitTimeout, func() bool { return listens(mapper) }) { // or RabbitMQ would start one that outlives the test
		t.Fatalf("epmd does not start: %s", broker.Must(os.ReadFile(output.Name())))
	}
	s, kill := &server{t: t, http: "127.0.0.1:" + web, amqp: "127.0.0.1:" + amqp}, func() {}
	s.restart = func() {
		kill()
		eventually(t, broker.WaitTimeout, func() bool { return !listens(amqp) && !listens(web) && !listens(distribution) }) // Erlang outlives its script
		kill = run("rabbitmq-server")
		if !eventually(t, startTimeout, func() bool {
			return listens(amqp) && listens(web) && s.call(request{user: "admin", method: "GET", path: "health/checks/is-in-service"}).status == http.StatusOK
		}) {
			t.Fatalf("RabbitMQ does not start: %s", broker.Must(os.ReadFile(output.Name())))
		}
	}
	s.restart()
	return s
}

func startTurnstone(t *testing.T, args ...string) *server {
	t.Helper()
	p := broker.Start(t, []string{"amqp", "http", "mqtt"}, append(args, "--user", "admin:"+password)...)
	return &server{t: t, http: p.Address("http"), amqp: p.Address("amqp"), mqtt: p.Address("mqtt")}
}

func freePorts(t *testing.T, n int) (ports []string) {
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		broker.Check(t, err)
		defer l.Close() //nolint:errcheck // open until all ports are chosen, so that they differ
		_, port, _ := net.SplitHostPort(l.Addr().String())
		ports = append(ports, port)
	}
	return ports
}

func listens(port string) bool {
	conn, err := net.Dial("tcp", "127.0.0.1:"+port)
	return err == nil && conn.Close() == nil
}

// eventually reports whether a condition comes true in time.
func eventually(t *testing.T, timeout time.Duration, holds func() bool) bool {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for !holds() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return false
		}
	}
	return true
}
