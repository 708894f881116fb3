package server

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/eclipse/paho.golang/paho"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/deviceapi"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/adafruitio"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/awsiot"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/emqx"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/rabbitmq/rabbitapi"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/servicebus/atom"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/watsoniot"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/golden"
)

// The victim has a user, and objects of every kind, with the name target. No request has a mark, so no response can echo one.
const (
	victim      = "victim"
	target      = "target"
	nameMark    = "marked"       // in the names and the specs of the victim's objects
	contentMark = "confidential" // in its messages and documents
)

// A visitor is a user who makes every request. Each but the owner has all permissions in the virtual host "own", and none in the victim.
type visitor struct {
	name, tag    string
	seesNames    bool // and so whether something exists
	seesContents bool
	changes      bool // so it only reads here
}

// visitors are the columns of the tables. They state what each tag may see of another virtual host.
var visitors = []visitor{
	{name: "none"},
	{name: "management", tag: "management"},
	{name: "policymaker", tag: "policymaker"},
	{name: "page", tag: "policymaker"}, // with the cookie of the web page, where the listener has one
	{name: "monitoring", tag: "monitoring", seesNames: true},
	{name: "administrator", tag: "administrator", seesNames: true, seesContents: true, changes: true},
	{name: target, tag: "policymaker", seesNames: true, seesContents: true, changes: true}, // the owner, who shows that the requests arrive
}

// TestTenantsAreApart makes every request of every HTTP API about a virtual host in which the caller has no permission.
//
// A table in testdata/tenants has the statuses of each route, with + for a response that has the victim's names, and ! for its contents.
// A vendor's table is testdata/tenants/statuses.txt in its folder below internal/compat.
// The routes come from the routers, so a new route fails until its table has it. Give the route a valid body in bodies, run the test with
// -update, and read the new row: the checks of marks, changes and existence do not depend on the table.
func TestTenantsAreApart(t *testing.T) {
	for _, api := range []struct {
		name, scheme, dialect string
		routes                func(*tenants) []string
	}{
		{"admin", "http", "", func(b *tenants) []string { return append(b.admin.Routes(), "GET /", linkIntoVictim) }},
		{"rabbitmq", "http", "", func(b *tenants) []string { return b.admin.API.(*rabbitapi.API).Routes() }},
		{"emqx", "http", config.DialectEMQX, func(*tenants) []string { return append(emqx.Routes(), "GET /status") }},
		{"devices", "iot", "", func(*tenants) []string { return deviceapi.NativeRoutes() }},
		{"awsiot", "iot", config.DialectAWSIoT, func(*tenants) []string { return awsiot.Routes() }},
		{"watsoniot", "iot", config.DialectWatsonIoT, func(*tenants) []string { return watsoniot.Routes() }},
		{"adafruitio", "iot", config.DialectAdafruitIO, func(*tenants) []string { return adafruitio.Routes() }},
		{"servicebus", "sb", "", func(*tenants) []string { return append(atom.Routes(), "GET /health") }},
	} {
		t.Run(api.name, func(t *testing.T) {
			b := startTenants(t, api.dialect)
			b.scheme = api.scheme
			b.fillDialect(api.dialect)
			routes := api.routes(b)
			slices.SortFunc(routes, func(x, y string) int { return cmp.Or(cmp.Compare(pathIn(x), pathIn(y)), cmp.Compare(x, y)) })
			table := "# none, management, policymaker, page, monitoring, administrator, owner\n"
			for _, route := range slices.Compact(routes) {
				before := b.stateOfVictim()
				for _, v := range visitors {
					table += fmt.Sprintf("%-6s", b.visit(v, route))
				}
				equal(t, "the victim after "+route, b.stateOfVictim(), before)
				request, _, _ := strings.Cut(route, "?")
				table += request + "\n"
			}
			file := filepath.Join("..", "internal", "compat", api.name, "testdata", "tenants", "statuses.txt")
			if api.name == "admin" || api.name == "devices" {
				file = filepath.Join("testdata", "tenants", api.name+".txt")
			}
			golden.Equal(t, file, []byte(table))
		})
	}
}

func pathIn(route string) string { return route[strings.Index(route, " "):] }

// tenants is a broker with the virtual hosts "own" and victim. Each has the host name VHOST.test, and so has "nowhere", which does not exist.
type tenants struct {
	*managed
	scheme     string
	http, page *http.Client
	connection client.Connection // of the victim
}

func startTenants(t *testing.T, dialect string) *tenants {
	b := &tenants{managed: startManaged(t, func(c *config.Config) {
		c.Listeners = append(c.Listeners, "iot://127.0.0.1:0", "sb://127.0.0.1:0")
		c.Limits.AuthFailuresPerMin, c.ServiceBus.Hosts = 1_000_000, make(map[string]string)
		for _, vhost := range []string{"own", victim, "nowhere"} {
			c.Fleets = append(c.Fleets, config.Fleet{VirtualHost: vhost, Dialect: dialect, HostNames: []string{vhost + ".test"}})
			c.ServiceBus.Hosts[vhost+".test"] = vhost
		}
	})}
	transport := new(http.Transport)
	t.Cleanup(transport.CloseIdleConnections)
	b.http = &http.Client{Transport: transport, Timeout: testTimeout}
	b.page = &http.Client{Transport: transport, Timeout: testTimeout, Jar: must(cookiejar.New(nil))}
	b.put(object.KindVirtualHost, "", "own", object.VirtualHostSpec{})
	b.put(object.KindVirtualHost, "", victim, object.VirtualHostSpec{})
	for _, v := range append([]visitor{{name: nameMark}}, visitors...) {
		b.put(object.KindUser, "", v.name, object.UserSpec{PasswordHash: quickHash(), PrimaryKey: accessKey, Tags: strings.Fields(v.tag)})
		if v.name == target || v.name == nameMark {
			b.put(object.KindPermission, victim, v.name, everything)
		} else {
			b.put(object.KindPermission, "own", v.name, everything)
		}
	}
	b.fillVictim()
	return b
}

var accessKey = object.NewAccessKey()

func (b *tenants) fillVictim() {
	ctx, owner, note := b.t.Context(), b.as(target), object.Arguments{"x-note": nameMark}
	content := json.RawMessage(`{"note":"` + contentMark + `"}`)
	for _, name := range []string{target, nameMark} {
		b.put(object.KindQueue, victim, name, object.QueueSpec{Durable: true, Arguments: note})
		b.put(object.KindExchange, victim, name, object.ExchangeSpec{Type: "topic", Durable: true, Arguments: note})
		must(owner.Bind(ctx, victim, toQueue(name, name, nameMark)))
		policy := object.PolicySpec{Pattern: nameMark, Definition: object.Arguments{"max-length": 9}}
		b.put(object.KindPolicy, victim, name, policy)
		b.put(object.KindOperatorPolicy, victim, name, policy)
		b.put(object.KindLink, victim, name, object.LinkSpec{
			User: nameMark, Paused: true, Source: object.LinkEnd{Queue: nameMark}, Target: object.LinkEnd{Queue: target},
		})
		b.put(object.KindRule, victim, name, object.RuleSpec{
			User: nameMark, Disabled: true, SQL: `SELECT * FROM "` + nameMark + `"`, Actions: []object.RuleAction{{Republish: &object.RuleRepublish{Topic: "out"}}},
		})
		b.put(object.KindTrace, victim, name, object.TraceSpec{ClientID: nameMark, Until: time.Now().Add(time.Hour)})
		must(owner.Publish(ctx, client.PublishRequest{VirtualHost: victim, Exchange: name, RoutingKey: nameMark, Payload: contentMark}))
		must(owner.Publish(ctx, client.PublishRequest{VirtualHost: victim, Topic: name, QoS: 1, Retain: true, Payload: contentMark}))
		must(owner.PutDeviceGroup(ctx, victim, name, client.DeviceGroupChange{}))
		must(owner.CreateDevice(ctx, victim, name, client.NewDevice{Attributes: map[string]string{"note": nameMark}, Groups: []string{name}}))
		must(owner.ReplaceDocument(ctx, client.DocumentKey{VirtualHost: victim, Device: name}, content, nil))
		must(owner.ReplaceDocument(ctx, client.DocumentKey{VirtualHost: victim, Device: name, Name: name}, content, nil))
		must(owner.CreateJob(ctx, victim, name, client.JobSpec{Description: nameMark, Devices: []string{name}, Document: content}))
	}
	v := must(b.hub.VirtualHost(victim))
	eventually(b.t, "the rules have their queues", func() bool { return v.Queues.Lookup("rule:"+target) != nil && v.Queues.Lookup("rule:"+nameMark) != nil })
	device, _ := b.dialMQTT(victim+":"+nameMark, target)
	must(device.Subscribe(ctx, &paho.Subscribe{Subscriptions: []paho.SubscribeOptions{{Topic: nameMark + "/+/x", QoS: 1}}}))
	b.put(object.KindQueue, victim, nameMark+"-idle", durable)
	worker := b.dialAMQPIn(victim, nameMark)
	must(must(worker.Channel()).Consume(nameMark+"-idle", nameMark, false, false, false, false, nil))
	for _, c := range must(b.root.ListConnections(ctx, client.Query{VirtualHost: victim})).Items {
		if c.Peer == worker.LocalAddr().String() {
			b.connection = c
		}
	}
}

// fillDialect gives the victim the objects that only a dialect makes.
func (b *tenants) fillDialect(dialect string) {
	for _, line := range map[string][]string{
		config.DialectWatsonIoT: {
			`/api/v0002/device/types {"id":"target","description":"marked"}`,
			`/api/v0002/device/types/target/devices {"deviceId":"target","metadata":{"note":"marked"}}`,
		},
		config.DialectAdafruitIO: {
			`/api/v2/target/feeds {"name":"target","description":"marked"}`,
			`/api/v2/target/feeds/target/data {"value":"confidential"}`,
			`/api/v2/target/groups {"name":"target","description":"marked"}`,
		},
	}[dialect] {
		path, body, _ := strings.Cut(line, " ")
		if status, text := b.send(target, probe{http.MethodPost, victim, path, body}); status >= http.StatusMultipleChoices {
			b.t.Fatalf("%s: %d %s", path, status, text)
		}
	}
}

// stateOfVictim returns all that no visitor may change.
func (b *tenants) stateOfVictim() (state []string) {
	objects, _ := b.hub.Catalog().List("", "")
	for _, o := range objects {
		if o.VirtualHost != "own" {
			state = append(state, fmt.Sprint(o.Key, o.Revision))
		}
	}
	v := must(b.hub.VirtualHost(victim))
	for _, q := range v.Queues.Append(nil) {
		m := q.Metrics()
		state = append(state, fmt.Sprint(q.Name(), m.Ready, m.Unacked, m.Published, m.Delivered, q.Stats().Consumers))
	}
	slices.Sort(state)
	retained := must(b.as(target).ListRetained(b.t.Context(), client.Query{VirtualHost: victim})).Items
	return append(state, string(must(json.Marshal(retained))), fmt.Sprint(v.Documents().Len(), v.Documents().Bytes(), len(v.Sessions().Clients()), b.frontEnds.count()))
}

// visit makes the requests of a route, checks the responses, and returns the cell of the table.
func (b *tenants) visit(v visitor, route string) string {
	if v.changes && (!strings.HasPrefix(route, "GET ") || isCostly(route)) {
		return "-"
	}
	aimed := b.probeOf(route, victim, target)
	status, first := b.send(v.name, aimed)
	others := []probe{b.probeOf(route, victim, ""), b.probeOf(route, "own", target), b.probeOf(route, "", "")}
	all := first
	for i, p := range others {
		if p == aimed || slices.Contains(others[:i], p) {
			continue
		}
		_, text := b.send(v.name, p)
		all += text
		if p.vhost != victim && !v.seesNames && strings.Contains(text, victim) {
			b.t.Errorf("%s learns of the victim from %v: %.300s", v.name, p, text)
		}
	}
	hasNames, hasContents := hasMark(all, nameMark), hasMark(all, contentMark)
	if hasNames && !v.seesNames || hasContents && !v.seesContents {
		b.t.Errorf("%s finds a mark by %s: %.1000s", v.name, route, all)
	}
	if !v.seesNames {
		for _, p := range []probe{b.probeOf(route, victim, "absent"), b.probeOf(route, "nowhere", target)} {
			other, text := b.send(v.name, p)
			isCompared := status >= http.StatusBadRequest || route == linkIntoVictim // other bodies have times
			if other != status || isCompared && withoutNames(text) != withoutNames(first) {
				b.t.Errorf("%s learns what exists: %v gets %d %.300s, and %v gets %d %.300s", v.name, aimed, status, first, p, other, text)
			}
		}
	}
	return strconv.Itoa(status) + map[bool]string{true: "+"}[hasNames] + map[bool]string{true: "!"}[hasContents]
}

// isCostly reports whether a route profiles the process or copies its data, if the caller may do that.
func isCostly(route string) bool {
	return strings.Contains(route, " /debug/") || strings.Contains(route, " /v1/backup")
}

// hasMark reports whether a text has a mark, also as a whole value in base64.
func hasMark(text, mark string) bool {
	return strings.Contains(text, mark) || strings.Contains(text, base64.StdEncoding.EncodeToString([]byte(mark)))
}

var echoes = regexp.MustCompile(`victim|nowhere|target|absent|[0-9a-f-]{36}|\d+`)

// withoutNames returns a response without numbers, and without what it may repeat of its request.
func withoutNames(text string) string { return echoes.ReplaceAllString(text, "*") }

// A probe is a request. Its virtual host is also in its host name.
type probe struct{ method, vhost, path, body string }

var placeholders = regexp.MustCompile(`\{\w+\}|\*\*?`)

// typedPaths gives a type to the names of EMQX that have one.
var typedPaths = strings.NewReplacer("/v5/actions/*", "/v5/actions/http:*", "/v5/connectors/*", "/v5/connectors/http:*", "/banned/*", "/banned/username")

// probeOf returns the request of a route for the objects with a name in a virtual host. Parameters without a value are left out.
func (b *tenants) probeOf(route, vhost, name string) probe {
	values := map[string]string{
		"vhost": vhost, "name": name, "clientID": name, "device": name, "credential": name, "point": name, "group": name, "filter": "#", "sessions": "true",
		"id": "1", "connection": "127.0.0.1:1 -> 127.0.0.1:2", "node": b.hub.Node().NodeName(), "component": "shovel", "key": "~",
		"within": "1", "unit": "days", "port": "1", "protocols": "amqp",
	}
	if vhost == victim && name == target {
		values["id"], values["connection"] = strconv.FormatUint(b.connection.ID, 10), b.connection.Peer+" -> "+b.connection.Local
	}
	method, rest, _ := strings.Cut(route, " ")
	path, parameters, _ := strings.Cut(rest, "?")
	path = typedPaths.Replace(path)
	if strings.HasPrefix(path, "/api/channels/") {
		values["name"] = values["connection"] + " (1)"
	}
	p := probe{method: method, vhost: cmp.Or(vhost, "own")}
	p.path = placeholders.ReplaceAllStringFunc(path, func(placeholder string) string {
		if placeholder == "{vhost}" {
			return p.vhost
		}
		return url.PathEscape(cmp.Or(values[strings.Trim(placeholder, "{}")], name, "absent"))
	})
	query := make(url.Values)
	for parameter := range strings.SplitSeq(parameters, "&") {
		if values[parameter] != "" && (parameter != "connection" && parameter != "group" || strings.HasSuffix(path, "/group-state")) {
			query.Set(parameter, values[parameter])
		}
	}
	if len(query) > 0 {
		p.path += "?" + query.Encode()
	}
	if method == http.MethodPost || method == http.MethodPut || method == http.MethodPatch {
		body := cmp.Or(bodies[route], bodies[method+" "+path], "{}")
		p.body = strings.NewReplacer("VHOST", p.vhost, "NAME", cmp.Or(name, "absent")).Replace(body)
	}
	return p
}

// linkIntoVictim writes a link in the caller's own virtual host, whose source is in another one.
const linkIntoVictim = "POST /v1/apply?link"

const (
	policyBody  = `{"pattern":".*","definition":{"max-length":1}}`
	bindingBody = `{"source":"NAME","destinationType":"queue","destination":"NAME","routingKey":"k"}`
	ruleBody    = `{"id":"NAME","sql":"SELECT * FROM \"t\"","actions":[]}`
)

// bodies has a valid body for each route that reads it before it refuses the caller. USER is the caller.
var bodies = map[string]string{
	linkIntoVictim: `{"changes":[{"kind":"Link","vhost":"own","name":"USER","spec":` +
		`{"user":"USER","source":{"vhost":"VHOST","queue":"NAME"},"target":{"queue":"loot"}}}]}`,
	"POST /v1/apply":          `{"changes":[{"kind":"Policy","vhost":"VHOST","name":"NAME","spec":` + policyBody + `}]}`,
	"POST /v1/login":          `{"user":"USER","password":"pw"}`,
	"POST /v1/authorize":      `{"vhost":"VHOST","user":"NAME","action":"read","target":"NAME"}`,
	"POST /v1/bind":           bindingBody,
	"POST /v1/unbind":         bindingBody,
	"POST /v1/policy/preview": `{"vhost":"VHOST","name":"NAME","spec":` + policyBody + `}`,
	"POST /v1/publish":        `{"vhost":"VHOST","topic":"NAME","retain":true,"payload":"p"}`,
	"POST /v1/route":          `{"vhost":"VHOST","exchange":"NAME","routingKey":"k"}`,
	"POST /v1/rule/test":      `{"name":"NAME","spec":{"sql":"SELECT * FROM \"t\""},"sample":{"topic":"t"}}`,
	"POST /v1/queue/get":      `{"vhost":"VHOST","queue":"NAME"}`,
	"POST /v1/queue/return":   `{"vhost":"VHOST","queue":"NAME"}`,
	"POST /v1/queue/move":     `{"vhost":"VHOST","from":"NAME","to":"loot"}`,
	"POST /v1/queue/cancel":   `{"vhost":"VHOST","queue":"NAME","sequences":[1]}`,
	"POST /v1/queue/deferred": `{"vhost":"VHOST","queue":"NAME","sequences":[1]}`,
	"POST /v1/queue/renew":    `{"vhost":"VHOST","queue":"NAME","tokens":["00000000-0000-0000-0000-000000000001"]}`,
	"POST /v1/queue/settle":   `{"vhost":"VHOST","queue":"NAME","tokens":["00000000-0000-0000-0000-000000000001"],"outcome":"complete"}`,

	"POST /api/exchanges/{vhost}/{exchange}/publish": `{"properties":{},"routing_key":"NAME","payload":"p","payload_encoding":"string"}`,
	"POST /api/queues/{vhost}/{queue}/get":           `{"count":1,"ackmode":"ack_requeue_false","encoding":"auto"}`,
	"PUT /api/policies/{vhost}/{name}":               policyBody,

	"POST /api/v5/publish":              `{"topic":"NAME","payload":"p","retain":true}`,
	"POST /api/v5/publish/bulk":         `[{"topic":"NAME","payload":"p","retain":true}]`,
	"POST /api/v5/clients/kickout/bulk": `["NAME"]`,
	"POST /api/v5/rules":                ruleBody,
	"PUT /api/v5/rules/*":               ruleBody,
	"POST /api/v5/rule_test":            `{"sql":"SELECT * FROM \"t\"","context":{"topic":"t"}}`,
}

// send makes a request as a user, and returns its status and its body. It does not read a stream.
func (b *tenants) send(user string, p probe) (status int, text string) {
	body := strings.NewReader(strings.ReplaceAll(p.body, "USER", user))
	r := must(http.NewRequestWithContext(b.t.Context(), p.method, "http://"+b.address(b.scheme)+p.path, body))
	r.Host = p.vhost + ".test"
	r.Header.Set("Content-Type", "application/json")
	by := b.http
	switch {
	case p.path == "/health":
	case b.scheme == "sb":
		r.Header.Set("Authorization", signatureOf(user, r.Host))
	case user == "page" && b.scheme == "http" && strings.HasPrefix(p.path, "/v1/") && p.path != "/v1/login":
		if by = b.page; len(by.Jar.Cookies(&url.URL{Scheme: "http", Host: r.Host, Path: r.URL.Path})) == 0 {
			b.logInToPage(r.Host)
		}
	default:
		r.SetBasicAuth(user, "pw")
	}
	response := must(by.Do(r))
	defer response.Body.Close()
	if response.StatusCode == http.StatusOK && (r.URL.Path == "/v1/watch" || r.URL.Path == "/v1/subscribe") {
		return response.StatusCode, ""
	}
	return response.StatusCode, string(must(io.ReadAll(response.Body)))
}

func (b *tenants) logInToPage(host string) {
	r := must(http.NewRequestWithContext(b.t.Context(), http.MethodPost, "http://"+b.address("http")+"/v1/login", strings.NewReader(`{"user":"page","password":"pw"}`)))
	r.Host = host
	r.Header.Set("Content-Type", "application/json")
	check(b.t, must(b.page.Do(r)).Body.Close())
}

// signatureOf returns a user's shared access signature for a namespace.
func signatureOf(user, host string) string {
	expiry := strconv.FormatInt(time.Now().Add(time.Hour).Unix(), 10)
	mac := hmac.New(sha256.New, []byte(accessKey))
	mac.Write([]byte(host + "\n" + expiry))
	return "SharedAccessSignature " + url.Values{"sr": {host}, "sig": {base64.StdEncoding.EncodeToString(mac.Sum(nil))}, "se": {expiry}, "skn": {user}}.Encode()
}

// A connection with the caller's name in another virtual host may belong to another user, from another login source.
func TestANameOwnsNothingInAnotherVirtualHost(t *testing.T) {
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer := "allow"
		if r.URL.Path == "/user" && r.FormValue("password") != r.FormValue("source") {
			answer = "deny"
		} else if r.URL.Path == "/user" {
			answer = "allow management"
		}
		io.WriteString(w, answer) //nolint:errcheck // the login fails
	}))
	t.Cleanup(service.Close)
	b := startManaged(t, func(c *config.Config) {
		for vhost, password := range map[string]string{"own": "other", victim: "pw"} {
			c.Auth.Sources = append(c.Auth.Sources, config.LoginSource{Name: vhost, VirtualHosts: []string{vhost}, HTTP: &config.HTTPSource{
				RabbitMQ: &config.RabbitMQService{
					UserURL: service.URL + "/user?source=" + password, VirtualHostURL: service.URL, ResourceURL: service.URL, TopicURL: service.URL,
				},
			}})
		}
	})
	b.put(object.KindVirtualHost, "", "own", object.VirtualHostSpec{})
	b.put(object.KindVirtualHost, "", victim, object.VirtualHostSpec{})
	must(b.dialAMQPIn(victim, "sam").Channel())
	equal(t, "the user's name", must(b.root.ListConnections(t.Context(), client.Query{})).Items[0].User, "sam")
	for password, want := range map[string]int{"pw": 1, "other": 0} {
		sam := must(client.New(client.Options{URL: "http://" + b.address("http"), User: "sam", Password: password}))
		t.Cleanup(sam.Close)
		equal(t, "connections", must(sam.ListConnections(t.Context(), client.Query{})).Total, want)
		equal(t, "channels", must(sam.ListChannels(t.Context(), client.Query{})).Total, want)
	}
}

func TestPolicymakerLeavesTheLinksOfAdministratorsAlone(t *testing.T) {
	b := startManaged(t)
	specs := map[object.Kind]func(user string) any{
		object.KindLink: func(user string) any {
			return object.LinkSpec{User: user, Paused: true, Source: object.LinkEnd{Queue: "a"}, Target: object.LinkEnd{Queue: "b"}}
		},
		object.KindRule: func(user string) any { return object.RuleSpec{User: user, Disabled: true, SQL: `SELECT * FROM "t"`} },
	}
	for kind, specOf := range specs {
		for user, want := range map[string]int{"root": http.StatusForbidden, "app": http.StatusOK, "maker": http.StatusOK} {
			for _, deletion := range []object.Deletion{"", object.DeleteAlways} {
				b.put(kind, "/", "l", specOf(user))
				change := object.Change{Object: must(object.New(kind, "/", "l", specOf("maker"))), Delete: deletion}
				got := statusOf(b.as("maker").Apply(t.Context(), client.ApplyRequest{Changes: []object.Change{change}}))
				equal(t, fmt.Sprintf("%s of %s, deletion %q", kind, user, deletion), got, want)
			}
		}
	}
}
