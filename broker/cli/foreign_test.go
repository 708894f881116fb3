package cli

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

// writeFiles writes files into a directory, for which DIR stands in them.
func writeFiles(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		testfile.Write(t, path, strings.ReplaceAll(text, "DIR", dir))
	}
}

func TestServesWithRabbitMQsFiles(t *testing.T) {
	dir := t.TempDir()
	writeFiles(t, dir, map[string]string{
		"rabbitmq.conf": "listeners.tcp.1 = 127.0.0.1:0\nmanagement.tcp.ip = 127.0.0.1\nmanagement.tcp.port = 0\nload_definitions = DIR/definitions\n" +
			"default_user = app\ndefault_pass = hidden\nauth_ldap.dn_lookup_bind.password = hidden\n",
		"enabled_plugins":     "[rabbitmq_management].",
		"definitions/1.json":  `{"vhosts": [{"name": "shop"}]}`,
		"definitions/2.json":  `{"queues": [{"name": "orders", "vhost": "shop", "durable": true}]}`,
		"definitions/.hidden": "no JSON",
	})
	t.Setenv(variableRabbitMQ, dir)
	p := start(t, "--data", t.TempDir())
	if _, err := p.api("app", "hidden").Queue(t.Context(), "shop", "orders"); err != nil {
		t.Errorf("the queue of the definitions: %v", err)
	}
	if log := fmt.Sprint(p.past); !strings.Contains(log, "rabbitmq.conf:7 auth_ldap") || strings.Contains(log, "hidden") || p.ready["mqtt"] != nil {
		t.Errorf("log: %s", log)
	}
	p.stop()
}

func TestWhichConfigurationCounts(t *testing.T) {
	dir := t.TempDir()
	writeFiles(t, dir, map[string]string{
		"open/rabbitmq.conf": "heartbeat = 5\nlisteners.tcp.1 = 5673", "ldap/rabbitmq.conf": "auth_backends.1 = ldap", "own.yaml": "amqp: {heartbeatSeconds: 7}",
		"open.conf": "listener 1884\nper_listener_settings true\npassword_file passwd", "plugin.conf": "plugin /auth.so", "passwd": "",
		"apart.conf": "per_listener_settings true\nlistener 1\nacl_file passwd\nlistener 2",
	})
	t.Chdir(dir)
	for _, c := range []struct {
		rabbit, mosquitto string
		flags             flags
		want              string
	}{
		{"", "", flags{}, "60 [mqtt://127.0.0.1:1883 amqp://127.0.0.1:5672 http://127.0.0.1:15672]"},
		{"absent", "absent.conf", flags{}, "60 [mqtt://127.0.0.1:1883 amqp://127.0.0.1:5672 "},
		{"open", "", flags{}, "5 [amqp://:5673 mqtt://127.0.0.1:1883 http://127.0.0.1:15672]"},
		{"open", "", flags{listen: []string{anyHTTP}}, "5 [" + anyHTTP + "]"},
		{"ldap", "plugin.conf", flags{config: "own.yaml"}, "7 [mqtt://127.0.0.1:1883 "},
		{"ldap", "", flags{}, "rabbitmq.conf:1 auth_backends.1 restricts access"},
		{"", "absent.conf:open.conf", flags{}, "60 [mqtt://:1884 http://127.0.0.1:15672]"},
		{"", "plugin.conf", flags{}, "plugin.conf plugin restricts access"},
		{"", "apart.conf", flags{}, "per_listener_settings restricts access"},
		{"open", "open.conf", flags{}, "both RabbitMQ and Mosquitto"},
	} {
		t.Setenv(variableRabbitMQ, c.rabbit)
		t.Setenv(variableMosquitto, c.mosquitto)
		loaded, err := c.flags.load()
		got := fmt.Sprint(loaded.AMQP.HeartbeatSeconds, loaded.Listeners)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%q and %q: %s, wanted %s", c.rabbit, c.mosquitto, got, c.want)
		}
	}
}

func TestExistingDataGainsNoGuest(t *testing.T) {
	f := flags{asRabbitMQ: true, data: t.TempDir()}
	for _, want := range []int{1, 0} {
		if c, err := f.load(); err != nil || len(c.Auth.BootstrapUsers) != want {
			t.Errorf("%v, wanted %d first users; error %v", c.Auth.BootstrapUsers, want, err)
		}
		writeFiles(t, f.data, map[string]string{"journal/segment": ""})
	}
}

func TestUsersFollowMosquittosFiles(t *testing.T) {
	const hash = ":$6$yuZETi3Yac25r8Vj$tZ9WHAdYfxFQl5UYafBCyBF65Q8Emlta0pXDEoN0VvF9ccOYbL1gehH7vJ819/2mIzovXbHbL6+WrALZa0bVTA==\n"
	dir, data := t.TempDir(), t.TempDir()
	t.Setenv(variableMosquitto, filepath.Join(dir, "mosquitto.conf"))
	t.Setenv(variableGenerated, "admin")
	for _, c := range []struct{ passwords, want string }{
		{"admin" + hash + "pump" + hash, "[admin pump turnstone-admin]"},
		{"admin" + hash, "[admin turnstone-admin]"},
	} {
		writeFiles(t, dir, map[string]string{"mosquitto.conf": "password_file DIR/passwd\nremote_password hidden\n", "passwd": c.passwords})
		p := start(t, "--data", data, "--listen", anyHTTP)
		password := strings.TrimSpace(runCommand(t, "initial-password", "--data", data))
		list, err := p.api("turnstone-admin", password).Objects(t.Context(), "", object.KindUser)
		var names []string
		for _, o := range list.Objects {
			names = append(names, o.Name)
		}
		if fmt.Sprint(names) != c.want {
			t.Errorf("users %v, wanted %s; error %v", names, c.want, err)
		}
		if log := fmt.Sprint(p.past); !strings.Contains(log, "mosquitto.conf:2 remote_password") || strings.Contains(log, "hidden") {
			t.Errorf("log: %s", log)
		}
		p.stop()
	}
}

func TestImportPrintsRabbitMQsConfiguration(t *testing.T) {
	dir := t.TempDir()
	writeFiles(t, dir, map[string]string{
		"rabbitmq.conf": "default_user = app\ndefault_pass = hidden\nload_definitions = /elsewhere/d.json\nhipe_compile = true", "conf.d/a.conf": "heartbeat = 0",
		"d.conf": `{"queues": []}`, "UPPER.CONF": "heartbeat = 1",
	})
	var stdout, stderr bytes.Buffer
	code := run(ofTests, []string{"import", "rabbitmq", filepath.Join(dir, "rabbitmq.conf")}, &stdout, &stderr)
	c, err := config.Parse(stdout.Bytes())
	if code != 0 || err != nil || c.AMQP.HeartbeatSeconds != 0 || c.Definitions != "/elsewhere/d.json" || c.Auth.BootstrapUsers[0].Name != "app" {
		t.Errorf("exit code %d, %v: %s%s", code, err, &stdout, &stderr)
	}
	if !strings.Contains(stderr.String(), "rabbitmq.conf:4 hipe_compile") || strings.Contains(stdout.String()+stderr.String(), "hidden") {
		t.Errorf("%s%s", &stdout, &stderr)
	}
	if isRabbitConfiguration(filepath.Join(dir, "d.conf")) || !isRabbitConfiguration(filepath.Join(dir, "UPPER.CONF")) {
		t.Error("definitions and configurations are mistaken for each other")
	}
}
