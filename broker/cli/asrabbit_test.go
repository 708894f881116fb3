package cli

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/golden"
	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

// asRabbitMQ returns the command rabbitmq-server, with its files and its control socket in a new directory.
func asRabbitMQ(t *testing.T) (_ *exec.Cmd, dir string) {
	dir, err := os.MkdirTemp("", "rabbit") // the path of a socket must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) }) //nolint:errcheck // a temporary directory
	for name, value := range map[string]string{
		variableRabbitMQ: dir, variableControl: filepath.Join(dir, "run", "control"), "RABBITMQ_NODENAME": "rabbit@here",
		"TURNSTONE_DATA": filepath.Join(dir, "data"), "TURNSTONE_LISTEN": "amqp://127.0.0.1:0 " + anyHTTP, "TURNSTONE_LOG_FORMAT": "json",
	} {
		t.Setenv(name, value)
	}
	cmd := command()
	cmd.Args[0] = "rabbitmq-server"
	return cmd, dir
}

// TestRabbitMQsCommands runs the lines of testdata/rabbitctl.txt that begin with "$ ". Their words have no blanks.
func TestRabbitMQsCommands(t *testing.T) {
	const file = "testdata/rabbitctl.txt"
	script := testfile.Read(t, file)
	cmd, dir := asRabbitMQ(t)
	writeFiles(t, dir, map[string]string{
		"good.json": `{"queues": [{"name": "a\tb", "vhost": "/", "durable": true, "arguments": {"x-max-length": 5}}]}`,
		"part.json": `{"exchanges": [{"name": "x", "vhost": "/", "type": "x-unknown", "durable": true}]}`,
	})
	p := launch(t, cmd)
	var got bytes.Buffer
	for line := range strings.Lines(string(script)) {
		words, ok := strings.CutPrefix(line, "$ ")
		if !ok {
			continue
		}
		got.WriteString(line)
		args := strings.Fields(strings.ReplaceAll(words, "TMP", dir))
		if code := runAs(ofTests, args[0], args[1:], strings.NewReader("typed\n"), &got, &got); code != 0 {
			fmt.Fprintf(&got, "[%d]\n", code)
		}
		switch {
		case strings.Contains(line, "await_startup") && p.ready == nil:
			p.ready = p.await("ready")
			p.await("Server startup complete")
		case strings.Contains(line, "list_users"): // the tags were set after the password
			if _, err := p.api("app", "typed").Status(t.Context()); err != nil {
				t.Errorf("login of the user: %v", err)
			}
			if _, err := p.api("", "").Status(t.Context()); err == nil {
				t.Error("the admin listener needs no login")
			}
		}
	}
	if code := p.end(); code != 0 {
		t.Errorf("exit code %d", code)
	}
	varying := regexp.MustCompile(`\b\d{5,}\b|\d+\.\d{4}\b|(PID|seconds\)|Total|limit): \d+`)
	text := varying.ReplaceAllStringFunc(strings.ReplaceAll(got.String(), dir, "TMP"), func(s string) string { return strings.TrimRight(s, "0123456789.") + "N" })
	golden.Equal(t, file, []byte(text))
}

func TestControlSocketNeedsAPrivateDirectory(t *testing.T) {
	cmd, dir := asRabbitMQ(t)
	writeFiles(t, dir, map[string]string{"run/other": ""})
	if err := os.Chmod(filepath.Join(dir, "run"), 0o750); err != nil {
		t.Fatal(err)
	}
	p := launch(t, cmd)
	if code := p.end(); code != exitFailed || !strings.Contains(fmt.Sprint(p.past), "mode 0700") {
		t.Errorf("exit code %d: %v", code, p.past)
	}
}
