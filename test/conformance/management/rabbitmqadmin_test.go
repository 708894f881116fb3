package management

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// TestRabbitmqadmin runs every subcommand of rabbitmqadmin 3, which is in Debian's package rabbitmq-server.
func TestRabbitmqadmin(t *testing.T) {
	t.Parallel()
	program, err := exec.LookPath("rabbitmqadmin")
	if err != nil {
		t.Skip("needs rabbitmqadmin, which hack/test installs")
	}
	b := start(t)
	conn := b.consume("busy")
	host, port, _ := strings.Cut(b.Address("http"), ":")
	dir := t.TempDir()
	run := func(want string, succeeds bool, args ...string) {
		t.Helper()
		cmd := exec.CommandContext(b.Soon(), program, append([]string{"-H", host, "-P", port, "-u", "admin", "-p", password, "-f", "tsv"}, args...)...)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "HOME="+dir)
		if out, err := cmd.CombinedOutput(); (err == nil) != succeeds || !strings.Contains(string(out), want) {
			t.Errorf("rabbitmqadmin %q: %v, want %q in\n%s", args, err, want, out)
		}
	}
	for _, step := range [][2]string{
		{"declare vhost name=v", "declared"},
		{"declare user name=app password=secret tags=management,monitoring", "declared"},
		{"declare permission vhost=v user=app configure=c write=w read=r", "declared"},
		{"declare exchange name=x type=topic", "declared"},
		{"declare queue name=q queue_type=quorum", "declared"},
		{"declare binding source=x destination=q routing_key=k", "declared"},
		{`declare policy name=p pattern=^q definition={"max-length":5} priority=1`, "declared"},
		{`declare operator_policy name=o pattern=^q definition={"max-length":4}`, "declared"},
		{"declare vhost_limit vhost=v name=max-queues value=3", "declared"},
		{`declare parameter component=vhost-limits name=limits value={"max-queues":9}`, "declared"},
		{`publish exchange=x routing_key=k payload=hello properties={"app_id":"a"}`, "Message published"},
		{"publish routing_key=none payload=lost", "NOT routed"},
		{"get queue=q count=2", "hello"},
		{"show overview", "4.2.0"},
		{"list connections", nameOf(conn)},
		{"list channels", nameOf(conn) + " (1)"},
		{"list consumers", "tag"},
		{"list exchanges", "x\ttopic"},
		{"list queues name messages message_stats.publish --sort=name --sort-reverse", "q\t1\t1\nbusy"},
		{"list bindings", "x\tq\tk"},
		{"list users", "app"},
		{"list vhosts", "v\t0"},
		{"list permissions", "app"},
		{"list nodes", "disc"},
		{"list parameters", "vhost-limits"},
		{"list policies", `"max-length": 5`},
		{"list operator_policies", `"max-length": 4`},
		{"list vhost_limits", `"max-queues": 3`},
		{"export definitions.json", "Exported"},
		{"purge queue name=q", "purged"},
		{"delete binding source=x destination_type=queue destination=q properties_key=k", "deleted"},
		{"delete queue name=q", "deleted"},
		{"delete exchange name=x", "deleted"},
		{"delete policy name=p", "deleted"},
		{"delete operator_policy name=o", "deleted"},
		{"delete parameter component=vhost-limits name=limits", "deleted"},
		{"delete vhost_limit vhost=v name=max-queues", "deleted"},
		{"delete permission vhost=v user=app", "deleted"},
		{"delete user name=app", "deleted"},
		{"delete vhost name=v", "deleted"},
		{"import definitions.json", "definitions"},
		{"list queues name policy", "q\tp"},
	} {
		run(step[1], true, strings.Fields(step[0])...)
	}
	run("closed", true, "close", "connection", "name="+nameOf(conn))
	run("inequivalent", false, "declare", "exchange", "name=x", "type=fanout")
	run("Not found", false, "delete", "queue", "name=none")
}
