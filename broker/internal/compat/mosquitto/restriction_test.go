package mosquitto

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestLostRestrictionsAreUnapplied(t *testing.T) {
	const (
		secure  = "certfile c\nkeyfile k\nrequire_certificate true\n"
		plugins = "plugin_load a /mosquitto_password_file.so\nplugin_opt_password_file $DIR/a\nplugin_load b /mosquitto_password_file.so\nplugin_opt_password_file $DIR/b\n"
	)
	for option, text := range map[string]string{
		"require_certificate":           "listener 1\nrequire_certificate true",
		"proxy_protocol_v2_require_tls": "listener 1\nproxy_protocol_v2_require_tls true",
		"enable_proxy_protocol":         "listener 1\nenable_proxy_protocol 2",
		"capath":                        "listener 1\n" + secure + "cafile ca\nlistener 2\n" + secure + "capath /other",
		"plugin_use":                    plugins + "listener 1\nplugin_use a\nlistener 2\nplugin_use b",
		"":                              "listener 1\nprotocol websockets\nwebsockets_origin https://a.example",
	} {
		dir := t.TempDir()
		for name, content := range map[string]string{"mosquitto.conf": strings.ReplaceAll(text, "$DIR", dir), "a": "", "b": ""} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		got, err := Import(filepath.Join(dir, "mosquitto.conf"))
		switch {
		case err != nil:
			t.Errorf("%s: %v", option, err)
		case option == "":
			if origins := got.Config.WebSocket.Origins; len(got.Unapplied) > 0 || len(origins) != 1 || origins[0] != "https://a.example" {
				t.Errorf("got the origins %q, and %v", origins, got.Unapplied)
			}
		case len(got.Unapplied) != 1 || got.Unapplied[0].What != "mosquitto.conf "+option:
			t.Errorf("%s: got %v", option, got.Unapplied)
		}
	}
}
