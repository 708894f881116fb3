package link_test

import (
	"os/exec"
	"strings"
	"testing"

	paho "github.com/eclipse/paho.mqtt.golang"

	"github.com/turnstone-mq/turnstone/test/kit/process"
)

func TestMigrationFromMosquitto(t *testing.T) {
	if !process.Clustered() { // with a cluster, start does it
		t.Parallel()
	}
	const oldUser, oldPassword = "pump", "the-secret-of-pump"
	b, _ := start(t)
	m := b.newMosquitto()
	check(t, exec.Command("mosquitto_passwd", "-b", "-c", m.dir+"/passwords", oldUser, oldPassword).Run())
	m.start("sys_interval 1\npassword_file " + m.dir + "/passwords\n")
	old := m.address
	migrate := func(want string, args ...string) {
		t.Helper()
		out, _ := process.Command(append([]string{
			"migrate", "mosquitto", "mqtt://" + oldUser + ":" + oldPassword + "@" + old, "--mosquitto-conf", m.configuration,
			"--url", "http://" + b.address("http"), "--user", user + ":" + password, "--quiet-period", "200ms",
		}, args...)...).CombinedOutput()
		if t.Logf("migrate %v:\n%s", args, out); !strings.Contains(string(out), want) || strings.Contains(string(out), oldPassword) {
			t.Fatalf("the output lacks %q, or has a password", want)
		}
	}
	wait := func(token paho.Token) {
		t.Helper()
		if !token.WaitTimeout(process.WaitTimeout) {
			t.Fatal("the broker does not answer")
		}
		check(t, token.Error())
	}
	connect := func(address, filter string) (paho.Client, <-chan string) {
		c, got := paho.NewClient(paho.NewClientOptions().AddBroker("tcp://"+address).SetUsername(oldUser).SetPassword(oldPassword)), make(chan string, 10)
		wait(c.Connect())
		t.Cleanup(func() { c.Disconnect(0) })
		wait(c.Subscribe(filter, 1, func(_ paho.Client, m paho.Message) { got <- string(m.Payload()) }))
		return c, got
	}
	expect := func(got <-chan string, want string) {
		t.Helper()
		if text := process.Receive(t, want, got); text != want {
			t.Fatalf("got %q instead of %q", text, want)
		}
	}

	stays, atOld := connect(old, "commands/#")
	wait(stays.Publish("state/pump", 1, true, "retained"))
	migrate("persistent sessions", "--dry-run")
	migrate("joined by 1 link", "--detach")
	migrate("the migration is undone", "--undo")
	if users := process.Must(b.admin.Objects(t.Context(), "", "User")).Objects; len(users) != 1 {
		t.Fatalf("got the users %v after the undo", users)
	}

	migrate("joined by 1 link", "--detach")
	moved, atNew := connect(b.address("mqtt"), "state/#")
	expect(atNew, "retained")
	wait(moved.Publish("commands/pump", 1, false, "back"))
	expect(atOld, "back")
	wait(stays.Publish("state/valve", 1, true, "forth"))
	for text := "retained"; text != "forth"; { // the second link has copied the retained message again
		text = process.Receive(t, "forth", atNew)
	}
	stays.Disconnect(0)
	migrate("can be switched off", "--finish")
	if left := process.Must(b.admin.Objects(t.Context(), "turnstone-migrate", "")).Objects; len(left) > 0 {
		t.Errorf("the migration still owns %v", left)
	}
	connect(b.address("mqtt"), "state/#") // the released user keeps its password
}
