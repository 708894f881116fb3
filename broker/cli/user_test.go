package cli

import (
	"strings"
	"testing"
)

// TestUsers adds users as someone without Kubernetes does, gives one another password, and deletes it.
func TestUsers(t *testing.T) {
	p := start(t, "--data", t.TempDir(), "--listen", anyHTTP)
	run := func(login, stdin, want string, args ...string) {
		t.Helper()
		cmd := command(append([]string{"user", args[0], "--url", "http://" + p.address("http"), "--user", login}, args[1:]...)...)
		cmd.Stdin = strings.NewReader(stdin)
		if out, err := cmd.CombinedOutput(); !strings.Contains(string(out), want) || (err != nil) != strings.HasPrefix(want, "turnstone: ") {
			t.Errorf("%v: %s, %v; want %q", args, out, err, want)
		}
	}
	run("guest:guest", "", `User "ann": created`, "add", "ann:one")
	run("guest:guest", "", `User "ann": deleted`, "delete", "ann")
	run("guest:guest", "", `User "root": created`, "add", "root:pw", "--administrator")
	run("guest:guest", "", "turnstone: admin API: user name or password is wrong", "list")
	run("root:pw", "one\n", `Permission "bob" in vhost "/": created`, "add", "bob")
	run("root:pw", "", "bob\nroot\tadministrator\n", "list")
	run("root:pw", "", `User "root": updated`, "add", "root:other")
	run("root:other", "", "turnstone: ", "delete", "root")
	run("root:other", "", `User "bob": deleted`, "delete", "bob")
	run("root:other", "", "root\tadministrator\n", "list")
}
