package mosquitto

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/golden"
)

// TestImport compares the import of the configurations in testdata with texts beside them.
func TestImport(t *testing.T) {
	configurations, err := filepath.Glob(filepath.Join("testdata", "*", "mosquitto.conf"))
	if err != nil || len(configurations) == 0 {
		t.Fatalf("%d configurations, %v", len(configurations), err)
	}
	for _, path := range configurations {
		t.Run(filepath.Base(filepath.Dir(path)), func(t *testing.T) {
			imported, err := Import(path)
			if err != nil {
				t.Fatal(err)
			}
			golden.Equal(t, filepath.Join(filepath.Dir(path), "imported.txt"), []byte(describe(t, imported)))
		})
	}
}

func describe(t *testing.T, i *Imported) string {
	t.Helper()
	text, err := i.Config.Render()
	if err != nil {
		t.Fatal(err)
	}
	out := string(text)
	for _, o := range i.Objects {
		out += fmt.Sprintf("%s %s\n", o.Key, o.Spec)
	}
	for _, s := range i.Translated {
		out += fmt.Sprintf("translated: %s: %s\n", s.What, s.Why)
	}
	for _, s := range i.Skipped {
		out += fmt.Sprintf("not imported: %s: %s\n", s.What, s.Why)
	}
	return out
}

func TestFilesThatCannotBeRead(t *testing.T) {
	for name, test := range map[string]struct{ conf, want string }{
		"no password file": {"listener 1883\npassword_file /mosquitto/config/passwd", "mosquitto.conf:2 password_file /mosquitto/config/passwd: there is no /mosquitto/config/passwd: copy it to "},
		"another encoding": {"listener 1883\n# K\xf6ln", "line 2: byte 0xF6 is not UTF-8"},
	} {
		path := filepath.Join(t.TempDir(), "mosquitto.conf")
		if err := os.WriteFile(path, []byte(test.conf), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Import(path); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func FuzzImport(f *testing.F) {
	for _, seed := range []string{"listener 1883 0.0.0.0\nallow_anonymous true", "listener 0 /run/x\nmax_qos 1", "persistent_client_expiration", "password_file mosquitto.conf\nacl_file mosquitto.conf\nuser a\ntopic deny a/#"} {
		f.Add([]byte(seed))
	}
	path := filepath.Join(f.TempDir(), "mosquitto.conf")
	f.Fuzz(func(t *testing.T, conf []byte) {
		if strings.Contains(string(conf), "_dir") || strings.Contains(string(conf), "_file /") {
			t.Skip("it reads other files")
		}
		if err := os.WriteFile(path, conf, 0o600); err != nil {
			t.Fatal(err)
		}
		Import(path) //nolint:errcheck // it must not panic
	})
}

func TestLogins(t *testing.T) {
	const identity = "listener 8883\ncertfile c\nkeyfile k\ncafile ca\nrequire_certificate true\nuse_identity_as_username true\n"
	const anyName = "certificateUsers: any\nlisteners"
	for name, test := range map[string]importCase{
		"user twice":           {"password_file file", "a:$6$first\na:" + hash, hash[1:], "$6$first"},
		"last one is unusable": {"password_file file", "a:" + hash + "\na:plain", `"noPassword":true`, "passwordHash"},
		"hash cut off":         {"password_file file", "a:" + hash[:60], "file:1: the hash is cut off", "passwordHash"},
		"hash without a count": {"password_file file", "a:$7" + hash[2:], "file:1: the hash is cut off", "passwordHash"},
		"devices without ACL":  {identity, "", `{"users":["*"],"write":`, "not imported"},
		"devices and patterns": {identity + "acl_file file", "pattern t/%u", anyName, `Role "certificates"`},
		"devices and users":    {identity + "acl_file file", "user a\ntopic t", `{"users":["*"],"read":"^$"}`, `"write"`},
		"devices and plug-in":  {identity + "plugin p.so", "", "since plugin would not", anyName},
		"devices and prefixes": {identity + "clientid_prefixes a", "", "since clientid_prefixes would not", anyName},
	} {
		test.run(t, name)
	}
}

// importCase is a configuration, the file named "file" beside it, and texts that the result of the import has and lacks.
type importCase struct{ conf, file, want, not string }

func (c importCase) run(t *testing.T, name string) {
	t.Helper()
	dir := t.TempDir()
	for file, text := range map[string]string{"mosquitto.conf": c.conf, "file": c.file} {
		if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var got string
	if imported, err := Import(filepath.Join(dir, "mosquitto.conf")); err != nil {
		got = "error: " + err.Error()
	} else {
		got = describe(t, imported)
	}
	if !strings.Contains(got, c.want) || strings.Contains(got, c.not) {
		t.Errorf("%s: want %s and not %s in\n%s", name, c.want, c.not, got)
	}
}

func TestValues(t *testing.T) {
	const secure = "listener 8883\ncertfile c\nkeyfile k\ncafile ca\n"
	for name, test := range map[string]importCase{
		"truth with a comment":  {secure + "require_certificate true # devices", "", "requireClientCert: true", "not imported"},
		"truth as a digit":      {secure + "require_certificate 1\nretain_available 0", "", "requireClientCert: true", "not imported"},
		"number with a comment": {"max_qos 1 # some", "", `"maxQoS":1`, "want a"},
		"protocol":              {"listener 9001\nprotocol websockets # browsers", "", "ws://:9001", "mqtt://"},
		"version of TLS":        {secure + "tls_version tlsv1.3 # only", "", `minVersion: "1.3"`, "not imported"},
		"duration":              {"persistent_client_expiration 1h # then gone", "", "maxSessionExpirySeconds: 3600", "want a"},
		"type of log":           {"log_type debug # all", "", "level: debug", "level: info"},
		"carriage returns":      {"# one\racl_file file\r\nodd", "# two\rpattern t/%u", "mosquitto.conf:3 odd", "write"},
		"path of Windows":       {`acl_file C:\Program Files\mosquitto\file`, "pattern t/%u", `"t/%u"`, "error"},
	} {
		test.run(t, name)
	}
}

func TestListeners(t *testing.T) {
	const named = "\nlistener 1884 127.0.0.1"
	for name, test := range map[string]importCase{
		"no limit":       {"max_connections -1" + named, "", ":1884", ":1883"},
		"plain protocol": {"protocol mqtt" + named, "", ":1884", ":1883"},
		"TLS defaults":   {"require_certificate false\ntls_version tlsv1.2" + named, "", ":1884", ":1883"},
		"a limit":        {"max_connections 5" + named, "", "mqtt://:1883", "error"},
		"no listener":    {"max_connections -1", "", "mqtt://127.0.0.1:1883", "mqtt://:1883"},
		"HTTP API":       {"listener 1883\nlistener 9883\nprotocol http_api", "", "9883: there is no HTTP API", ":9883"},
	} {
		test.run(t, name)
	}
}

func TestHashesThatNoPasswordMatches(t *testing.T) {
	for name, hash := range map[string]string{
		"cut off":    "$argon2id$v=19$m=47104,t=1,p=1$c2FsdA$c3Vt",
		"too costly": "$7$1000001$c2FsdA==$" + strings.Repeat("A", 86) + "==",
	} {
		importCase{"listener 1883\npassword_file file", "ann:" + hash, `user "ann" has no password`, "passwordHash"}.run(t, name)
	}
}

// TestAccessFiles: no line that is misread gives a user the rights of another one, or drops a denial.
func TestAccessFiles(t *testing.T) {
	const conf = "listener 1883\nacl_file file"
	for name, test := range map[string]importCase{
		"tab behind user":    {conf, "user a\ntopic x\nuser\tb\ntopic #", `["b"],"priority":1,"topics":[{"filter":"#"`, "error"},
		"tab behind access":  {conf, "pattern deny\tx\npattern #", `{"filter":"x","publish":true,"subscribe":true,"deny":true}`, "error"},
		"misspelt user":      {conf, "user a\ntopic x\nUser b\ntopic #", "file:3 User b: want user NAME", "Role"},
		"misspelt access":    {conf, "pattern Deny x\npattern #", "file:1 pattern Deny x: access is", "Role"},
		"invalid filter":     {conf, "user a\ntopic deny x/#/y\npattern #", "file:2 topic deny x/#/y: topic filter has '#'", "Role"},
		"comment in a rule":  {conf, "user a\ntopic deny x # secret\npattern #", "file:2 topic deny x # secret: topic filter", "Role"},
		"literal percentage": {conf, "user a\ntopic x/%u\ntopic y", "not imported: file:2", `"x/%u"`},
	} {
		test.run(t, name)
	}
}

func TestPlugins(t *testing.T) {
	const open, all = "listener 1883\nallow_anonymous true\n", `amq\\.topic`
	const nothing = `Permission "anonymous" in vhost "/" {"configure":"","write":"","read":""}`
	for name, test := range map[string]importCase{
		"anonymous clients":   {open + "plugin /lib/rights.so", "", nothing, all},
		"loaded by name":      {open + "plugin_load r /lib/rights.so\nplugin_use r", "", nothing, "not known"},
		"mount point":         {open + "mount_point a/", "", nothing, all},
		"users":               {"listener 1883\npassword_file file\nauth_plugin /lib/rights.so", "a:" + hash, "no topic is allowed", all},
		"ACL file":            {open + "plugin /lib/mosquitto_acl_file.so\nplugin_opt_acl_file file", "topic read t", `{"filter":"t","subscribe":true}`, "plug-in"},
		"password file":       {"listener 1883\nplugin_load p /lib/mosquitto_password_file.so\nplugin_opt_password_file file\nplugin_use p", "a:" + hash, all, "there are no plug-ins"},
		"option of another":   {open + "plugin /lib/rights.so\nplugin_opt_acl_file file", "topic #", nothing, "Role"},
		"one listener closed": {open + "listener 1884\nlistener_allow_anonymous false", "", "anonymous: never", "not known"},
		"all listeners open":  {"listener 1883\nlistener_allow_anonymous true", "", "anonymous: always", "not known"},
	} {
		test.run(t, name)
	}
}

func TestAnonymousPerListener(t *testing.T) {
	const open, closed = "per_listener_settings true\nlistener 1\nallow_anonymous true\n", "listener 2\nallow_anonymous false\n"
	const source, all = "- anonymous: {}\n    listeners:\n    - mqtt://:1\n    name:", `"filter":"#"`
	for name, test := range map[string]importCase{
		"one is open":          {open + closed, "", source, "always"},
		"rules on both":        {open + "acl_file file\n" + closed + "acl_file file", "topic read t", `"filter":"t"`, all},
		"rules on the other":   {open + closed + "acl_file file", "topic read t", all, `"filter":"t"`},
		"rules for all":        {"listener 1\nlistener_allow_anonymous true\nlistener 2\nacl_file file", "topic read t", source, all},
		"rules of a plug-in":   {open + "plugin /rights.so\n" + closed + "acl_file file", "", source, all},
		"different rules":      {open + "acl_file " + os.DevNull + "\n" + closed + "acl_file file", "topic #", "use one acl_file", "sources"},
		"open one is left out": {open + "psk_hint h\n" + closed, "", "anonymous: never", "sources"},
	} {
		test.run(t, name)
	}
}

// hash is that of the password "secret".
const hash = "$6$yuZETi3Yac25r8Vj$tZ9WHAdYfxFQl5UYafBCyBF65Q8Emlta0pXDEoN0VvF9ccOYbL1gehH7vJ819/2mIzovXbHbL6+WrALZa0bVTA=="
