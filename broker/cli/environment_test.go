package cli

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

func TestFirstUserOfTheEnvironment(t *testing.T) {
	for name, c := range map[string]struct {
		variables map[string]string
		want      string // name, password, file of the password
		hosts     []string
		generated bool
		public    bool
	}{
		"nothing":                                {variables: map[string]string{}, want: "||"},
		"name alone":                             {variables: map[string]string{"TURNSTONE_DEFAULT_USER": "ann"}, want: "ann||", generated: true},
		"name and password":                      {variables: map[string]string{"TURNSTONE_DEFAULT_USER": "ann", "TURNSTONE_DEFAULT_PASS": "a:b"}, want: "ann|a:b|"},
		"file":                                   {variables: map[string]string{"TURNSTONE_DEFAULT_USER": "ann", "TURNSTONE_DEFAULT_PASS_FILE": "/run/p"}, want: "ann||/run/p"},
		"RabbitMQ":                               {variables: map[string]string{"RABBITMQ_DEFAULT_USER": "guest", "RABBITMQ_DEFAULT_PASS": "guest", "TURNSTONE_GENERATED_USER": "admin"}, want: "guest|guest|", public: true},
		"password alone":                         {variables: map[string]string{"RABBITMQ_DEFAULT_PASS": "secret", "TURNSTONE_GENERATED_USER": "admin"}, want: "guest|secret|"},
		"virtual host alone":                     {variables: map[string]string{"RABBITMQ_DEFAULT_VHOST": "shop"}, want: "guest||", hosts: []string{"/", "shop"}, generated: true},
		"own names go first":                     {variables: map[string]string{"TURNSTONE_DEFAULT_USER": "ann", "RABBITMQ_DEFAULT_USER": "bob", "RABBITMQ_DEFAULT_PASS": "x"}, want: "ann|x|"},
		"defaults of the image":                  {variables: map[string]string{"TURNSTONE_GENERATED_USER": "admin"}, want: "admin||", generated: true},
		"virtual host of RabbitMQ that is there": {variables: map[string]string{"RABBITMQ_DEFAULT_USER": "ann", "RABBITMQ_DEFAULT_VHOST": "/"}, want: "ann||", generated: true},
	} {
		u, err := firstUserOf(func(v string) string { return c.variables[v] })
		if got := u.Name + "|" + u.Password + "|" + u.PasswordFile; err != nil || got != c.want || u.generated() != c.generated || u.public() != c.public {
			t.Errorf("%s: %s, generated %v, public %v, error %v", name, got, u.generated(), u.public(), err)
		}
		if c.hosts == nil {
			c.hosts = []string{"/"}
		}
		if !slices.Equal(u.VirtualHosts, c.hosts) {
			t.Errorf("%s: virtual hosts %v, wanted %v", name, u.VirtualHosts, c.hosts)
		}
	}
	both := map[string]string{"TURNSTONE_DEFAULT_PASS": "x", "TURNSTONE_DEFAULT_PASS_FILE": "y"}
	if _, err := firstUserOf(func(v string) string { return both[v] }); err == nil {
		t.Error("a password and a file with another one are accepted")
	}
}

// startWith is start without flags, but with variables of the environment.
func startWith(t *testing.T, variables ...string) *process {
	t.Helper()
	cmd := command("serve")
	cmd.Env = append(cmd.Env, "TURNSTONE_LOG_FORMAT=json")
	cmd.Env = append(cmd.Env, variables...)
	return startCommand(t, cmd)
}

func TestGeneratedPasswordIsInAPrivateFile(t *testing.T) {
	dir := t.TempDir()
	variables := []string{"TURNSTONE_DATA=" + dir, "TURNSTONE_LISTEN=" + anyHTTP + ", amqp://127.0.0.1:0", "TURNSTONE_GENERATED_USER=admin", "TURNSTONE_LOG_LEVEL=info"}
	const line = "first user is created with a generated password"
	p := startWith(t, variables...)
	at := slices.IndexFunc(p.past, func(l map[string]any) bool { return l["msg"] == line })
	if at < 0 {
		t.Fatalf("the log has no generated password: %v", p.past)
	}
	password := strings.TrimSpace(runCommand(t, "initial-password", "--data", dir))
	p.address("amqp")
	if info, err := os.Stat(filepath.Join(dir, "initial-password")); err != nil || info.Mode() != 0o600 || strings.Contains(fmt.Sprint(p.past), password) {
		t.Errorf("the password is not private: %v, %v", err, p.past)
	}
	if _, err := p.api("admin", password).Objects(context.Background(), "", object.KindUser); err != nil {
		t.Errorf("the generated password is not valid: %v", err)
	}
	if _, err := p.api("guest", "guest").Objects(context.Background(), "", object.KindUser); err == nil {
		t.Error("guest is admitted beside the first user")
	}
	p.stop()

	p = startWith(t, variables...)
	if slices.ContainsFunc(p.past, func(l map[string]any) bool { return l["msg"] == line }) {
		t.Error("the second start generates another password")
	}
	if _, err := p.api("admin", password).Objects(context.Background(), "", object.KindUser); err != nil {
		t.Errorf("the password is not valid after a restart: %v", err)
	}
}

// A configuration file counts before the variables, and the users that it names before the first user of the environment.
func TestFileCountsBeforeVariables(t *testing.T) {
	dir := t.TempDir()
	file, password := filepath.Join(dir, "turnstone.yaml"), filepath.Join(dir, "password")
	text := "listeners: ['" + anyHTTP + "']\nlog: {format: json}\nauth:\n  bootstrapUsers: [{name: root, passwordFile: " + password + ", tags: [administrator]}]\n"
	for path, content := range map[string]string{file: text, password: "secret"} {
		testfile.Write(t, path, content)
	}
	p := startWith(t, "TURNSTONE_CONFIG="+file, "TURNSTONE_DATA="+filepath.Join(dir, "data"), "TURNSTONE_LISTEN=mqtt://127.0.0.1:0",
		"TURNSTONE_GENERATED_USER=admin", "RABBITMQ_DEFAULT_USER=guest", "RABBITMQ_DEFAULT_PASS=guest")
	if p.ready["mqtt"] != nil {
		t.Errorf("the variable replaces the listeners of the file: %v", p.ready)
	}
	users, err := p.api("root", "secret").Objects(context.Background(), "", object.KindUser)
	if err != nil || len(users.Objects) != 1 {
		t.Errorf("users %v, error %v; wanted that of the file alone", users.Objects, err)
	}
}

// A well-known password is accepted from other machines when the variables themselves set it.
func TestPublicPasswordOfTheEnvironment(t *testing.T) {
	t.Setenv("RABBITMQ_DEFAULT_USER", "guest")
	for password, want := range map[string]string{"guest": config.DefaultPasswordsBootstrap, "secret": ""} {
		t.Setenv("RABBITMQ_DEFAULT_PASS", password)
		c, err := new(flags).load()
		if err != nil || c.Auth.DefaultPasswords != want || len(c.Auth.BootstrapUsers) != 1 {
			t.Errorf("guest with the password %q: auth %+v, error %v", password, c.Auth, err)
		}
	}
}
