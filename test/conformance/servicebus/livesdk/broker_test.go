package livesdk_test

import (
	"bytes"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/certs"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

// A broker has an sb listener with TLS, and accepts the tokens that are signed with its secret.
type broker struct {
	*process.Process
	dir      string
	secret   string
	endpoint string // localhost:PORT
}

const (
	administrator, password = "admin", "password-of-the-test"

	configuration = `tls: {certFile: DIR/tls.crt, keyFile: DIR/tls.key}
auth:
  encryptionKeyFile: DIR/secret
  sources:
  - name: tests
    token: {audiences: [broker], keys: [{secretFile: DIR/secret}]}
`
)

func startBroker(t *testing.T) *broker {
	b := &broker{dir: t.TempDir(), secret: object.NewAccessKey()}
	write := func(name string, content []byte) string {
		name = filepath.Join(b.dir, name)
		process.Check(t, os.WriteFile(name+".new", content, 0o600))
		process.Check(t, os.Rename(name+".new", name))
		return name
	}
	_, private, err := ed25519.GenerateKey(nil)
	process.Check(t, err)
	certify := func(names ...string) tls.Certificate {
		c := certs.IssueForKey(nil, &x509.Certificate{DNSNames: names}, private)
		write("tls.crt", certs.PEM(c))
		return c
	}
	write("secret", []byte(b.secret))
	write("tls.key", certs.KeyPEM(certify("localhost")))
	file := write("turnstone.yaml", []byte(strings.ReplaceAll(configuration, "DIR", b.dir)))
	b.Process = process.Start(t, []string{"sb", "http"}, "--config", file, "--user", administrator+":"+password)

	// The SDK verifies the name with its port, which is known only now. The nodes notice the new certificate.
	_, port, _ := net.SplitHostPort(b.Address("sb"))
	b.endpoint = "localhost:" + port
	dialer := tls.Dialer{Config: &tls.Config{RootCAs: certs.Pool(certify("localhost", b.endpoint)), ServerName: b.endpoint}}
	for _, address := range b.NodeAddresses("sb") {
		process.Patience.Succeeds(t, func() error {
			conn, err := dialer.DialContext(b.Soon(), "tcp", address)
			if err != nil {
				return err
			}
			return conn.Close()
		})
	}
	return b
}

// keys are the permissions behind the connection strings, by the ends of their variables' names.
var keys = map[string]object.PermissionSpec{
	"":             {Configure: ".*", Write: ".*", Read: ".*"},
	"_PREMIUM":     {Configure: ".*", Write: ".*", Read: ".*"},
	"_NO_MANAGE":   {Write: ".*", Read: ".*"},
	"_SEND_ONLY":   {Write: ".*"},
	"_LISTEN_ONLY": {Read: ".*"},
}

// addNamespace creates a virtual host with the keys and queues that the SDK's tests expect, and returns their environment.
func (b *broker) addNamespace(vhost string) (environment []string) {
	objects := []object.Object{process.Must(object.New(object.KindVirtualHost, "", vhost, object.VirtualHostSpec{}))}
	for suffix, permission := range keys {
		user, key := vhost+suffix, object.NewAccessKey()
		objects = append(objects,
			process.Must(object.New(object.KindUser, "", user, object.UserSpec{PrimaryKey: key})),
			process.Must(object.New(object.KindPermission, vhost, user, permission)))
		environment = append(environment, "SERVICEBUS_CONNECTION_STRING"+suffix+"="+object.ConnectionString(b.endpoint+"/", user, key, false))
	}
	r := process.Must(http.NewRequest(http.MethodPost, "http://"+b.Address("http")+"/v1/apply", bytes.NewReader(process.Must(json.Marshal(map[string]any{"changes": objects})))))
	r.SetBasicAuth(administrator, password)
	r.Header.Set("Content-Type", "application/json")
	if answer := b.send(r); strings.Contains(answer, `"reason"`) {
		b.Fatalf("create the virtual host %s: %s", vhost, answer)
	}

	token := process.Must(jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{
		"sub": vhost + "-identity", "aud": "broker", "exp": time.Now().Add(24 * time.Hour).Unix(),
		"scope": fmt.Sprintf("broker.configure:%[1]s/* broker.write:%[1]s/* broker.read:%[1]s/*", vhost),
	}).SignedString([]byte(b.secret)))
	for name, sessions := range map[string]bool{"testQueue": false, "testQueueWithSessions": true} {
		entry := fmt.Sprintf(`<entry><content><QueueDescription><LockDuration>PT5M</LockDuration><RequiresSession>%t</RequiresSession></QueueDescription></content></entry>`, sessions)
		r := process.Must(http.NewRequest(http.MethodPut, "http://"+b.Address("sb")+"/"+name, strings.NewReader(entry)))
		r.Header.Set("Authorization", "Bearer "+token)
		b.send(r)
	}
	return append(environment,
		"AZURE_RECORD_MODE=live", "SERVICEBUS_ENDPOINT="+b.endpoint, "SERVICEBUS_ENDPOINT_PREMIUM="+b.endpoint,
		"SSL_CERT_FILE="+filepath.Join(b.dir, "tls.crt"), "SSL_CERT_DIR="+b.dir, tokenVariable+"="+token)
}

// send returns the body of the response to a request, which must succeed.
func (b *broker) send(r *http.Request) string {
	r.Close = true
	response, err := http.DefaultClient.Do(r.WithContext(b.Soon()))
	process.Check(b, err)
	defer response.Body.Close()
	body := string(process.Must(io.ReadAll(response.Body)))
	if response.StatusCode >= http.StatusMultipleChoices {
		b.Fatalf("%s %s: %s: %s", r.Method, r.URL, response.Status, body)
	}
	return body
}
