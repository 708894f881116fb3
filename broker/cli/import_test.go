package cli

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	mqtt "github.com/eclipse/paho.mqtt.golang"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

// TestImportOfMosquitto serves the import of a mosquitto.conf: its users log in with their passwords, and have the permissions of its ACL file.
func TestImportOfMosquitto(t *testing.T) {
	dir := t.TempDir()
	write := func(name, content string) string {
		t.Helper()
		return testfile.Write(t, filepath.Join(dir, name), content)
	}
	conf := write("mosquitto.conf", "listener 1883\npassword_file /mosquitto/config/passwd\nacl_file /mosquitto/config/acl\nhttp_dir /var/www\n")
	write("acl", "user pump-7\ntopic readwrite plant/#\n")
	// Hashes of "secret" that mosquitto_passwd wrote.
	write("passwd", "pump-7:$7$101$9QJUD2T1mWeDi6vS$yvdWnRCVSsOE7T+KsPRr4CJ6IwtE8iP1cMUCe7yBw+P95uDc2ydyU58ew2goFRBK3/fnSwwLtXIp7CndWXIcdQ==\n"+
		"old:$6$yuZETi3Yac25r8Vj$tZ9WHAdYfxFQl5UYafBCyBF65Q8Emlta0pXDEoN0VvF9ccOYbL1gehH7vJ819/2mIzovXbHbL6+WrALZa0bVTA==\n")

	folder := filepath.Join(dir, "made", "here")
	out, err := command("import", "mosquitto", conf, "--folder", folder).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "not imported: mosquitto.conf:4 http_dir /var/www: ") || !strings.HasSuffix(string(out), "4 users, roles, permissions and policies, 1 not imported\n") {
		t.Fatalf("%v: %s", err, out)
	}
	if out, err := command("import", "mosquitto", conf, "--folder", folder).CombinedOutput(); err == nil || !strings.Contains(string(out), "definitions.json already exists") {
		t.Errorf("the second time: %v: %s", err, out)
	}

	p := start(t, "--config", filepath.Join(folder, importedConfig), "--data", filepath.Join(dir, "data"), "--listen", "mqtt://127.0.0.1:0", "--listen", anyHTTP, "--user", "root:pw")
	if _, err := p.api("root", "pw").Objects(t.Context(), "", ""); err != nil {
		t.Errorf("the administrator beside the users: %v", err)
	}
	login := func(user, password string) (mqtt.Client, error) {
		o := mqtt.NewClientOptions().AddBroker("tcp://" + p.address("mqtt")).SetUsername(user).SetPassword(password).SetConnectTimeout(waitTimeout)
		c := mqtt.NewClient(o)
		token := c.Connect()
		token.Wait()
		return c, token.Error()
	}
	for _, user := range []string{"pump-7", "old"} {
		c, err := login(user, "secret")
		if err != nil {
			t.Errorf("%s: %v", user, err)
			continue
		}
		for _, filter := range []string{"plant/1", "#"} { // each is granted, and delivers the topics that the user may read
			token := c.Subscribe(filter, 1, nil).(*mqtt.SubscribeToken)
			token.Wait()
			if granted := token.Result()[filter]; granted != 1 {
				t.Errorf("%s subscribes to %s: %#x", user, filter, granted)
			}
		}
		c.Disconnect(0)
	}
	if _, err := login("pump-7", "wrong"); err == nil {
		t.Error("a wrong password is accepted")
	}
	p.stop()
}

// TestImportIntoABroker brings the users of a mosquitto.conf, and definitions of RabbitMQ, into a broker that runs.
func TestImportIntoABroker(t *testing.T) {
	dir := t.TempDir()
	conf := filepath.Join(dir, "mosquitto.conf")
	definitions := filepath.Join(dir, "rabbit.json")
	for path, content := range map[string]string{
		conf:                         "listener 1883\npassword_file passwd\n",
		filepath.Join(dir, "passwd"): "pump-7:$6$yuZETi3Yac25r8Vj$tZ9WHAdYfxFQl5UYafBCyBF65Q8Emlta0pXDEoN0VvF9ccOYbL1gehH7vJ819/2mIzovXbHbL6+WrALZa0bVTA==\n",
		definitions:                  `{"queues":[{"name":"q","vhost":"/","durable":true,"arguments":{}}]}`,
	} {
		testfile.Write(t, path, content)
	}
	p := start(t, "--data", filepath.Join(dir, "data"), "--listen", anyHTTP, "--user", "root:pw")
	for _, args := range [][]string{{"mosquitto", conf, "--apply", "--folder", dir}, {"rabbitmq", definitions}} {
		out, err := command(append([]string{"import", "--url", "http://" + p.address("http"), "--user", "root:pw"}, args...)...).CombinedOutput()
		if err != nil || !strings.Contains(string(out), " created, 0 updated") {
			t.Errorf("%v: %v: %s", args, err, out)
		}
	}
	list, err := p.api("root", "pw").Objects(t.Context(), "", "")
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, o := range list.Objects {
		got = append(got, o.Key.String())
	}
	for _, want := range []string{`User "pump-7"`, `Permission "pump-7" in vhost "/"`, `Queue "q" in vhost "/"`} {
		if !strings.Contains(strings.Join(got, "\n"), want) {
			t.Errorf("there is no %s among %q", want, got)
		}
	}
	p.stop()
}

// TestImportOfActiveMQ serves the import of both kinds of ActiveMQ, and asks the broker what the users may do.
func TestImportOfActiveMQ(t *testing.T) {
	for file, test := range map[string]struct{ allowed, refused []string }{
		"classic/activemq.xml": {
			allowed: []string{
				"ann configure any.queue", "ann write amqp", "ann subscribe prices/#", "jörg read orders", "jörg write orders.new", "jörg configure orders.7.draft",
				"jörg publish prices/tea", "jörg write temp-queue/1", "jörg write amq.direct", " subscribe prices/tea",
			},
			refused: []string{
				"ann write amq.default", "ann write amq.direct", "ann write amq.topic", "ann read amq.direct", "ann publish prices/tea", "ann subscribe #",
				"ann read jms-subscription/c/n", "ann read temp-queue/1", "ann write forward/topic/orders.large", "jörg read ordersx", "jörg configure orders.new",
				"jörg publish news", "jörg read reports", " publish prices/tea", " read orders",
			},
		},
		"artemis/broker.xml": {
			allowed: []string{
				"ann read orders.new", "ann read payments", "ann read dear", "ann publish news", "ann write temp-queue/1", "ann configure temp-queue/1",
				"bob read payroll", "bob read board", "bob configure pay.new", "bob subscribe pay/#", "sue publish pay/x", "sue publish news", "sue read payroll",
			},
			refused: []string{
				"ann read pay", "ann write pay.salaries", "ann read payroll", "ann read board", "ann publish pay/x", "ann subscribe news/#", "ann configure orders.new",
				"ann write amq.default", "bob read orders.new", "bob publish news", "bob write temp-queue/1", " read orders.new",
			},
		},
	} {
		t.Run(filepath.Dir(file), func(t *testing.T) {
			dir, file := t.TempDir(), filepath.Join("..", "internal", "compat", "activemq", "testdata", file)
			if out, err := command("import", "activemq", file, "--folder", dir).CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
			p := start(t, "--config", filepath.Join(dir, importedConfig), "--data", filepath.Join(dir, "data"),
				"--listen", "mqtt://127.0.0.1:0", "--listen", "stomp://127.0.0.1:0", "--listen", anyHTTP, "--user", "root:pw")
			defer p.stop()
			for n, question := range slices.Concat(test.allowed, test.refused) {
				words := strings.Split(question, " ")
				d, err := p.api("root", "pw").Authorize(t.Context(), client.Question{User: words[0], Action: words[1], Target: words[2]})
				if err != nil || d.Allowed != (n < len(test.allowed)) {
					t.Errorf("%s: %+v, %v", question, d, err)
				}
			}
			for user, admitted := range map[string]bool{"ann": true, "eve": false} {
				c := mqtt.NewClient(mqtt.NewClientOptions().AddBroker("tcp://" + p.address("mqtt")).SetUsername(user).SetPassword("secret"))
				token := c.Connect()
				if token.Wait(); (token.Error() == nil) != admitted {
					t.Errorf("%s logs in: %v", user, token.Error())
				}
				c.Disconnect(0)
			}
			// The broker has taken every object at its start. The command fails, since some settings are not imported.
			out, err := command("import", "activemq", file, "--apply", "--dry-run", "--url", "http://"+p.address("http"), "--user", "root:pw").CombinedOutput()
			if !strings.Contains(string(out), "\n0 would be created") {
				t.Errorf("%v: %s", err, out)
			}
		})
	}
}
