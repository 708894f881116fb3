package management

import (
	"os/exec"
	"strings"
	"testing"
)

// TestNagios runs the nine checks of Debian's package nagios-plugins-rabbitmq, which hack/test installs.
func TestNagios(t *testing.T) {
	t.Parallel()
	b := start(t)
	b.consume("busy")
	b.expect(201, "PUT", "queues/%2F/waiting", `{"durable":true}`)
	b.expect(200, "POST", "exchanges/%2F/amq.default/publish", `{"routing_key":"waiting","payload":"m"}`)
	host, port, _ := strings.Cut(b.Address("http"), ":")
	const ok, critical = 0, 2
	for _, c := range []struct {
		check string
		exit  int
		want  string
	}{
		{"aliveness", ok, "vhost: /"},
		{"connections", ok, "connections=1"},
		{"objects", ok, "queue=1"}, // it reports one less than there are
		{"overview", ok, "messages_ready=1"},
		{"partition", ok, "OK"},
		{"queue --queue busy", ok, "consumers=1"},
		{"queue --queue waiting --warning 0 --critical 0", critical, "messages CRITICAL"},
		{"server", ok, "Sockets OK"},
		{"shovels", critical, "empty JSON"}, // it has logged in, and found none
		{"watermark", ok, "OK"},
	} {
		words := strings.Fields(c.check)
		cmd := exec.CommandContext(b.Soon(), "check_rabbitmq_"+words[0], append(words[1:], "-H", host, "--port", port, "--user", "admin", "--password", password)...)
		cmd.Env = []string{} // without a proxy
		if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != c.exit || !strings.Contains(string(out), c.want) {
			t.Errorf("check_rabbitmq_%s: %v, want exit code %d and %q in\n%s", c.check, err, c.exit, c.want, out)
		}
	}
}
