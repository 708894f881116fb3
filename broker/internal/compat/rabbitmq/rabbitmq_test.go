package rabbitmq

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"sigs.k8s.io/yaml"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/internal/testkit/golden"
)

// sourceOf writes the files of a scenario into a directory. Lines go into rabbitmq.conf, or into the file of the last line
// "-- NAME". A line "$ NAME=VALUE" sets a variable, and "$ guest" sets Source.Guest. DIR stands for the directory.
func sourceOf(t *testing.T, commands string) Source {
	s := Source{Dir: t.TempDir(), Variables: map[string]string{}, Listeners: []string{"amqp://:5672", "mqtt://:1883", "http://:15672"}}
	files, name := map[string]string{}, "rabbitmq.conf"
	for line := range strings.Lines(strings.ReplaceAll(commands, "DIR", s.Dir)) {
		if rest, ok := strings.CutPrefix(strings.TrimSpace(line), "$ "); ok {
			variable, value, _ := strings.Cut(rest, "=")
			s.Variables[variable] = value
		} else if strings.HasPrefix(line, "-- ") {
			name = strings.TrimSpace(line[3:])
		} else {
			files[name] += line
		}
	}
	_, s.Guest = s.Variables["guest"]
	s.First.Name, s.First.Password = s.Variables["RABBITMQ_DEFAULT_USER"], s.Variables["RABBITMQ_DEFAULT_PASS"]
	for name, text := range files {
		path := filepath.Join(s.Dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// describe returns the result of an import. No report may have a value with the word "hidden".
func describe(t *testing.T, s Source) string {
	var keys, report string
	m, err := Import(s)
	if err != nil {
		report = err.Error() + "\n"
	} else {
		c, err := m.Over(config.Default())
		if err == nil {
			err = c.Validate()
		}
		text, _ := m.Render() // Over has done it
		if err != nil {
			t.Errorf("%s: %v", text, err)
		}
		text, _ = yaml.YAMLToJSON(text)
		if keys = string(text) + "\n"; m.First.Name != "" {
			keys += fmt.Sprintf("first user %s:%s %v %v\n", m.First.Name, m.First.Password, m.First.Tags, m.First.VirtualHosts)
		}
		for _, r := range m.Skipped {
			report += fmt.Sprintf("skipped %s: %s\n", r.What, r.Why)
		}
		for _, r := range m.Translated {
			report += fmt.Sprintf("translated %s: %s\n", r.What, r.Why)
		}
	}
	if strings.Contains(report, "hidden") {
		t.Errorf("a value is in the report: %s", report)
	}
	return strings.ReplaceAll(keys+report, s.Dir+"/", "")
}

func TestScenarios(t *testing.T) {
	golden.Scenarios(t, func(t *testing.T) func(string) string {
		return func(commands string) string { return describe(t, sourceOf(t, commands)) }
	})
}

func TestFilesAsPeopleSaveThem(t *testing.T) {
	const clean = "default_user = app\ndefault_pass = pw\nheartbeat = 5\n"
	wide := "\xff\xfe"
	for _, unit := range utf16.Encode([]rune(clean)) {
		wide += string([]byte{byte(unit), byte(unit >> 8)})
	}
	want := describe(t, sourceOf(t, clean))
	for _, text := range []string{
		"\ufeff" + clean, wide, strings.TrimSpace(clean), strings.ReplaceAll(clean, "\n", "\r\n"), strings.ReplaceAll(clean, "\n", "\r"),
		strings.ReplaceAll(clean, " ", "\t"), strings.ReplaceAll(clean, " ", ""), strings.ReplaceAll(clean, "\n", "  # why\n\n  "),
	} {
		if got := describe(t, sourceOf(t, text)); got != want {
			t.Errorf("%q gives %s, wanted %s", text, got, want)
		}
	}
}

func TestPasswordOfTheDirectory(t *testing.T) {
	s := sourceOf(t, "auth_backends.1 = ldap\nauth_ldap.servers.1 = a\nauth_ldap.user_dn_pattern = cn=${username}\n"+
		"auth_ldap.other_bind.user_dn = cn=broker\nauth_ldap.other_bind.password = hidden\n")
	m, err := Import(s)
	if err != nil {
		t.Fatal(err)
	}
	if c, err := m.Over(config.Default()); err != nil || c.Auth.Sources[0].LDAP.BindPassword != "hidden" {
		t.Errorf("the broker does not get the password; error %v", err)
	}
	s.Copied = true
	if got := describe(t, s); strings.Contains(got, "hidden") || strings.Count(got, bindPasswordFile) != 2 {
		t.Errorf("the printed configuration and its report must name a file instead: %s", got)
	}
}

func TestSecretOfThePage(t *testing.T) {
	s := sourceOf(t, "auth_backends.1 = oauth2\nauth_oauth2.resource_server_id = mq\nauth_oauth2.issuer = https://login.example.org\n"+
		"management.oauth_enabled = true\nmanagement.oauth_client_id = page\nmanagement.oauth_client_secret = hidden\n")
	s.Copied = true
	if got := describe(t, s); strings.Contains(got, "hidden") || strings.Count(got, clientSecretFile) != 2 {
		t.Errorf("the printed configuration and its report must name a file instead: %s", got)
	}
}

func TestNoFileIsReadUnlessNamed(t *testing.T) {
	s := sourceOf(t, "heartbeat = 5\n")
	t.Chdir(s.Dir)
	if !s.Exists() || (Source{}).Exists() || (Source{Dir: t.TempDir()}).Exists() {
		t.Error("only a directory with a file has a configuration")
	}
}

func FuzzImport(f *testing.F) {
	f.Add("listeners.tcp.a = ::1:5672\nvm_memory_high_watermark.absolute = 1GiB\n")
	f.Add(`[{rabbit, [{tcp_listeners, [{{127,0,0,1}, 5672}]}, {default_user, <<"a">>}, {x, #{a => 'b'}}]}].`)
	f.Add("auth_backends.1 = ldap\nauth_ldap.servers.1 = a\nauth_ldap.user_dn_pattern = cn=${username}\nauth_ldap.queries.tags = [{management, {in_group, \"cn=a\"}}]")
	f.Fuzz(func(t *testing.T, text string) {
		if strings.Contains(text, "include") || strings.Contains(text, "definitions") { // they would name files of the machine
			return
		}
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "rabbitmq.conf"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if m, err := Import(Source{Dir: dir}); err == nil {
			if _, err := m.Over(config.Default()); err != nil {
				t.Error(err)
			}
		}
	})
}
