package amqp091_test

import (
	"context"
	"net"
	"os/exec"
	"strings"
	"testing"
)

// tool runs one of the Debian package amqp-tools against the broker. Its URLs name the virtual host "" when they end in a slash.
func (p *process) tool(input, name string, args ...string) string {
	p.Helper()
	ctx, cancel := context.WithTimeout(p.Context(), waitTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, name, append([]string{"--url", strings.TrimSuffix(p.url(), "/")}, args...)...)
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	if err != nil {
		p.Fatalf("%s %v: %v\n%s", name, args, err, out)
	}
	return string(out)
}

func TestAmqpTools(t *testing.T) {
	for _, name := range []string{"amqp-declare-queue", "amqp-publish", "amqp-get", "amqp-consume", "amqp-delete-queue"} {
		if _, err := exec.LookPath(name); err != nil {
			t.Skipf("%s is not installed: it is in Debian's package amqp-tools, which hack/test installs", name)
		}
	}
	p := start(t)
	if got := p.tool("", "amqp-declare-queue", "-d", "-q", "tools"); got != "tools\n" {
		t.Errorf("declared %q", got)
	}
	p.tool("", "amqp-publish", "-r", "tools", "-p", "-C", "text/plain", "-b", "first")
	p.tool("second", "amqp-publish", "-r", "tools", "-p")
	if got := p.tool("", "amqp-get", "-q", "tools"); got != "first" {
		t.Errorf("amqp-get printed %q", got)
	}
	if got := p.tool("", "amqp-consume", "-q", "tools", "-c", "1", "cat"); got != "second" {
		t.Errorf("amqp-consume printed %q", got)
	}
	if got := p.tool("", "amqp-delete-queue", "-q", "tools"); got != "0\n" {
		t.Errorf("amqp-delete-queue printed %q", got)
	}
}

// python is the interpreter for which Debian's packages are.
const python = "/usr/bin/python3"

// scenarios runs a program of a client library, which prints "ok NAME" for each of so many scenarios.
func (p *process) scenarios(count int, name string, args ...string) {
	p.Helper()
	ctx, cancel := context.WithTimeout(p.Context(), 6*waitTimeout) // the longest, a Celery worker, takes seconds to start
	defer cancel()
	out, err := exec.CommandContext(ctx, name, args...).CombinedOutput()
	if err != nil {
		p.Fatalf("%v\n%s", err, out)
	}
	if got := strings.Count(string(out), "ok "); got != count {
		p.Errorf("%d scenarios of %d:\n%s", got, count, out)
	}
}

// port returns the port of AMQP.
func (p *process) port() string {
	p.Helper()
	_, port, err := net.SplitHostPort(p.address("amqp"))
	check(p, err)
	return port
}

// needs skips a test whose client is not installed: hack/test installs it.
func needs(t *testing.T, description, name string, args ...string) {
	t.Helper()
	if err := exec.Command(name, args...).Run(); err != nil {
		t.Skipf("%s is not installed, which hack/test does: %v", description, err)
	}
}

// TestPika runs typical uses of python3-pika.
func TestPika(t *testing.T) {
	needs(t, "python3-pika", python, "-c", "import pika")
	p := start(t)
	p.scenarios(9, python, "testdata/pika_scenarios.py", p.port())
}

// TestKombu runs kombu without Celery.
func TestKombu(t *testing.T) {
	needs(t, "python3-kombu", python, "-c", "import kombu")
	p := start(t)
	p.scenarios(4, python, "testdata/kombu_scenarios.py", p.port())
}

// TestCelery: workers with default settings, whose tasks have countdowns, retries and results.
func TestCelery(t *testing.T) {
	needs(t, "python3-celery", python, "-c", "import celery")
	p := start(t)
	p.scenarios(5, python, "testdata/celery_scenarios.py", p.port(), t.TempDir())
}

// TestQuorumRetries: Celery publishes a task again with the header x-death that it came with.
func TestQuorumRetries(t *testing.T) {
	install := exec.CommandContext(t.Context(), "../../../hack/conda", "celery", "5.5.3")
	install.Stderr = t.Output()
	folder, err := install.Output()
	check(t, err)
	p := start(t)
	p.scenarios(1, strings.TrimSpace(string(folder))+"/python", "testdata/celery_quorum.py", p.port(), t.TempDir())
}

// TestLibraries: libraries of other languages read messages published over MQTT, and declare queues in their own ways.
func TestLibraries(t *testing.T) {
	for _, x := range []struct {
		name, runtime string
		probe, run    []string
	}{
		{"bunny", "ruby", []string{"-e", `require "bunny"`}, []string{"testdata/bunny_scenarios.rb"}},
		{"php", "php", []string{"-r", `require "PhpAmqpLib/autoload.php";`}, []string{"testdata/phpamqplib_scenarios.php"}},
		{"amqplib", "node", []string{"-e", `require("./amqplib/node_modules/amqplib")`}, []string{"amqplib/scenario.js"}},
		{"java", "java", []string{"-cp", javaClient, "--source", "11", "testdata/JavaScenarios.java", "probe"}, []string{"-cp", javaClient, "--source", "11", "testdata/JavaScenarios.java"}},
	} {
		t.Run(x.name, func(t *testing.T) {
			needs(t, x.name, x.runtime, x.probe...)
			p := start(t)
			_, ch := p.channel()
			queue := declare(t, ch, "from-mqtt-"+x.name, true, nil)
			check(t, ch.QueueBind(queue, "plant.1", "amq.topic", false, nil))
			wait(t, p.mqtt().Publish("plant/1", 1, false, "21.5"))
			p.scenarios(4, x.runtime, append(x.run, p.address("amqp"))...)
		})
	}
}

// javaClient is the class path of RabbitMQ's client for Java, on which Spring's is built, in Debian.
const javaClient = "/usr/share/java/amqp-client.jar:/usr/share/java/slf4j-api.jar"
