// Package gettingstarted_test runs the programs and the commands of the README and of the pages in docs/start, as they stand there.
package gettingstarted_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/test/kit/process"
)

func TestMain(m *testing.M) { os.Exit(process.Main(m)) }

const page = "../../../docs/start/getting-started.md"

// runners are how a program of each language is run: the name of its file, and the command before that.
var runners = map[string]struct {
	file    string
	command []string
}{
	"go":         {"main.go", []string{"go", "run"}},
	"python":     {"main.py", []string{"/usr/bin/python3"}},
	"javascript": {"main.js", []string{"node"}},
	"java":       {"Main.java", []string{"java", "-cp", javaClient + ":/usr/share/java/slf4j-api.jar"}},
}

const javaClient = "/usr/share/java/amqp-client.jar"

// modules have the libraries of JavaScript, which npm has installed for other tests.
var modules = []string{"../mqtt/mqttjs/node_modules", "../amqp091/amqplib/node_modules", "../amqp10/rhea/node_modules"}

func TestPrograms(t *testing.T) {
	text, err := os.ReadFile(page)
	process.Check(t, err)
	programs := regexp.MustCompile("(?s)\n## ([^\n]+)\n|```([a-z]+)\n(.*?)```").FindAllStringSubmatch(string(text), -1)
	section, ran := "", 0
	for _, p := range programs {
		if p[1] != "" {
			section = p[1]
			continue
		}
		if p[2] == "sh" { // TestCommands runs these
			continue
		}
		ran++
		t.Run(section+" "+p[2], func(t *testing.T) { run(t, p[2], p[3]) })
	}
	if ran != 10 {
		t.Errorf("%d programs ran, want one in each of three languages for each of three protocols, and one in Java", ran)
	}
}

func run(t *testing.T, language, program string) {
	r := runners[language]
	missing := needs(program)
	if missing != "" {
		t.Skipf("%s is not installed: hack/test installs it", missing)
	}
	broker := process.Start(t, []string{"mqtt", "amqp"})
	for port, scheme := range map[string]string{"1883": "mqtt", "5672": "amqp"} {
		_, now, _ := strings.Cut(broker.Address(scheme), ":")
		program = regexp.MustCompile(`\b`+port+`\b`).ReplaceAllString(program, now)
	}
	file := filepath.Join(t.TempDir(), r.file)
	process.Check(t, os.WriteFile(file, []byte(program), 0o600))
	cmd := exec.CommandContext(broker.Soon(), r.command[0], append(r.command[1:], file)...) //nolint:gosec // a program of the manual
	var paths []string
	for _, m := range modules {
		path, err := filepath.Abs(m)
		process.Check(t, err)
		paths = append(paths, path)
	}
	cmd.Env = append(os.Environ(), "NODE_PATH="+strings.Join(paths, ":"))
	out, err := cmd.CombinedOutput()
	if err != nil || !strings.Contains(string(out), "one coffee") {
		t.Errorf("%v: %s", err, out)
	}
}

// needs returns the library of a program that is not there; empty when all are.
func needs(program string) string {
	if strings.Contains(program, "com.rabbitmq") {
		if _, err := os.Stat(javaClient); err != nil {
			return javaClient
		}
		return ""
	}
	for _, m := range regexp.MustCompile(`require\("([a-z]+)"\)`).FindAllStringSubmatch(program, -1) {
		if !there(m[1]) {
			return m[1]
		}
	}
	for _, m := range regexp.MustCompile(`(?m)^(?:import|from) ([a-z]+)[ .\n]`).FindAllStringSubmatch(program, -1) {
		if strings.HasPrefix(program, "package") {
			break
		}
		if exec.Command("/usr/bin/python3", "-c", fmt.Sprintf("import %s", m[1])).Run() != nil { //nolint:gosec // a name of letters
			return m[1]
		}
	}
	return ""
}

func there(module string) bool {
	for _, m := range modules {
		if _, err := os.Stat(filepath.Join(m, module)); err == nil {
			return true
		}
	}
	return false
}
