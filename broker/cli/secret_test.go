package cli

import (
	"bytes"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/closedport"
	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
	"github.com/turnstone-mq/turnstone/internal/testkit/web"
)

// The fields of links and rules that can hold text, by their types. A field with a secret also needs a place in plantNative.
var (
	secretFields = map[string]string{
		"LinkEnd": "URLs Username Password", "LinkTLS": "Key", "LinkWebhook": "Headers SigningKey Secrets", "RuleWebhook": "URL Username Password",
	}
	publicFields = map[string]string{
		"LinkSpec": "User Mode Selector DeadLetterQueue DropWhileAway Sealed",
		"LinkEnd":  "Protocol VirtualHost Queue QueueArguments ConsumerArguments Exchange RoutingKey Address Topic",
		"LinkTLS":  "CA Certificate ServerName", "LinkMQTT": "ClientID StateTopic", "LinkWebhook": "Method Body",
		"LinkTopic": "Filter Direction SourcePrefix TargetPrefix", "LinkChanges": "Properties Headers", "LinkFederation": "Sets",
		"RuleSpec": "User Description SQL Grammar Queue IngestTopic QueueArguments Annotations Sealed", "RuleAction": "Name",
		"RuleRepublish": "Topic Payload", "RuleEnqueue": "Name Payload", "RuleDocument": "Device Name Patch", "RuleHistory": "Key Value",
		"RuleProperties": "ContentType ResponseTopic CorrelationData CorrelationBase64 PayloadFormat Expiry Headers",
	}
)

func TestEveryFieldIsSecretOrPublic(t *testing.T) {
	var visit func(of reflect.Type)
	visit = func(of reflect.Type) {
		known := strings.Fields(secretFields[of.Name()] + " " + publicFields[of.Name()])
		for f := range of.Fields() {
			leaf := f.Type
			for slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Map}, leaf.Kind()) {
				leaf = leaf.Elem()
			}
			isScalar := leaf.Kind() <= reflect.Float64 && f.Type.Kind() != reflect.Slice
			if leaf.Kind() == reflect.Struct {
				visit(leaf)
			} else if !isScalar && !slices.Contains(known, f.Name) {
				t.Errorf("%s.%s is new: list it in publicFields, or hide it in LinkEnd.replaceSecrets, list it in secretFields and plant it", of.Name(), f.Name)
			}
		}
	}
	visit(reflect.TypeFor[object.LinkSpec]())
	visit(reflect.TypeFor[object.RuleSpec]())
}

// A garden is a broker in which a test plants secrets, with a web service that refuses each request and repeats it in its response.
type garden struct {
	*process
	dir, data, hook string
	planted         []string

	mu       sync.Mutex
	received []byte // by the web service
}

func newGarden(t *testing.T, variables ...string) *garden {
	g := &garden{dir: t.TempDir(), data: t.TempDir()}
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		request, _ := httputil.DumpRequest(r, true)
		g.mu.Lock()
		g.received = append(g.received, request...)
		g.mu.Unlock()
		w.Header().Set("Location", r.URL.String())
		http.Error(w, string(request), http.StatusServiceUnavailable)
	}))
	t.Cleanup(hook.Close)
	g.hook = hook.Listener.Addr().String()
	const users = `{"vhosts": [{"name": "aws"}],
		"users": [{"name": "root", "password": "pw", "tags": "administrator"}, {"name": "eye", "password": "pw", "tags": "monitoring"}],
		"permissions": [{"user": "root", "vhost": "/", "configure": ".*", "write": ".*", "read": ".*"},
			{"user": "root", "vhost": "aws", "configure": ".*", "write": ".*", "read": ".*"},
			{"user": "eye", "vhost": "/", "configure": "", "write": "", "read": ".*"}]}`
	config := fmt.Sprintf(`{definitions: %[1]s/users.json, audit: {directory: %[1]s/audit}, storage: {shards: 1, segmentBytes: 1048576},
  limits: {messageBytes: 65536}, fleets: [{virtualHost: /, dialect: emqx}, {virtualHost: aws, dialect: aws-iot, hostNames: [aws.test]}]}`, g.dir)
	for name, text := range map[string]string{"users.json": users, "config.yaml": config} {
		testfile.Write(t, filepath.Join(g.dir, name), text)
	}
	g.serve(t, g.data, variables...)
	return g
}

func (g *garden) serve(t *testing.T, data string, variables ...string) {
	cmd := command("serve", "--log-format", "json", "--data", data, "--config", filepath.Join(g.dir, "config.yaml"), "--listen", anyHTTP,
		"--listen", "amqp://127.0.0.1:0", "--listen", "mqtt://127.0.0.1:0", "--listen", "iot://127.0.0.1:0")
	cmd.Env = append(cmd.Env, variables...)
	g.process = startCommand(t, cmd)
}

var placeOfSecret = regexp.MustCompile(`<[\w-]+>`)

// fill replaces each <NAME> in a text by a secret, and HOOK, AMQP and MQTT by addresses.
func (g *garden) fill(text string) string {
	text = strings.NewReplacer("HOOK", g.hook, "AMQP", g.address("amqp"), "MQTT", g.address("mqtt")).Replace(text)
	return placeOfSecret.ReplaceAllStringFunc(text, func(place string) string {
		secret := "planted-" + strings.Trim(place, "<>") + "-secret"
		g.planted = append(g.planted, secret)
		return secret
	})
}

// call returns the status and the whole response of a request. A path below /aws goes to the API of AWS.
func (g *garden) call(user, method, path, body string) (int, string) {
	g.t.Helper()
	url := "http://" + g.address("http") + path
	if rest, ok := strings.CutPrefix(path, "/aws"); ok {
		url = "http://" + g.address("iot") + rest
	}
	r := web.Call(g.t, method, url, body, web.As(user, "pw"), func(r *http.Request) {
		if strings.HasPrefix(path, "/aws") {
			r.Host = "aws.test"
		}
	})
	return r.Status, r.Body
}

// send makes a request with secrets that must succeed, and whose response must have none.
func (g *garden) send(method, path, body string) string {
	g.t.Helper()
	status, response := g.call("root", method, path, g.fill(body))
	if status >= http.StatusMultipleChoices {
		g.t.Fatalf("%s %s: %d %s", method, path, status, response)
	}
	g.search("the response to "+method+" "+path, []byte(response))
	return response
}

// run runs a command with secrets against the broker.
func (g *garden) run(code int, part string, args ...string) string {
	g.t.Helper()
	for i := range args {
		args[i] = g.fill(args[i])
	}
	output := expect(g.t, code, part, append(args, "--url", "http://"+g.address("http"), "--user", "root:pw")...)
	g.search("the output of "+args[0], []byte(output))
	return output
}

// formsOf returns a secret as it is, in hexadecimal digits, and in base64 at each offset within a longer text.
func formsOf(secret string) [][]byte {
	forms := [][]byte{[]byte(secret), []byte(hex.EncodeToString([]byte(secret)))}
	for offset := range 3 {
		whole := []byte(secret[offset:][:(len(secret)-offset)/3*3])
		forms = append(forms, base64.StdEncoding.AppendEncode(nil, whole), base64.URLEncoding.AppendEncode(nil, whole))
	}
	return forms
}

func hasSecret(content []byte, secret string) bool {
	return slices.ContainsFunc(formsOf(secret), func(form []byte) bool { return bytes.Contains(content, form) })
}

func (g *garden) search(where string, content []byte) {
	g.t.Helper()
	for _, secret := range g.planted {
		if hasSecret(content, secret) {
			g.t.Errorf("%s has %s", where, secret)
		}
	}
}

// contentOf returns the bytes of all files below a directory, without runs of zeros.
func contentOf(t *testing.T, dir string) (all []byte) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(path)
		all = append(all, bytes.ReplaceAll(content, make([]byte, 256), nil)...)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// publish sends a message to the topic t of both virtual hosts.
func (g *garden) publish() {
	for _, vhost := range []string{"", "aws"} {
		conn, err := amqp.Dial("amqp://root:pw@" + g.address("amqp") + "/" + vhost)
		if err != nil {
			g.t.Fatal(err)
		}
		ch, err := conn.Channel()
		if err == nil {
			err = ch.Publish("amq.topic", "t", false, false, amqp.Publishing{Body: []byte(`{"a": 1}`), DeliveryMode: amqp.Persistent})
		}
		if err != nil {
			g.t.Fatal(err)
		}
		conn.Close() //nolint:errcheck // a lost message fails the wait for it
	}
}

// awaitUse waits until the web service has got the secrets with some names, and forgets its requests.
func (g *garden) awaitUse(names ...string) {
	g.t.Helper()
	poll.Within(waitTimeout).Succeeds(g.t, func() error {
		g.mu.Lock()
		defer g.mu.Unlock()
		for _, name := range names {
			if !hasSecret(g.received, "planted-"+name+"-secret") {
				return fmt.Errorf("the web service has not got the secret %s", name)
			}
		}
		g.received = nil
		return nil
	})
}

// clientTLS returns the field tls of an end, whose key is planted.
func (g *garden) clientTLS() string {
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	pair := server.TLS.Certificates[0]
	der, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	if err != nil {
		g.t.Fatal(err)
	}
	key := string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
	g.planted = append(g.planted, strings.Split(key, "\n")[10])
	text, _ := json.Marshal(object.LinkTLS{Key: key, Certificate: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Certificate[0]}))})
	return string(text)
}

const plantedHook = `{"retrySeconds": 1, "topics": [{"filter": "t"}], "target": {"urls": ["http://HOOK/<path>/${topic}?key=<query>"], "username": "u", "password": "<password>",
	"http": {"headers": {"X-Key": "<header>", "X-Mixed": "<mixed> ${secret.s}"}, "secrets": {"s": "<named>"}, "signingKey": "<signing>"}}}`

var usedByHook = []string{"path", "query", "password", "header", "mixed", "named"}

func (g *garden) plantNative() {
	const topics = `"topics": [{"filter": "t"}], `
	closed := closedport.Reserve(g.t)
	g.run(0, "", "links", "put", "hook", plantedHook)
	for name, spec := range map[string]string{
		"token":   topics + `"target": {"urls": ["http://HOOK"], "username": "<token-as-user>"}`,
		"closed":  topics + `"target": {"urls": ["https://` + closed + `/<closed-path>?<closed-query>"], "tls": ` + g.clientTLS() + `}`,
		"amqp091": `"source": {"urls": ["amqp://AMQP"], "username": "far", "password": "<amqp091>", "queue": "far"}, "target": {"queue": "near"}`,
		"amqp10":  topics + `"target": {"urls": ["amqp://AMQP"], "protocol": "amqp10", "username": "far", "password": "<amqp10>", "address": "far"}`,
		"mqtt":    topics + `"target": {"urls": ["mqtt://MQTT"], "username": "far", "password": "<mqtt>"}`,
		"socket":  topics + `"target": {"urls": ["ws://HOOK/<socket-path>?key=<socket-query>"]}`,
		"nowhere": topics + `"target": {"urls": ["ws://` + closed + `/<nowhere-path>?key=<nowhere-query>"]}`,
		"standby": `"paused": true, "source": {"urls": ["amqp://AMQP"], "username": "root", "password": "pw", "exchange": "amq.topic"}, "target": {"queue": "near"},
			"standbyFor": {"urls": ["http://HOOK/<standby-path>"], "username": "u", "password": "<standby>"}`,
	} {
		g.run(0, "", "links", "put", name, "{"+spec+"}")
	}
	g.run(0, "", "rules", "put", "native", `{"sql": "SELECT * FROM 't'", "maxAttempts": 1, "actions": [
		{"webhook": {"url": "http://HOOK/<rule-path>?<rule-query>", "username": "u", "password": "<rule-password>", "headers": {"X-Key": "<rule-header>", "X-S": "${secret.s}"},
			"secrets": {"s": "<rule-named>"}, "signingKey": "<rule-signing>"}},
		{"webhook": {"url": "https://`+closed+`/<rule-closed>", "username": "<rule-user>", "tls": `+g.clientTLS()+`}}],
		"errorAction": {"queue": {"name": "near"}}}`)
	g.run(0, "", "rules", "put", "failing", `{"sql": "SELECT * FROM 't'", "maxAttempts": 1, "actions": [{"webhook": {"url": "http://HOOK/<failing-path>"}}],
		"errorAction": {"webhook": {"url": "http://HOOK/<error-path>", "headers": {"X-Key": "<error-header>"}}}}`)
}

func (g *garden) plantInDialects() {
	g.send("PUT", "/api/parameters/shovel/%2F/shovel", `{"value": {"src-uri": "amqp://", "src-queue": "q", "dest-uri": "amqp://far:<shovel>@AMQP"}}`)
	g.send("PUT", "/api/parameters/federation-upstream/%2F/upstream", `{"value": {"uri": "amqp://far:<upstream>@AMQP"}}`)
	g.send("POST", "/api/definitions", `{"parameters": [{"component": "shovel", "vhost": "/", "name": "imported",
		"value": {"src-uri": "amqp://far:<imported>@AMQP", "src-queue": "q", "dest-uri": "amqp://"}}]}`)
	g.send("POST", "/api/v5/connectors", `{"type": "http", "name": "c", "url": "http://HOOK/<connector-path>", "headers": {"x-c": "<connector-header>"}}`)
	g.send("POST", "/api/v5/actions", `{"type": "http", "name": "a", "connector": "c",
		"parameters": {"path": "/<action-path>", "headers": {"x-a": "<action-header>", "x-mixed": "<action-mixed> ${topic}"}}}`)
	g.send("POST", "/api/v5/rules", `{"id": "emqx", "sql": "SELECT * FROM \"t\"", "actions": ["http:a"]}`)
	g.send("POST", "/aws/rules/aws", `{"sql": "SELECT * FROM 't'",
		"actions": [{"http": {"url": "http://HOOK/<aws-path>?<aws-query>", "headers": [{"key": "Authorization", "value": "Bearer <aws-header>"}]}}]}`)
	g.send("POST", "/v1/apply", `{"changes": [{"kind": "User", "name": "app", "spec": {"password": "<user>", "primaryKey": "<primary>", "secondaryKey": "<secondary>"}}]}`)
}

// editWithoutSecrets writes back what each API shows.
func (g *garden) editWithoutSecrets() {
	g.run(0, "", "links", "put", "hook", g.run(0, "", "links", "show", "hook", "--spec"))
	g.run(0, "", "rules", "put", "native", g.run(0, "", "rules", "show", "native", "--spec"))
	for _, path := range []string{"/api/parameters/shovel/%2F/shovel", "/api/v5/connectors/http:c", "/api/v5/actions/http:a"} {
		g.send("PUT", path, g.send("GET", path, ""))
	}
	g.send("POST", "/aws/rules/aws/enable", "")
	exported := g.send("GET", "/v1/definitions", "")
	g.run(0, "", "links", "delete", "hook", "--force")
	g.run(0, "", "rules", "delete", "native", "--force")
	g.send("POST", "/v1/definitions?strict=true", exported)
}

// readablePaths returns the paths of the admin API's document that need no parameter, and the paths of all APIs that show links or rules.
func (g *garden) readablePaths() []string {
	paths := strings.Fields(`/v1/list/links /v1/list/rules /v1/list/objects /v1/list/queues /v1/list/connections /v1/list/consumers
		/v1/trace?name=all /v1/trace?name=all&vhost=aws /metrics /metrics/per-object /api/definitions /api/parameters /api/shovels /api/federation-links
		/api/overview /api/connections /api/parameters/shovel/%2F/shovel /api/parameters/federation-upstream/%2F/upstream /api/v5/rules /api/v5/rules/emqx
		/api/v5/rules/emqx/metrics /api/v5/connectors /api/v5/connectors/http:c /api/v5/actions /api/v5/actions/http:a /aws/rules /aws/rules/aws`)
	var document struct{ Paths map[string]map[string]any }
	if err := json.Unmarshal([]byte(g.send("GET", "/v1/openapi.json", "")), &document); err != nil {
		g.t.Fatal(err)
	}
	for path, methods := range document.Paths {
		isEndless := path == "/v1/watch" || strings.HasPrefix(path, "/debug")
		if methods["get"] != nil && !isEndless && !strings.Contains(path, "{") {
			paths = append(paths, path)
		}
	}
	return paths
}

func TestPlantedSecretsAreFoundNowhere(t *testing.T) {
	g := newGarden(t)
	watch, err := http.Get("http://root:pw@" + g.address("http") + "/v1/watch?since=1") //nolint:noctx // it ends with the broker
	if err != nil {
		t.Fatal(err)
	}
	defer watch.Body.Close()
	g.send("POST", "/v1/apply", fmt.Sprintf(`{"changes": [
		{"kind": "Trace", "vhost": "/", "name": "all", "spec": {"topic": "#", "payloadBytes": 1024, "until": %[1]q}},
		{"kind": "Trace", "vhost": "aws", "name": "all", "spec": {"topic": "#", "payloadBytes": 1024, "until": %[1]q}},
		{"kind": "Queue", "vhost": "/", "name": "near", "spec": {"durable": true}}]}`, time.Now().Add(time.Minute).Format(time.RFC3339)))
	g.run(0, "", "links", "put", "events", `{"topics": [{"filter": "$events/#"}], "target": {"queue": "near"}}`)
	g.plantNative()
	g.plantInDialects()
	g.editWithoutSecrets()
	g.run(1, "write the secret again", "links", "put", "hook", strings.Replace(g.run(0, "", "links", "show", "hook", "--spec"), g.hook, "127.0.0.1:1", 1))
	g.publish()
	g.awaitUse(append(strings.Fields(`token-as-user socket-path socket-query rule-path rule-query rule-password rule-header rule-named error-path error-header
		connector-path connector-header action-path action-header action-mixed aws-path aws-query aws-header`), usedByHook...)...)
	for _, name := range strings.Fields("hook closed amqp091 amqp10 mqtt socket nowhere shovel imported") {
		poll.Within(waitTimeout).Succeeds(t, func() error {
			if shown := g.run(0, "", "links", "show", name); !strings.Contains(shown, "retrying") {
				return fmt.Errorf("the link has not failed: %s", shown)
			}
			return nil
		})
	}
	if records := g.send("GET", "/v1/trace?name=all", ""); !strings.Contains(records, "failing") {
		t.Errorf("the trace lacks the rule: %s", records)
	}
	for _, path := range g.readablePaths() {
		for _, user := range []string{"eye", "root"} {
			_, response := g.call(user, "GET", path, "")
			g.search("the response to "+user+" for "+path, []byte(response))
		}
	}
	file, restored := filepath.Join(t.TempDir(), "backup"), t.TempDir()
	g.run(0, "", "backup", file)
	expect(t, 0, "", "restore", "--data", restored, file)
	g.stop()
	changes, _ := io.ReadAll(watch.Body)
	audit := contentOf(t, filepath.Join(g.dir, "audit"))
	for where, content := range map[string][]byte{
		"the data directory": contentOf(t, g.data), "the backup": contentOf(t, restored), "the log": g.wholeLog, "the audit log": audit, "the watch": changes,
	} {
		g.search(where, content)
		if !bytes.Contains(content, []byte("amqp091")) {
			t.Errorf("%s does not know the links", where)
		}
	}
}

func TestOnlyAnEncryptedBackupHasTheKeys(t *testing.T) {
	g := newGarden(t)
	g.run(0, "", "links", "put", "hook", plantedHook)
	path := func(name string) string { return filepath.Join(g.dir, name) }
	testfile.Write(t, filepath.Join(g.data, "authority.key"), "generated")
	recipient := strings.TrimSpace(runCommand(t, "backup", "keygen", path("key")))
	runCommand(t, "backup", "keygen", path("other"))
	g.run(2, "something else than public keys", "backup", "--recipients-file", path("key"), path("backup"))
	if said := g.run(0, "", "backup", "--recipient", recipient, path("encrypted")); strings.Contains(said, "warning") {
		t.Errorf("an encrypted backup says %s", said)
	}
	said := g.run(0, "authority.key", "backup", path("plain"))
	if !regexp.MustCompile(`(?s)^warning: .*encryption\.key.*--recipient.*has the backup`).MatchString(said) {
		t.Errorf("a backup without keys says %s", said)
	}
	g.stop()

	expect(t, 1, "--identity", "restore", "--data", path("whole"), path("encrypted"))
	expect(t, 1, "cannot decrypt", "restore", "--data", path("whole"), "--identity", path("other"), path("encrypted"))
	expect(t, 0, "is intact", "restore", "--verify", "--identity", path("key"), path("encrypted"))
	expect(t, 0, "has the backup", "restore", "--data", path("whole"), "--identity", path("key"), path("encrypted"))
	if content, err := os.ReadFile(path("whole/authority.key")); string(content) != "generated" {
		t.Errorf("the authority is not restored: %v", err)
	}
	g.serve(t, path("whole"))
	g.publish()
	g.awaitUse(usedByHook...)
	g.stop()

	expect(t, 0, "without encryption.key", "restore", "--data", path("keyless"), path("plain"))
	g.serve(t, path("keyless"))
	poll.Within(waitTimeout).Succeeds(t, func() error {
		if shown := g.run(0, "", "links", "show", "hook"); !strings.Contains(shown, "the encryption key is missing") {
			return fmt.Errorf("the link does not say what it lacks: %s", shown)
		}
		return nil
	})
	g.awaitUse()
	g.publish()
	if err := os.Rename(filepath.Join(g.data, "encryption.key"), path("keyless/encryption.key")); err != nil {
		t.Fatal(err)
	}
	g.awaitUse(usedByHook...)
	g.stop()

	g.serve(t, path("keyless")) // with the key, as when that is copied before the first start
	const export = "/api/definitions?secrets=true"
	if _, opened := g.call("root", "GET", export, ""); !strings.Contains(opened, "planted-password-secret") {
		t.Error("a migration does not get the link's password")
	}
	_, response := g.call("eye", "GET", export, "")
	g.search("the response to eye for "+export, []byte(response))
}

func TestMembersShareTheirEncryptionKey(t *testing.T) {
	a, b, c := newCluster(t)
	c.kill()
	b.expect(0, "", "links", "put", "l", `{"source": {"urls": ["amqp://`+b.amqp+`"], "username": "guest", "password": "guest", "queue": "in"}, "target": {"queue": "out"}}`)
	key := func(m *member) string {
		content, _ := os.ReadFile(filepath.Join(m.data, "encryption.key"))
		return string(content)
	}
	if key(a) == "" || key(a) != key(b) {
		t.Fatal("a secret is stored before the members have its key")
	}
	c.launch("--join").awaitReadiness("")
	poll.Within(waitTimeout).Succeeds(t, func() error {
		if shown := c.expect(0, "", "links", "show", "l"); key(c) != key(a) || !strings.Contains(shown, "running") {
			return fmt.Errorf("the member that was away lacks the key, or the link does not run: %s", shown)
		}
		return nil
	})
}
