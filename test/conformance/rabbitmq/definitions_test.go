// Package rabbitmq_test runs RabbitMQ beside the broker: it moves definitions between them, and compares their management APIs.
package rabbitmq_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	broker "github.com/turnstone-mq/turnstone/test/kit/process"
)

func TestMain(m *testing.M) { os.Exit(broker.Main(m)) }

// identity are the fields that name an item of a section.
var identity = map[string][]string{
	"users": {"name"}, "vhosts": {"name"}, "permissions": {"user", "vhost"}, "topic_permissions": {"user", "vhost", "exchange"},
	"parameters": {"name", "component", "vhost"}, "global_parameters": {"name"}, "policies": {"name", "vhost"}, "queues": {"name", "vhost"},
	"exchanges": {"name", "vhost"}, "bindings": {"destination", "source", "vhost", "destination_type", "routing_key", "arguments"},
}

// TestDefinitionsGoBack exports every kind of object from a RabbitMQ, imports it, exports it, and imports that into another RabbitMQ: whatever
// differs then was named by one of the commands.
func TestDefinitionsGoBack(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("it needs root for a network of its own")
	}
	everyKind := broker.Must(filepath.Abs(filepath.Join("testdata", "every-kind.json")))
	t.Run("4.2", func(t *testing.T) { roundTrip(t, currentRabbitMQ(t), withoutMirroring(t, everyKind)) })
	t.Run("3.10", func(t *testing.T) {
		const debian = "/usr/lib/rabbitmq/bin" // the scripts in /usr/sbin change the user
		if _, err := os.Stat(debian); err != nil {
			t.Skip("it needs Debian's rabbitmq-server")
		}
		roundTrip(t, debian, everyKind)
	})
}

// currentRabbitMQ returns the folder with the programs of the version that hack/rabbitmq installs.
func currentRabbitMQ(t *testing.T) string {
	if _, err := exec.LookPath("micromamba"); err != nil {
		t.Skip("it needs micromamba to install RabbitMQ")
	}
	install := exec.CommandContext(t.Context(), "../../../hack/rabbitmq")
	install.Stderr = t.Output()
	folder, err := install.Output()
	broker.Check(t, err)
	return strings.TrimSpace(string(folder))
}

// withoutMirroring returns a copy of a file without the policies for mirrored queues, which RabbitMQ 4 refuses.
func withoutMirroring(t *testing.T, file string) string {
	var sections map[string]any
	broker.Check(t, json.Unmarshal(broker.Must(os.ReadFile(file)), &sections))
	sections["policies"] = slices.DeleteFunc(sections["policies"].([]any), func(policy any) bool {
		return policy.(map[string]any)["definition"].(map[string]any)["ha-mode"] != nil
	})
	copied := filepath.Join(t.TempDir(), "definitions.json")
	broker.Check(t, os.WriteFile(copied, broker.Must(json.Marshal(sections)), 0o600))
	return copied
}

// roundTrip takes definitions through the RabbitMQ in a folder of programs, the broker, and RabbitMQ again.
func roundTrip(t *testing.T, programs, definitions string) {
	before := exchange(t, programs, definitions)
	p := broker.Start(t, []string{"http"}, "--user", "root:pw")
	remote := []string{"--url", "http://" + p.Address("http"), "--user", "root:pw"}
	_, said := run(t, append([]string{"definitions", "import", before}, remote...))
	file, beyond := run(t, append([]string{"definitions", "export"}, remote...))
	back := filepath.Join(t.TempDir(), "back.json")
	broker.Check(t, os.WriteFile(back, []byte(file), 0o600))
	after := exchange(t, programs, back)

	was, is := items(t, before), items(t, after)
	for key, names := range differences(was, is) {
		if !slices.ContainsFunc([]string{said, beyond}, func(text string) bool { return strings.Contains(text, names) }) {
			t.Errorf("%s differs, and neither command names it:\nbefore %v\nafter  %v", key, was[key], is[key])
		}
	}
	if t.Failed() {
		t.Logf("import said\n%s\nexport said\n%s", said, beyond)
	}
}

// exchange has a RabbitMQ load definitions, and returns the file that it exports.
func exchange(t *testing.T, programs, definitions string) string {
	t.Helper()
	out := filepath.Join(t.TempDir(), "exported.json")
	script := broker.Must(filepath.Abs(filepath.Join("testdata", "exchange.sh")))
	cmd := exec.CommandContext(t.Context(), "unshare", "--net", "--pid", "--fork", "--kill-child", "--mount-proc", script, t.TempDir(), definitions, out)
	cmd.Env = append(os.Environ(), "PATH="+programs+":"+os.Getenv("PATH"))
	if said, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("RabbitMQ does not take %s: %v\n%s", definitions, err, said)
	}
	return out
}

// run runs a command of the broker's program, and returns its output and its report.
func run(t *testing.T, args []string) (stdout, report string) {
	t.Helper()
	cmd := broker.Command(args...)
	var out, err bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &err
	if failed := cmd.Run(); failed != nil && !strings.Contains(err.String(), "the import is incomplete") { // the file has streams
		t.Fatalf("%v: %v\n%s%s", args, failed, out.String(), err.String())
	}
	if args[1] == "import" {
		return out.String(), out.String()
	}
	return out.String(), err.String()
}

// item is one of a section; name is how messages name it.
type item struct {
	name   string
	fields map[string]any
}

// items returns the items of definitions by their section and identity.
func items(t *testing.T, file string) map[string]item {
	t.Helper()
	var sections map[string]any
	broker.Check(t, json.Unmarshal(broker.Must(os.ReadFile(file)), &sections))
	out := make(map[string]item)
	for section, fields := range identity {
		list, _ := sections[section].([]any)
		for _, i := range list {
			i := i.(map[string]any)
			key := section
			for _, f := range fields {
				key += fmt.Sprintf(" %v", i[f])
			}
			out[key] = item{fmt.Sprintf("%q", i[fields[0]]), i}
		}
	}
	return out
}

// differences returns the names of the items that are in one of two files alone, or differ.
func differences(was, is map[string]item) map[string]string {
	out := make(map[string]string)
	for key, i := range was {
		if !reflect.DeepEqual(i, is[key]) {
			out[key] = i.name
		}
	}
	for key, i := range is {
		if _, ok := was[key]; !ok {
			out[key] = i.name
		}
	}
	return out
}
