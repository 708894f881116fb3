package cli

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
)

func TestServiceBusDialect(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "it's here")
	cmd := command("serve", "--log-format", "json", "--config", small(t), "--data", dir, "--dialect", "servicebus", "--emulator-key", "always",
		"--listen", "amqp://127.0.0.1:0", "--listen", anyHTTP, "--user", "admin:secret")
	var printed bytes.Buffer
	cmd.Stdout = &printed
	p := startCommand(t, cmd)
	host := strings.Replace(p.address("sb"), "127.0.0.1", "localhost", 1)

	conn, err := amqp.Dial("amqp://admin:secret@" + p.address("sb"))
	if err != nil {
		t.Fatal(err)
	}
	conn.Close() //nolint:errcheck // it has opened
	roots := x509.NewCertPool()
	certificate, _ := os.ReadFile(filepath.Join(dir, "servicebus.crt")) // the handshake fails without it
	roots.AppendCertsFromPEM(certificate)
	web := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: host}, DisableKeepAlives: true}}
	get := func(url string) string {
		t.Helper()
		response, err := web.Get(url)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body) // the caller compares what has come
		return string(body)
	}
	for _, scheme := range []string{"http://", "https://"} {
		poll.Within(waitTimeout).Succeeds(t, func() error {
			if got := get(scheme + p.address("sb") + "/health"); !strings.Contains(got, `"healthy"`) {
				return fmt.Errorf("health: %s", got)
			}
			return nil
		})
	}

	manage := func(code int, part string, args ...string) string {
		t.Helper()
		return expect(t, code, part, append(args, "--url", "http://"+p.address("http"), "--user", "admin:secret")...)
	}
	const prefix = "Endpoint=sb://localhost:5672;SharedAccessKeyName=app;SharedAccessKey="
	_, key, _ := strings.Cut(strings.TrimSpace(manage(0, prefix, "user", "add", "app", "--key")), prefix)
	manage(0, ";UseDevelopmentEmulator=true;", "users", "keys", "app", "--secondary", "--plain")
	for _, path := range []string{"/v1/objects", "/v1/definitions", "/api/users", "/api/definitions"} {
		if got := get("http://admin:secret@" + p.address("http") + path); !strings.Contains(got, `"app"`) || strings.Contains(got, key) || strings.Contains(got, "aes-gcm") {
			t.Errorf("%s: %s", path, got)
		}
	}
	if got := manage(0, "app", "users", "-o", "json") + manage(0, "app", "users", "show", "app", "-o", "json"); strings.Contains(got, "aes-gcm") {
		t.Errorf("the command line shows keys: %s", got)
	}
	manage(0, "updated", "users", "keys", "app", "--remove")
	manage(0, "unchanged", "users", "keys", "app", "--remove")
	manage(2, "both keys", "users", "keys", "app", "--remove", "--secondary")
	p.stop()

	want := "SERVICEBUS_CONNECTION_STRING='Endpoint=sb://" + host + ";SharedAccessKeyName=RootManageSharedAccessKey;SharedAccessKey=SAS_KEY_VALUE;UseDevelopmentEmulator=true;'\n" +
		"SERVICEBUS_CA_FILE='" + filepath.Dir(dir) + `/it'\''s here/servicebus.crt'` + "\n"
	if written, err := os.ReadFile(filepath.Join(dir, "client.env")); string(written) != want || printed.String() != want {
		t.Errorf("wrote %q (%v) and printed %q", written, err, &printed)
	}
	if log := fmt.Sprint(p.past); !strings.Contains(log, "accepted from every address") || strings.Contains(log, key) || strings.Contains(log, "SAS_KEY_VALUE") {
		t.Errorf("log: %s", log)
	}
}

func TestEmulatorVariableNeedsTheDialect(t *testing.T) {
	t.Setenv("CONFIG_PATH", "Config.json")
	for want, f := range map[string]*flags{"": {}, "Config.json": {dialect: "servicebus"}, "own": {dialect: "servicebus", emulatorConfig: "own"}} {
		if got := f.override(config.Default()).ServiceBus.EmulatorConfig; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
