package atom

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/namespace"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/must"
	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
)

// test/conformance/servicebus runs the SDKs. These tests are about what the SDKs cannot see or send.

// A broker is a Handler under test, as one user sees it.
type broker struct {
	*Handler
	t    *testing.T
	ns   namespace.Namespace
	user string
}

// testKey is the key of all users and entities.
const testKey = "the-key-of-all-tests"

func start(t *testing.T) broker {
	panics.Watch(t)
	c := config.Default()
	c.Storage.Shards, c.AMQP.StrictArguments = 1, true
	logger := slog.New(slog.DiscardHandler)
	h := must.Get(hub.Open(hub.Options{Config: c, FS: vfs.NewMemory(), Dir: "journal", Logger: logger}))
	t.Cleanup(func() { must.Get(0, h.Close(context.Background())) })
	handler := New(Options{Hub: h, Logger: logger, Origin: func(*http.Request) (none auth.Credentials) { return none }, Requests: new(Requests)})
	b := broker{Handler: handler, t: t, ns: namespace.Own(h, must.Get(h.VirtualHost("/")), nil)}
	return b.withUser("root", ".*", ".*", ".*")
}

func (b broker) withUser(name, configure, write, read string) broker {
	b.declare("", object.KindUser, name, fmt.Sprintf(`{"primaryKey": %q}`, testKey))
	b.declare("", object.KindPermission, name, fmt.Sprintf(`{"configure": %q, "write": %q, "read": %q}`, configure, write, read))
	b.user = name
	return b
}

func (b broker) declare(owner string, kind object.Kind, name, spec string) {
	b.t.Helper()
	o := object.Object{Key: object.Key{Kind: kind, Name: name}, Spec: json.RawMessage(spec)}
	if kind.InVirtualHost() {
		o.VirtualHost = "/"
	}
	if r := must.Get(b.ns.Hub.Apply(b.t.Context(), owner, []object.Change{{Object: o}}, hub.ApplyOptions{}))[0]; r.Reason != "" {
		b.t.Fatal(r.Message)
	}
}

func token(keyName string) string {
	expiry := fmt.Sprint(time.Now().Add(time.Hour).Unix())
	mac := hmac.New(sha256.New, []byte(testKey))
	mac.Write([]byte("localhost\n" + expiry))
	return "SharedAccessSignature sr=localhost&sig=" + base64.StdEncoding.EncodeToString(mac.Sum(nil)) + "&se=" + expiry + "&skn=" + keyName
}

// call returns the status and the body of a response. The method UPDATE is PUT with If-Match.
func (b broker) call(line, body string, headers ...string) string {
	method, path, _ := strings.Cut(line, " ")
	if method == "UPDATE" {
		method, headers = http.MethodPut, append(headers, "If-Match", "*")
	}
	r, w := httptest.NewRequest(method, "http://localhost"+path, strings.NewReader(body)), httptest.NewRecorder()
	for headers = append([]string{"Authorization", token(b.user)}, headers...); len(headers) > 0; headers = headers[2:] {
		r.Header.Set(headers[0], headers[1])
	}
	b.ServeHTTP(w, r)
	return fmt.Sprint(w.Code, " ", w.Body)
}

// contains checks that a text has some parts, and not those that begin with an exclamation mark.
func (b broker) contains(what, text string, parts ...string) {
	b.t.Helper()
	for _, part := range parts {
		if part, negated := strings.CutPrefix(part, "!"); strings.Contains(text, part) == negated {
			b.t.Errorf("%s: %q is there: %t\n%.3000s", what, part, negated, text)
		}
	}
}

func (b broker) expect(line, body string, status int, parts ...string) string {
	b.t.Helper()
	got := b.call(line, body)
	if !strings.HasPrefix(got, fmt.Sprint(status)) {
		b.t.Errorf("%s: want %d, got %.500s", line, status, got)
	}
	b.contains(line, got, parts...)
	return got[len("200 "):]
}

// stored checks the spec of a queue or an exchange, which is "none" if there is no such object.
func (b broker) stored(kind object.Kind, name string, parts ...string) {
	b.t.Helper()
	o, ok := b.ns.Hub.Catalog().Get(object.Key{Kind: kind, VirtualHost: "/", Name: name})
	if !ok {
		o.Spec = []byte("none")
	}
	b.contains(name, string(o.Spec), parts...)
}

// body returns an entry whose description has pairs of an element and its content.
func body(kind string, pairs ...string) string {
	var content strings.Builder
	for ; len(pairs) > 0; pairs = pairs[2:] {
		fmt.Fprintf(&content, "<%s>%s</%s>", pairs[0], pairs[1], strings.Fields(pairs[0])[0])
	}
	return fmt.Sprintf(`<entry xmlns:i=%q><content><%[2]sDescription>%[3]s</%[2]sDescription></content></entry>`, instanceSpace, kind, &content)
}

func keyWith(right string) string {
	return "<AuthorizationRule><KeyName>own</KeyName><Rights><AccessRights>" + right + "</AccessRights></Rights><PrimaryKey>" + testKey + "</PrimaryKey></AuthorizationRule>"
}

func TestSettingsBecomeArguments(t *testing.T) {
	b := start(t)
	b.expect("PUT /Q", body("Queue", "LockDuration", "PT5S", "MaxDeliveryCount", "3", "DefaultMessageTimeToLive", "PT1H", "RequiresSession", "true",
		"RequiresDuplicateDetection", "true", "AutoDeleteOnIdle", "PT10M", "MaxSizeInMegabytes", "1", "AuthorizationRules", keyWith("Send")), 201, testKey)
	b.stored(object.KindQueue, "Q", `"x-lock-duration":5000`, `"x-delivery-limit":2`, `"x-message-ttl":3600000`, `"x-exclusive-groups":true`, `"x-duplicate-window":600000`,
		`"x-expires":600000`, `"x-max-length-bytes":1048576`, `"reject-publish"`, `"x-scheduling":true`, `"x-dead-letter-queue":true`, `"x-dead-letter-expired":false`, "!"+testKey)
	b.expect("UPDATE /q", body("Queue", "DefaultMessageTimeToLive", "PT256204778H48M5.4775807S", "MaxMessageSizeInKilobytes", "256"), 200, neverText)
	b.stored(object.KindQueue, "Q", `"x-lock-duration":60000`, "x-exclusive-groups", "!x-message-ttl", "!x-duplicate-window", "!x-expires", "!accessKeys", "!maxMessageBytes")

	b.expect("PUT /T", body("Topic", "RequiresDuplicateDetection", "true"), 201)
	b.expect("PUT /plain", body("Topic"), 201)
	b.expect("PUT /t/subscriptions/s", body("Subscription", "ForwardTo", "sb://any/q", "ForwardDeadLetteredMessagesTo", "PLAIN", "AutoDeleteOnIdle", "PT5M"), 201, "<AutoDeleteOnIdle>PT5M<")
	b.stored(object.KindQueue, "T/Subscriptions/s", `"x-forward-exchange":""`, `"x-forward-routing-key":"Q"`, `"x-dead-letter-exchange":"plain"`, "!x-expires", "!x-scheduling", "!x-max-length")
	b.expect("PUT /source", body("Queue", "ForwardTo", "t"), 201, "<ForwardTo>sb://localhost/t<")
	b.stored(object.KindQueue, "source", `"x-forward-routing-key":"T/$Inbox"`)
	b.expect("UPDATE /T", body("Topic", "DuplicateDetectionHistoryTimeWindow", "PT1M"), 200)
	b.stored(object.KindQueue, "T/$Inbox", `"x-duplicate-window":60000`)
	b.expect("GET /$Resources/Queues/", "", 200, ">Q<", ">source<", "!Inbox", "!Subscriptions")
	b.expect("GET /T/$Inbox", "", 200, "Publicly Listed Services")

	topic := must.Get(b.ns.Find(t.Context(), "t"))
	b.expect("DELETE /t", "", 200)
	if _, err := b.ns.Inbox(t.Context(), topic); err == nil {
		t.Error("a deleted topic has got an inbox")
	}
	b.stored(object.KindQueue, "T/$Inbox", "none")
	b.stored(object.KindQueue, "T/Subscriptions/s", "none")
}

func TestObjectsOfOtherProtocols(t *testing.T) {
	b := start(t)
	b.declare("", object.KindPolicy, "p", `{"pattern": "^old", "definition": {"message-ttl": 5000}}`)
	b.declare("", object.KindQueue, "old", `{"durable": true, "arguments": {"x-max-priority": 3, "x-expires": 60000, "x-dead-letter-exchange": "gone"}}`)
	read := b.expect("GET /OLD", "", 200, "<DefaultMessageTimeToLive>PT5S<", "<AutoDeleteOnIdle>PT5M<", "sb://localhost/gone")
	revision := b.ns.Hub.Catalog().Revision()
	if b.expect("UPDATE /old", read, 200); b.ns.Hub.Catalog().Revision() != revision {
		t.Error("the settings that were read change the queue")
	}
	b.expect("UPDATE /old", strings.Replace(read, "<LockDuration>"+neverText, "<LockDuration>PT1M", 1), 200)
	b.stored(object.KindQueue, "old", `"x-lock-duration":60000`, `"x-max-priority":3`, `"x-expires":60000`, `"x-dead-letter-exchange":"gone"`, "!x-message-ttl")

	b.declare("operator", object.KindExchange, "owned", `{"type": "topic", "durable": true}`)
	b.expect("UPDATE /owned", body("Topic", "UserMetadata", "x"), 403, "belongs to")
	b.expect("DELETE /owned", "", 403, "belongs to")
	b.expect("PUT /owned/Subscriptions/s", body("Subscription"), 201)
	must.Get(b.ns.Inbox(t.Context(), must.Get(b.ns.Find(t.Context(), "owned"))))
	b.declare("operator", object.KindBinding, "", `{"source": "owned", "destinationType": "queue", "destination": "owned/Subscriptions/s", "arguments": {"x-rule-name": "r"}}`)
	b.expect("DELETE /owned/Subscriptions/s/Rules/R", "", 403, "belongs to")

	access := must.Get(b.ns.Hub.SharedAccess().VerifyKey(t.Context(), auth.Credentials{}, "root", testKey)).Access
	must.Get(b.ns.Host.Queues.Declare(t.Context(), access, hub.QueueDeclaration{Name: "transient"}))
	b.expect("GET /transient", "", 200, "<MessageCount>0<")
	b.expect("PUT /transient", body("Topic"), 409)
	b.expect("DELETE /transient", "", 400, "transient queue")
	b.declare("", object.KindVirtualHost, "/", `{"maxQueues": 4}`)
	b.expect("PUT /fifth", body("Queue"), 403, "limit")
}

func TestPermissions(t *testing.T) {
	root := start(t)
	root.expect("PUT /a", body("Queue"), 201)
	root.expect("PUT /my-1", body("Queue", "AuthorizationRules", keyWith("Manage")), 201)
	root.expect("PUT /my-topic", body("Topic", "AuthorizationRules", keyWith("Listen")), 201)

	app := root.withUser("app", "^my-", "^my-|^amq.default$", "^my-")
	app.expect("PUT /my-2", body("Queue", "ForwardTo", "my-1"), 201)
	app.expect("PUT /my-topic/Subscriptions/s", body("Subscription"), 201)
	app.expect("GET /$Resources/Queues?$skip=1", "", 200, ">my-2<", "!>my-1<", "!>a<")
	for _, line := range []string{"GET /a", "GET /missing", "DELETE /a", "PUT /b", "UPDATE /a", "GET /other/Subscriptions"} {
		app.expect(line, body("Queue"), 401)
	}
	app.expect("PUT /my-3", body("Queue", "ForwardTo", "a"), 401)
	app.expect("PUT /my-3", body("Queue", "ForwardDeadLetteredMessagesTo", "missing"), 401)

	// A key would let this user read and write.
	architect := root.withUser("architect", ".*", "", "")
	read := architect.expect("GET /my-1", "", 200, "<KeyName>own<", "!PrimaryKey")
	architect.expect("UPDATE /my-1", read, 200)
	architect.expect("UPDATE /my-1", strings.Replace(read, ">own<", ">other<", 1), 401)
	architect.expect("UPDATE /a", body("Queue", "AuthorizationRules", keyWith("Listen")), 401)
	architect.expect("PUT /my-topic/Subscriptions/t", body("Subscription"), 401)

	own := root
	own.user = "own"
	forwards := body("Queue", "ForwardTo", "a", "AuthorizationRules", keyWith("Manage"))
	own.expect("UPDATE /MY-1", forwards, 401, "ServiceBusSupplementaryAuthorization")
	own.contains("with a second token", own.call("UPDATE /MY-1", forwards, "ServiceBusSupplementaryAuthorization", token("root")), "200 <entry")

	listener := must.Get(root.ns.Hub.SharedAccess().Verify(t.Context(), auth.Credentials{}, token("own"), "MY-topic/subscriptions/S"))
	ns := namespace.Namespace{Hub: root.ns.Hub, Host: root.ns.Host, Access: listener.Access}
	subscription := must.Get(ns.Find(t.Context(), listener.Path))
	must.Get(0, ns.AddRule(t.Context(), subscription, namespace.Rule{Name: "r", SQL: "a = 1"}))
	must.Get(0, ns.RemoveRule(t.Context(), subscription, "R"))
}

func TestBadRequests(t *testing.T) {
	b := start(t)
	b.expect("PUT /t", body("Topic"), 201)
	b.expect("PUT /t/Subscriptions/s", body("Subscription"), 201)
	const rule = "PUT /t/Subscriptions/s/Rules/r"
	filter := func(typ, content string) string { return body("Rule", `Filter i:type="`+typ+`"`, content) }
	for _, c := range [][3]string{
		{"PUT /q", `<!DOCTYPE entry [<!ENTITY e "text">]>` + body("Queue", "UserMetadata", "&e;"), "DTD"},
		{"PUT /q", body("Queue", "UserMetadata", "&e;"), "entity"},
		{"PUT /q", strings.Repeat("<a>", 100), "deep"},
		{"PUT /q", "<a>" + strings.Repeat("<b/>", maxNodes), "elements"},
		{"PUT /q", "", "one element"},
		{"PUT /q", `<?xml version="1.0" encoding="utf-16"?>` + body("Queue"), "send UTF-8"},
		{"PUT /q", "<entry/>", "Atom entry"},
		{"PUT /q", body("Subscription"), "cannot have"},
		{"PUT /q", body("Queue", "LockDuration", "&lt;b>"), "&lt;b&gt;"},
		{"PUT /q", body("Queue", "MaxDeliveryCount", "0"), "MaxDeliveryCount"},
		{"PUT /q", body("Queue", "MaxSizeInMegabytes", "9223372036854775807"), "MaxSizeInMegabytes"},
		{"PUT /q", body("Queue", "Status", "Creating"), "Status"},
		{"PUT /q", body("Queue", "ForwardTo", "Q"), "another entity"},
		{"PUT /q", body("Queue", "ForwardTo", "t/Subscriptions/s"), "no queue or topic"},
		{"PUT /q", body("Queue", "ForwardTo", "t", "RequiresSession", "true"), "RequiresSession"},
		{"PUT /q", body("Queue", "AuthorizationRules", keyWith("All")), "rights"},
		{"PUT /q/$DeadLetterQueue", body("Queue"), "no valid name"},
		{"PUT /a//b", body("Queue"), "no valid name"},
		{"PUT /", body("Queue"), "no valid name"},
		{"PUT /amq.topic", body("Topic"), "reserved"},
		{"PUT /" + strings.Repeat("t", 250), body("Topic"), "longer"},
		{"PUT /t/Subscriptions/a/b", body("Subscription"), "slash"},
		{"PUT /t/Subscriptions/" + strings.Repeat("s", 51), body("Subscription"), "50"},
		{rule, filter("Other", ""), "type of a Filter"},
		{rule, filter("CorrelationFilter", ""), "at least one"},
		{rule, filter("SqlFilter", "<SqlExpression>"+strings.Repeat("a=1 OR ", 200)+"a=1</SqlExpression>"), "1024"},
		{rule, filter("SqlFilter", "<SqlExpression>(a</SqlExpression>"), "x-filter-sql"},
		{rule, filter("CorrelationFilter", `<Properties><p><Key>k</Key><Value i:type="x:double">NaN</Value></p></Properties>`), "double"},
		{"GET /$Resources/Topics?$top=-1", "", "$top"},
		{"GET /t/Subscriptions?$skip=x", "", "$skip"},
	} {
		b.expect(c[0], c[1], 400, c[2])
	}
	b.expect("PUT /q", body("Queue", "UserMetadata", strings.Repeat("x", maxBodyBytes)), 413)
	b.expect("POST /t/messages", "", 405)
	b.contains("without a token", b.call("GET /t", "", "Authorization", ""), "401 <Error>")
	if n := b.o.Requests[1].Load(); n != 2 {
		t.Errorf("%d creations are counted", n)
	}
}

func TestRacesLeaveNoOrphans(t *testing.T) {
	b := start(t)
	for round := range 10 {
		b.expect("PUT /t", body("Topic"), 201)
		topic := must.Get(b.ns.Find(t.Context(), "t"))
		var clients sync.WaitGroup
		for i := range 4 {
			clients.Go(func() { b.call(fmt.Sprint("PUT /t/Subscriptions/", i), body("Subscription")) })
		}
		clients.Go(func() { b.ns.Inbox(t.Context(), topic) }) //nolint:errcheck // the topic may be gone
		b.expect("DELETE /t", "", 200)
		if clients.Wait(); len(b.ns.Host.Queues.All()) > 0 {
			t.Fatalf("round %d has left the queue %s", round, b.ns.Host.Queues.All()[0].Name())
		}
	}
}

func TestChangesAreRecorded(t *testing.T) {
	b := start(t)
	var events []string
	ns := namespace.Own(b.ns.Hub, b.ns.Host, func(event string, details ...any) {
		events = append(events, event)
		b.contains(event, fmt.Sprintf("%s", details), "!"+testKey)
	})
	topic := namespace.Definition{Kind: namespace.Topic, Path: "t", Settings: namespace.Defaults()}
	must.Get(ns.Create(t.Context(), topic))
	must.Get(ns.Create(t.Context(), namespace.Definition{Kind: namespace.Subscription, Path: "t/Subscriptions/s", Settings: namespace.Defaults()}))
	topic.Keys = []namespace.Key{{Name: "k", Rights: []string{"Send"}, Primary: testKey}}
	must.Get(ns.Replace(t.Context(), topic))
	must.Get(ns.Replace(t.Context(), topic))
	must.Get(0, ns.Delete(t.Context(), namespace.Topic, "t"))
	if got, want := strings.Join(events, ", "), "exchange created, binding created, queue created, exchange updated, queue deleted, exchange deleted"; got != want {
		t.Errorf("got %s", got)
	}
}

func TestDurations(t *testing.T) {
	for text, want := range map[string]string{
		"PT90S": "PT1M30S", "P1Y": "P365D", "P1W": "P7D", "PT0.5S": "PT0.5S", "PT0S": "PT0S", "P1DT1H": "P1DT1H", "pt1m": "PT1M", neverText: neverText,
		"P": "", "PT": "", "1": "", "-PT1S": "", "PT1S1M": "", "00:01:00": "",
	} {
		if d, ok := parseDuration(text); ok != (want != "") || ok && formatDuration(d) != want {
			t.Errorf("%s: %s, %t", text, formatDuration(d), ok)
		}
	}
}

// FuzzDecodeXML checks that no body panics, and that a rule and a text are read as they were written.
func FuzzDecodeXML(f *testing.F) {
	f.Add(body("Queue", "LockDuration", "PT1M", "UserMetadata", "a&amp;&#xD;", "AuthorizationRules", keyWith("Send")))
	f.Add(body("Rule", `Filter i:type="CorrelationFilter"`, `<To>a</To><Properties><p><Key>k</Key><Value i:type="x:double">1</Value></p></Properties>`))
	f.Add(body("Rule", `Action i:type="SqlRuleAction"`, `<SqlExpression>SET a=@k</SqlExpression><Parameters><p><Key>@k</Key><Value i:type="x:dateTime">2030-01-31T12:00:00</Value></p></Parameters>`))
	f.Fuzz(func(t *testing.T, text string) {
		var w writer
		w.value("a", text)
		if n, err := decodeXML(&w); err != nil || len(n.children) > 0 {
			t.Fatalf("%q does not stay a text: %v", text, err)
		}
		root, err := decodeXML(strings.NewReader(text))
		if err != nil {
			return
		}
		for _, description := range root.child("content").all() {
			for kind := range elements {
				if s := namespace.Defaults(); decodeSettings(description, kind, &s) == nil {
					s.Check(kind) //nolint:errcheck // it must not panic
				}
			}
			if r, err := decodeRule(description, "r"); err == nil && r.Check() == nil {
				var first, second writer
				first.element("a", func() { first.rule(r) })
				again := must.Get(decodeRule(must.Get(decodeXML(strings.NewReader(first.String()))), "r"))
				if second.element("a", func() { second.rule(again) }); first.String() != second.String() {
					t.Fatalf("%s became %s", &first, &second)
				}
			}
		}
	})
}
