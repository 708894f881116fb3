package emqx_test

import (
	"archive/zip"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/eclipse/paho.golang/paho"

	"github.com/turnstone-mq/turnstone/test/kit/process"
)

const users = "/authentication/password_based%3Abuilt_in_database/users"

func (b broker) runScenarios() {
	for name, scenario := range map[string]func(broker){
		"health": health, "publishing": publishing, "retained": retained, "clients": clients, "shared": shared, "bans": bans, "users": accounts,
		"keys": keys, "rules": rules, "webhooks": webhooks, "traces": traces, "refusals": refusals, "access": accessRules,
	} {
		b.Run(name, func(t *testing.T) {
			own := b
			own.T = t
			scenario(own)
		})
	}
}

func health(b broker) {
	b.await("GET /nodes", "["+strings.Repeat(`{"node_status": "running"},`, len(b.apis)-1)+`{"role": "core"}]`)
	name := decode[[]struct{ Node string }](b, b.call("GET /nodes", "", 200, ""))[0].Node
	b.await("GET /nodes/"+name, `{"node": "`+name+`"}`)
	b.key = ""
	b.call("GET /status", "", 200, "emqx is running")
	b.call("GET /status?format=json", "", 200, `{"app_status": "running"}`)
	b.call("GET /nodes", "", 401, `{"code": "BAD_API_KEY_OR_SECRET"}`)
}

func publishing(b broker) {
	b.call("POST /publish", `{"topic": "lamp/1", "payload": "on"}`, 202, `{"reason_code": 16, "message": "no_matching_subscribers"}`)
	c := b.connect("lamp", "lamp/+")
	b.call("POST /publish", `{"topic": "lamp/1", "qos": 2, "payload": "b2Zm", "payload_encoding": "base64", "properties": {
		"content_type": "text/plain", "response_topic": "done", "correlation_data": "7", "user_properties": {"by": "timer"}}}`, 200, `"id":`)
	m := c.expect("lamp/1", "off")
	if p := m.Properties; m.QoS != 2 || p.ContentType != "text/plain" || p.ResponseTopic != "done" || string(p.CorrelationData) != "7" || p.User.Get("by") != "timer" {
		b.Errorf("got %v", m)
	}
	b.call("POST /publish/bulk", `[{"topic": "lamp/2", "payload": "never"}, {"topic": "lamp/#", "payload": ""}]`, 400, "message 1")
	b.call("POST /publish/bulk", `[{"topic": "lamp/3", "payload": "dim", "qos": 1}, {"topic": "nobody", "payload": ""}]`, 202, `[{"reason_code": null}, {"reason_code": 16}]`)
	c.expect("lamp/3", "dim")
}

func retained(b broker) {
	b.call("POST /publish/bulk", `[{"topic": "door/a", "payload": "open", "qos": 1, "retain": true}, {"topic": "door//b", "payload": "shut", "qos": 1, "retain": true}]`, 202, "")
	b.call("GET /mqtt/retainer/messages?topic=door/%23&limit=1", "", 200, `{"data": [{"qos": 1}], "meta": {"page": 1, "limit": 1, "count": 2, "hasnext": true}}`)
	b.call("GET /mqtt/retainer/message/door%2F%2Fb", "", 200, `{"topic": "door//b", "payload": "c2h1dA=="}`)
	b.call("DELETE /mqtt/retainer/message/door%2F%2Fb", "", 204, "")
	b.await("GET /mqtt/retainer/message/door%2F%2Fb", `{"code": "NOT_FOUND"}`)
	b.call("DELETE /mqtt/retainer/messages", "", 204, "")
	b.await("GET /mqtt/retainer/messages", `{"data": []}`)
}

func clients(b broker) {
	watcher := b.connect("watcher", "$SYS/brokers/+/clients/pump-1/+")
	b.connect("pump-1", "pump/+/speed")
	watcher.expect("/clients/pump-1/connected", `{"clientid": "pump-1", "ipaddress": "127.0.0.1", "proto_ver": 5, "keepalive": 45, "clean_start": true}`)
	process.Check(b, b.connect("pump-lasting").Disconnect(&paho.Disconnect{}))
	for range b.apis {
		b.call("GET /clients/pump-1", "", 200, `{"username": "`+b.user+`", "connected": true, "ip_address": "127.0.0.1", "keepalive": 45, "subscriptions_cnt": 1}`)
	}
	b.await("GET /clients?like_clientid=pump&conn_state=disconnected", `{"data": [{"clientid": "pump-lasting", "expiry_interval": 600}]}`)
	b.call("GET /clients?like_clientid=pump&limit=1&page=2", "", 200, `{"data": [{"clientid": "pump-lasting"}], "meta": {"count": 2, "hasnext": false}}`)
	b.call("GET /clients?clientid=pump-1&clientid=pump-lasting&ip_address=127.0.0.1&proto_ver=5", "", 200, `{"data": [{"clientid": "pump-1"}]}`)
	b.call("GET /clients/pump-1/subscriptions", "", 200, `[{"topic": "pump/+/speed", "qos": 2, "nl": 0, "rap": 1}]`)
	b.call("GET /subscriptions?match_topic=pump/7/speed", "", 200, `{"data": [{"clientid": "pump-1"}]}`)

	b.call("DELETE /clients/pump-1", "", 204, "")
	watcher.expect("/clients/pump-1/disconnected", `{"clientid": "pump-1", "reason": "kicked"}`)
	b.call("POST /clients/kickout/bulk", `["pump-lasting", "nobody"]`, 204, "")
	b.await("GET /clients/pump-lasting", `{"code": "CLIENTID_NOT_FOUND"}`)
}

func shared(b broker) {
	workers := []client{b.connect("worker-1", "$queue/jobs/#"), b.connect("worker-2", "$queue/jobs/#")}
	b.call("GET /subscriptions?share_group=$queue&match_topic=jobs/1", "", 200, `{"data": [{"topic": "$queue/jobs/#"}, {"topic": "$queue/jobs/#"}]}`)
	for _, job := range []string{"first", "second", "third"} {
		b.call("POST /publish", `{"topic": "jobs/new", "qos": 1, "payload": "`+job+`"}`, 200, "")
		var m *paho.Publish
		select {
		case m = <-workers[0].messages:
		case m = <-workers[1].messages:
		case <-time.After(process.WaitTimeout):
			b.Fatalf("no worker has got the job %s", job)
		}
		if string(m.Payload) != job {
			b.Fatalf("got %s, want each job once", m.Payload)
		}
	}
	process.Must(workers[0].Unsubscribe(b.Context(), &paho.Unsubscribe{Topics: []string{"$queue/jobs/#"}}))
	b.call("GET /subscriptions?topic=jobs/%23", "", 200, `{"data": [{"clientid": "worker-2"}]}`)
}

func bans(b broker) {
	const banned, ban = 0x8a, `{"as": "clientid", "who": "rogue/1", "reason": "floods", "by": "ops", "until": "2100-01-01T01:00:00+01:00"}`
	b.call("POST /banned", ban, 200, `{"until": "2100-01-01T00:00:00.000+00:00"}`)
	b.call("POST /banned", ban, 400, `{"code": "ALREADY_EXISTS"}`)
	b.call("POST /banned", `{"as": "peerhost_net", "who": "192.0.2.0/24"}`, 200, `{"until": "infinity"}`)
	b.call("GET /banned", "", 200, `{"data": [{"as": "clientid", "who": "rogue/1", "reason": "floods"}, {"as": "peerhost_net", "who": "192.0.2.0/24"}]}`)
	b.refuses("rogue/1", banned)
	b.call("DELETE /banned/clientid/rogue%2F1", "", 204, "")
	b.call("DELETE /banned/clientid/rogue%2F1", "", 404, "")
	b.connect("rogue/1")
	b.call("DELETE /banned", "", 204, "")
	b.call("GET /banned", "", 200, `{"data": []}`)
}

func accounts(b broker) {
	const wrongPassword = 0x86
	b.call("POST "+users, `{"user_id": "meter", "password": "one"}`, 201, `{"user_id": "meter", "is_superuser": false}`)
	b.call("POST "+users, `{"user_id": "meter", "password": "other"}`, 409, `{"code": "ALREADY_EXISTS"}`)
	b.call("GET "+users+"?like_user_id=met", "", 200, `{"data": [{"user_id": "meter"}]}`)
	b.user, b.password = "meter", "one"
	c := b.connect("meter-lasting", "meter/#", "$queue/meters")
	c.publish("meter/1", "12 kWh")
	c.expect("meter/1", "12 kWh")
	if c.maySubscribe("$SYS/#") {
		b.Error("an ordinary user reads $SYS")
	}
	b.call("PUT "+users+"/meter", `{"password": "two", "is_superuser": true}`, 200, `{"is_superuser": true}`)
	b.refuses("meter", wrongPassword)
	b.password = "two"
	b.connect("meter", "$SYS/brokers/#")
	b.call("DELETE "+users+"/meter", "", 204, "")
	b.call("GET "+users+"/meter", "", 404, "")
	b.call("PUT "+users+"/"+b.key, `{"password": "taken"}`, 404, "")
}

func accessRules(b broker) {
	const sources, database = "/authorization/sources", "/authorization/sources/built_in_database/rules"
	b.call("POST "+users, `{"user_id": "valve", "password": "one"}`, 201, "")
	b.call("PUT /authorization/settings", `{"no_match": "deny"}`, 200, `{"no_match": "deny"}`)
	b.call("POST "+sources, `{"type": "file", "rules": "{allow, {user, \"valve\"}, all, [\"f/1\"]}. {deny, all, all, [\"f/#\", \"v/#\"]}."}`, 204, "")
	b.call("POST "+database+"/all", `{"rules": [{"topic": "v/${username}/#", "permission": "allow", "action": "all"}]}`, 204, "")
	b.call("POST "+database+"/users", `[{"username": "valve", "rules": [{"topic": "v/valve/key", "permission": "deny", "action": "subscribe"}]}]`, 204, "")
	b.call("POST "+database+"/clients", `[]`, 400, "client id")
	b.await("GET "+database+"/all", `{"rules": [{"topic": "v/${username}/#"}]}`)
	b.await("GET "+sources+"/file", `{"enable": true}`)
	b.connect("back-end", "v/#")
	valve := b
	valve.user, valve.password = "valve", "one"
	c := valve.connect("valve", "v/valve/state", "f/1")
	for _, filter := range []string{"v/valve/key", "v/other/state", "f/2", "unmatched", "$share/g/unmatched"} {
		if c.maySubscribe(filter) {
			b.Errorf("the rules allow %s", filter)
		}
	}
	b.call("DELETE "+database, "", 204, "")
	b.call("DELETE "+sources+"/file", "", 204, "")
	b.call("PUT /authorization/settings", `{"no_match": "allow"}`, 200, `{"no_match": "allow"}`)
	valve.connect("valve", "unmatched")
	b.call("POST "+sources, `{"type": "file", "rules": "{deny, all, subscribe, [{eq, \"#\"}]}. {allow, all}."}`, 204, "")
	if c = valve.connect("valve", "+/state", "$share/g/v/#"); c.maySubscribe("#") || c.maySubscribe("$share/g/#") {
		b.Error("the ban on # is passed")
	}
	b.call("DELETE "+sources+"/file", "", 204, "")
	var many []string
	for i := range 1001 {
		many = append(many, fmt.Sprintf(`{"username": "u%d", "rules": [{"topic": "a", "permission": "deny", "action": "all"}]}`, i))
	}
	b.call("POST "+database+"/users", "["+strings.Join(many, ",")+"]", 204, "")
	b.call("DELETE "+database, "", 204, "")
	b.call("DELETE "+users+"/valve", "", 204, "")
}

func (b broker) withKey(name, role string) broker {
	key := decode[map[string]any](b, b.call("POST /api_key", `{"name": "`+name+`", "role": "`+role+`"}`, 200, `{"enable": true}`))
	b.key, b.secret = key["api_key"].(string), key["api_secret"].(string)
	return b
}

func keys(b broker) {
	const message = `{"topic": "bell", "payload": ""}`
	publisher := b.withKey("bell", "publisher")
	publisher.call("POST /publish", message, 202, "")
	publisher.call("POST /banned", `{"as": "username", "who": "x"}`, 403, `{"code": "UNAUTHORIZED_ROLE"}`)
	publisher.call("GET /rules", "", 403, "")
	publisher.call("GET /mqtt/retainer/messages", "", 403, "")
	b.call("POST /api_key", `{"name": "bell"}`, 400, `{"code": "ALREADY_EXISTS"}`)
	b.call("GET /api_key/bell", "", 200, `{"api_key": "`+publisher.key+`", "role": "publisher", "api_secret": null}`)
	b.call("DELETE /api_key/bell", "", 204, "")
	publisher.call("POST /publish", message, 401, `{"code": "BAD_API_KEY_OR_SECRET"}`)
}

func rules(b broker) {
	const sql = `"sql": "SELECT payload.c AS c, clientid, qos FROM \"oven/+\" WHERE c > 200"`
	b.call("POST /rule_test", `{`+sql+`, "context": {"event_type": "message_publish", "topic": "oven/1", "clientid": "x", "payload": "{\"c\": 250}"}}`, 200, `{"c": 250, "clientid": "x"}`)
	b.call("POST /rule_test", `{`+sql+`, "context": {"topic": "oven/1", "payload": "{\"c\": 20}"}}`, 412, `{"code": "NOT_MATCH"}`)
	b.call("POST /rules", `{"id": "hot", "name": "Too hot", `+sql+`, "actions": [{"function": "republish", "args": {
		"topic": "alarm/${clientid}", "payload": "${c} degrees", "qos": "${qos}", "retain": "${flags.retain}",
		"user_properties": "${pub_props.'User-Property'}", "mqtt_properties": {"Content-Type": "text/plain"}}}]}`, 201, `{"from": ["oven/+"], "enable": true}`)
	b.call("POST /rules", `{"id": "hot", `+sql+`}`, 400, `{"code": "ALREADY_EXISTS"}`)
	c := b.connect("oven", "alarm/#")
	c.publish("oven/1", `{"c": 180}`)
	process.Must(c.Publish(b.Context(), &paho.Publish{Topic: "oven/1", QoS: 1, Payload: []byte(`{"c": 250}`), Properties: &paho.PublishProperties{User: paho.UserProperties{{Key: "hall", Value: "2"}}}}))
	if m := c.expect("alarm/oven", "250 degrees"); m.QoS != 1 || m.Retain || m.Properties.ContentType != "text/plain" || m.Properties.User.Get("hall") != "2" {
		b.Errorf("got %v", m)
	}
	b.await("GET /rules/hot/metrics", `{"metrics": {"matched": 2, "passed": 1, "failed": 1, "actions.success": 1}}`)
	b.call("PUT /rules/hot", `{"enable": false}`, 200, `{"enable": false, "name": "Too hot", "actions": [{"args": {"qos": "${qos}", "retain": "${flags.retain}"}}]}`)
	b.call("GET /rules?enable=false", "", 200, `{"data": [{"id": "hot"}]}`)

	b.call("PUT /rules/hot", `{"enable": true, "sql": "SELECT clientid FROM \"$events/client_connected\" WHERE clientid = 'cook'",
		"actions": [{"function": "republish", "args": {"topic": "alarm/visit", "payload": "", "qos": 1}}]}`, 200, `{"from": ["$events/client_connected"]}`)
	b.connect("cook")
	c.expect("alarm/visit", `{"clientid": "cook"}`)
	b.call("DELETE /rules/hot", "", 204, "")
	b.call("GET /rules/hot", "", 404, `{"code": "NOT_FOUND"}`)

	b.call("POST /rules", `{"id": "broken", "sql": "SELECT payload.c + 1 AS c FROM \"broken\""}`, 201, "")
	c.publish("broken", "no JSON")
	b.call("DELETE /rules/broken", "", 400, "")
	b.call("DELETE /rules/broken?discard=true", "", 204, "")
}

func webhooks(b broker) {
	requests := make(chan string, 100)
	site := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		requests <- fmt.Sprintf("%s %s %s %s %s", r.Method, r.URL.Path, r.Header.Get("Authorization"), r.Header.Get("X-Tank"), process.Must(io.ReadAll(r.Body)))
	}))
	defer site.Close()
	c := b.connect("tank")
	expect := func(level, want string) {
		b.Helper()
		c.publish("tank/1", level)
		got := process.Receive(b, "a request", requests)
		for !strings.Contains(got, level) { // a rule that was changed may repeat a message
			got = process.Receive(b, "a request", requests)
		}
		if got != want {
			b.Fatalf("got %s, want %s", got, want)
		}
	}
	const action = `"connector": "site", "parameters": {"method": "put", "path": "/tanks/${clientid}", "headers": {"X-Tank": "${clientid}"}`
	b.call("POST /actions", `{"type": "http", "name": "store", `+action+`}}`, 400, "there is no connector")
	b.call("POST /connectors", `{"type": "http", "name": "site", "url": "`+site.URL+`/v1", "headers": {"Authorization": "Bearer t0ken"}}`, 201, `{"name": "site"}`)
	b.call("POST /actions", `{"type": "http", "name": "store", `+action+`}}`, 201, `{"parameters": {"path": "/********"}}`)
	b.call("POST /rules", `{"id": "forward", "sql": "SELECT payload, clientid FROM \"tank/+\"", "actions": ["http:store"]}`, 201, "")
	expect("low", `PUT /v1/tanks/tank Bearer t0ken tank {"payload":"low","clientid":"tank"}`)

	b.call("PUT /actions/http:store", `{`+action+`, "body": "{\"level\": \"${payload}\"}"}}`, 200, "")
	b.call("PUT /connectors/http:site", `{"url": "`+site.URL+`/v2", "headers": {"Authorization": "******"}}`, 200, "")
	b.await("GET /rules/forward/metrics", `{"metrics": {"matched": 0}}`)
	expect("high", `PUT /v2/tanks/tank Bearer t0ken tank {"level": "high"}`)

	viewer := b.withKey("auditor", "viewer")
	viewer.call("GET /connectors", "", 200, `[{"headers": {"authorization": "********"}}]`)
	viewer.call("GET /rules?like_id=o", "", 200, `{"data": [{"id": "forward"}]}`)
	viewer.call("POST /publish", `{"topic": "tank/1", "payload": ""}`, 403, "")
	b.call("DELETE /connectors/http:site", "", 400, "uses it")
	b.call("DELETE /actions/http:store", "", 400, "uses it")
	b.call("POST /connectors", `{"type": "http", "name": "spare", "url": "`+site.URL+`"}`, 201, "")
	b.call("DELETE /connectors/http:spare", "", 204, "")
	b.call("GET /connectors/http:spare", "", 404, "")
}

func traces(b broker) {
	b.call("POST /trace", `{"name": "valve", "type": "topic", "topic": "valve/#"}`, 200, `{"status": "running"}`)
	c := b.connect("valve")
	c.publish("valve/1", "first")
	c.publish("valve/2", "second")
	type log struct {
		Items string
		Meta  struct{ Position int64 }
	}
	var position int64
	for _, want := range []string{`payload: "first"`, `payload: "second"`, ""} {
		l := decode[log](b, b.call(fmt.Sprint("GET /trace/valve/log?bytes=1&position=", position), "", 200, ""))
		if position = l.Meta.Position; !strings.Contains(l.Items, want) || strings.Count(l.Items, "\n") != min(len(want), 1) {
			b.Fatalf("got %q, want %s", l.Items, want)
		}
	}
	b.call("PUT /trace/valve/stop", "", 200, `{"enable": false}`)
	b.call("GET /trace", "", 200, `[{"name": "valve", "type": "topic", "topic": "valve/#", "status": "stopped"}]`)
	archive := b.call("GET /trace/valve/download", "", 200, "")
	file := process.Must(process.Must(zip.NewReader(strings.NewReader(archive), int64(len(archive)))).File[0].Open())
	if text := string(process.Must(io.ReadAll(file))); strings.Count(text, "[PUBLISHED]") != 2 {
		b.Errorf("the download has %s", text)
	}
	b.call("DELETE /trace/valve", "", 204, "")
	b.call("GET /trace/valve/log", "", 404, "")
}

// Each refusal names what is wrong.
func refusals(b broker) {
	const rule = `{"sql": "SELECT * FROM \"a\"", "actions": [%s]}`
	for _, r := range [][3]string{
		{"POST /publish", `{"topic": "a"}`, "payload is required"},
		{"POST /publish", `{"topic": "a", "payload": "", "delay": 1}`, "delay"},
		{"POST /publish", `{"topic": "a", "payload": "?", "payload_encoding": "base64"}`, "payload"},
		{"POST /publish", `{"topic": `, "body"},
		{"GET /clients?gte_created_at=1", "", "gte_created_at"},
		{"GET /clients?limit=0", "", "INVALID_PARAMETER"},
		{"POST /banned", `{"as": "clientid_re", "who": "^a"}`, "clientid_re"},
		{"POST /banned", `{"as": "peerhost", "who": "nowhere"}`, "nowhere"},
		{"POST /api_key", `{"name": "short", "expired_at": 4102444800}`, "expired_at"},
		{"POST /rules", `{"sql": "SELECT jq('.', payload) FROM \"a\""}`, "jq"},
		{"POST /rules", fmt.Sprintf(rule, `{"function": "console"}`), "console"},
		{"POST /rules", fmt.Sprintf(rule, `"kafka_producer:a"`), "kafka_producer"},
		{"POST /rules", fmt.Sprintf(rule, `"http:absent"`), "http:absent"},
		{"POST /rules", fmt.Sprintf(rule, `{"function": "republish", "args": {"topic": "b", "qos": "${level}"}}`), "${level}"},
		{"POST /rules", `{"sql": "SELECT payload AS user_properties FROM \"a\"", "actions": [{"function": "republish", "args": {"topic": "b"}}]}`, "user_properties"},
		{"POST /connectors", `{"type": "mqtt", "name": "a"}`, "mqtt"},
		{"POST /connectors", `{"type": "http", "name": "a", "url": "http://127.0.0.1", "pool_size": 8}`, "pool_size"},
		{"POST /trace", `{"name": "a", "type": "ruleid"}`, "ruleid"},
	} {
		b.call(r[0], r[1], 400, r[2])
	}
	b.call("POST /clients/a/subscribe", `{"topic": "a"}`, 404, "does not support POST /api/v5/clients/a/subscribe")
}

// A policymaker can give its rules any names. They must not draw the secrets of connectors and actions.
func TestPolicymakersGetNoSecrets(t *testing.T) {
	t.Parallel()
	p := process.StartAlone(t, []string{"http"}, "--dialect", "emqx", "--user", "admin:secret")
	b := broker{T: t, apis: []string{"http://" + p.Address("http")}, key: "admin", secret: "secret", turn: new(atomic.Uint32)}
	b.call("PUT /api/users/maker", `{"password": "secret", "tags": "policymaker"}`, 201, "")
	b.call("PUT /api/permissions/%2F/maker", `{"configure": ".*", "write": ".*", "read": ".*"}`, 201, "")
	maker := b
	maker.key = "maker"
	plant := func(name string) {
		maker.call("POST /v1/apply", `{"changes": [{"kind": "Rule", "vhost": "/", "name": "`+name+`", "spec": {"user": "maker", "disabled": true,
			"sql": "SELECT * FROM \"a\"", "actions": [{"name": "http:store", "webhook": {"url": "http://127.0.0.1:1"}}]}}]}`, 200, "created")
	}
	const action = `{"type": "http", "name": "store", "connector": "%s", "parameters": {"headers": {"Authorization": "t0ken"}}}`
	plant("connector:http:planted")
	b.call("POST /api/v5/actions", fmt.Sprintf(action, "planted"), 400, "no administrator")

	plant("lookalike")
	b.call("POST /api/v5/connectors", `{"type": "http", "name": "site", "url": "http://127.0.0.1:2"}`, 201, "")
	b.call("POST /api/v5/actions", fmt.Sprintf(action, "site"), 201, "")
	b.call("GET /v1/list/rules?name=lookalike", "", 200, `{"items": [{"spec": {"actions": [{"webhook": {"url": "http://127.0.0.1:1", "secrets": null}}]}}]}`)
	maker.call("POST /api/v5/rules", `{"sql": "SELECT * FROM \"a\"", "actions": ["http:store"]}`, 403, "")

	b.call("DELETE /api/users/maker", "", 204, "")
	b.call("PUT /api/v5/actions/http:store", `{"connector": "planted"}`, 400, "no administrator")
}
