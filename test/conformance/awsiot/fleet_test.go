package awsiot_test

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/certs"
	"github.com/turnstone-mq/turnstone/internal/testkit/web"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

const (
	administrator, password = "admin", "password-of-the-test"

	configuration = `fleets: [{virtualHost: /, dialect: aws-iot}]
tls: {certFile: DIR/tls.crt, keyFile: DIR/tls.key}
auth: {encryptionKeyFile: DIR/secret}
`
)

// A fleet is the files of a broker that is configured as in production, with a certificate for localhost.
type fleet struct {
	t   *testing.T
	dir string
}

func newFleet(t *testing.T) *fleet {
	f := &fleet{t, t.TempDir()}
	certs.Write(t, certs.SelfSigned("localhost", "localhost"), f.dir, "tls")
	for name, content := range map[string][]byte{
		"secret":         []byte(object.NewAccessKey()),
		"turnstone.yaml": []byte(strings.ReplaceAll(configuration, "DIR", f.dir)),
	} {
		process.Check(t, os.WriteFile(f.path(name), content, 0o600))
	}
	return f
}

func (f *fleet) path(name string) string { return filepath.Join(f.dir, name) }

// args returns the arguments of turnstone serve.
func (f *fleet) args() []string {
	return []string{"--config", f.path("turnstone.yaml"), "--user", administrator + ":" + password}
}

var everything = object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"}

// users have the access keys of the scenarios.
var users = map[string]struct {
	tags       []string
	permission object.PermissionSpec
}{
	"backend":  {[]string{"administrator"}, everything},
	"operator": {[]string{"policymaker"}, everything},
	"observer": {[]string{"monitoring"}, object.PermissionSpec{Read: ".*"}},
	"visitor":  {[]string{"management"}, everything},
	"mistyped": {nil, everything}, // wrong signatures delay later logins, so they have a user of their own
	"app": {nil, object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*", Topics: []object.TopicRule{
		{Filter: "app/#", Publish: true, Subscribe: true},
		{Filter: "$aws/things/app-thing/#", Publish: true, Subscribe: true},
	}}},
}

// addUsers creates the users through the admin API at an address, and returns the variables with their keys.
func (f *fleet) addUsers(address string) (environment []string) {
	var objects []object.Object
	for name, u := range users {
		key := object.NewAccessKey()
		objects = append(objects,
			process.Must(object.New(object.KindUser, "", name, object.UserSpec{PrimaryKey: key, Tags: u.tags})),
			process.Must(object.New(object.KindPermission, "/", name, u.permission)))
		environment = append(environment, "SECRET_OF_"+strings.ToUpper(name)+"="+key)
		if name == "backend" {
			environment = append(environment, "AWS_ACCESS_KEY_ID="+name, "AWS_SECRET_ACCESS_KEY="+key)
		}
	}
	changes := process.Must(json.Marshal(map[string]any{"changes": objects}))
	r := web.Call(f.t, http.MethodPost, "http://"+address+"/v1/apply", string(changes), web.As(administrator, password), func(r *http.Request) { r.Close = true })
	if r.Status != http.StatusOK || strings.Contains(r.Body, `"reason"`) {
		f.t.Fatalf("create the users: %d: %s", r.Status, r.Body)
	}
	return environment
}

// relay returns an address on 127.0.0.1 that leads to one node until the test ends. A node's own address is not in the certificate.
func relay(t *testing.T, node string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	process.Check(t, err)
	context.AfterFunc(t.Context(), func() { l.Close() }) //nolint:errcheck // the test has ended
	var running sync.WaitGroup
	t.Cleanup(running.Wait) // the test's context is cancelled by then
	running.Go(func() {     // ends with the listener
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			running.Go(func() { // ends when the node closes the connection, or with the test
				defer client.Close() //nolint:errcheck // the other side has ended
				server, err := new(net.Dialer).DialContext(t.Context(), "tcp", node)
				if err != nil {
					return // the client sees a closed connection
				}
				context.AfterFunc(t.Context(), func() { server.Close() }) //nolint:errcheck // the test has ended
				running.Go(func() {                                       // ends with the client's connection
					io.Copy(server, client)            //nolint:errcheck // any end of the stream is passed on
					server.(*net.TCPConn).CloseWrite() //nolint:errcheck // the broker may have closed it
				})
				io.Copy(client, server) //nolint:errcheck // any end of the stream is passed on
			})
		}
	})
	return l.Addr().String()
}
