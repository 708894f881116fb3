package login_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/Azure/go-amqp"
	"github.com/eclipse/paho.golang/paho"
	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/test/kit/process"
)

func TestAuditLog(t *testing.T) {
	p, dir := startProvider(t), t.TempDir()
	b := start(t, p.source("idp")+fmt.Sprintf("\naudit: {directory: %q}", dir))
	token := p.token("ann", time.Hour, "read:*/jobs", "tag:management")
	const password, hash = "Swordfish-7", "kI3GCqW5JLMJa4iX1lo7X4D6XbYqlLgxIs30+P6tENUV2POR"

	for _, login := range [][2]string{{token, ""}, {password, "root"}, {"root", password}} {
		b.expectLogin(login[0], login[1], badPassword)
		b.request(http.MethodGet, "/api/whoami", basic(login[0], login[1]), "")
		_, err091 := b.dial091(login[0], login[1])
		if _, err := b.dialPlain10(login[0], login[1]); err == nil || err091 == nil {
			t.Fatal("AMQP admits a wrong login")
		}
	}

	device, _ := b.connect(&paho.Connect{CleanStart: true, ClientID: "pump\"7", Username: token, Password: []byte(token)})
	_, published := device.Publish(b.Soon(), &paho.Publish{Topic: "t", QoS: 1})
	conn := process.Must(b.dial091("", token))
	channel := process.Must(conn.Channel())
	check(t, channel.Publish("amq.direct", "", false, false, amqp091.Publishing{}))
	session := process.Must(process.Must(b.dialPlain10("", token)).NewSession(b.Soon(), nil))
	_, attached := session.NewReceiver(b.Soon(), "/queues/wages", nil)
	sent := process.Must(session.NewSender(b.Soon(), "", nil)).Send(b.Soon(), &amqp.Message{Value: 1, Properties: &amqp.MessageProperties{To: new("/exchanges/amq.fanout")}}, nil)
	if errs := []error{published, b.subscribe(device, "t"), declare(conn, "wages"), attached, sent}; slices.Contains(errs, nil) {
		t.Fatalf("not all operations are refused: %v", errs)
	}
	b.request(http.MethodPut, "/api/queues/%2F/wages", bearer(token), "{}")
	b.request(http.MethodGet, "/v1/definitions", bearer(token), "")

	for _, r := range [][3]string{
		{"PUT", "/api/users/bob", `{"password": "` + password + `", "tags": "monitoring"}`},
		{"POST", "/api/definitions", `{"users": [{"name": "eve", "password_hash": "` + hash + `", "hashing_algorithm": "rabbit_password_hashing_sha256", "tags": ""}]}`},
		{"PUT", "/api/global-parameters/vault", `{"value": "` + password + `"}`},
		{"POST", "/v1/apply?dryRun=true", `{"changes": [{"kind": "VirtualHost", "name": "only-planned", "spec": {}}]}`},
		{"PUT", "/v1/queue?name=jobs", `{"durable": true}`},
		{"DELETE", "/api/queues/%2F/jobs/contents"},
		{"DELETE", "/v1/connections?user=ann&reason=maintenance"},
		{"DELETE", "/api/users/bob"},
		{"POST", "/v1/apply", `{"changes": [{"kind": "Ban", "spec": {"user": "eve", "reason": "left"}}]}`},
	} {
		if status, body := b.request(r[0], r[1], asRoot, r[2]); status >= http.StatusMultipleChoices {
			t.Fatalf("%v: %d %s", r, status, body)
		}
	}
	b.expectLogin("eve", password, banned)
	if b.total("turnstone_audit_records_total") == 0 || b.total("turnstone_audit_lost_total") != 0 {
		t.Error("the metrics count no records, or losses")
	}
	b.Stop()

	var log string
	for _, category := range []string{"logins", "refusals", "changes"} {
		log += string(process.Must(os.ReadFile(filepath.Join(dir, category+".jsonl"))))
	}
	for _, absent := range append(strings.Split(token, "."), password, hash, "secret", "argon2", "only-planned") {
		if strings.Contains(log, absent) {
			t.Errorf("the log has %q", absent)
		}
	}
	for _, via := range []string{"mqtt", "amqp091", "amqp10", "http"} {
		expectRecord(t, log, "category=logins,event=login,user=ann,source=idp,address=127.,listener=://127.,via="+via)
		expectRecord(t, log, "event=login refused,user=root,rule=password is wrong,via="+via)
		expectRecord(t, log, "event=login refused,user=[hidden],via="+via)
	}
	for _, want := range []string{
		"event=login refused,user=eve,rule=left",
		`event=operation refused,user=ann,via=mqtt,client=pump"7,action=write,rule=no permission`,
		"event=operation refused,via=mqtt,action=read",
		"event=operation refused,via=amqp091,action=write,name=amq.direct",
		"event=operation refused,via=amqp091,action=configure,name=wages",
		"event=operation refused,via=amqp10,action=read,name=wages",
		"event=operation refused,via=amqp10,action=write,name=amq.fanout",
		"event=operation refused,via=http,action=configure,name=wages,vhost=/",
		"event=operation refused,request=GET /v1/definitions,rule=administrator",
		"event=object created,via=configuration,kind=User,name=root",
		"event=object created,user=root,source=internal,name=bob,password=set,spec=monitoring",
		"event=object created,user=root,kind=User,name=eve",
		"event=object created,user=root,kind=Ban,name=user=eve",
		"event=object deleted,user=root,name=bob",
		"event=definitions imported,user=root,created=1",
		"event=queue created,user=root,queue=jobs",
		"event=queue purged,user=root,queue=jobs",
		"event=connections closed,user=root,selector=ann,reason=maintenance",
		"event=log closed,category=changes",
	} {
		expectRecord(t, log, want)
	}
	if b.Nodes() > 1 {
		expectRecord(t, log, "event=log opened,node=turnstone@b")
	}
	t.Log(log)
}

func TestAuditLogHasTheTopologyOfAMQPClients(t *testing.T) {
	dir := t.TempDir()
	b := start(t, startProvider(t).source("idp")+fmt.Sprintf("\naudit: {directory: %q}", dir))
	channel := process.Must(process.Must(b.dial091("root", "secret")).Channel())
	for _, name := range []string{"kept", "transient", "exclusive"} {
		durable, exclusive := name != "transient", name == "exclusive"
		for range 2 { // a repetition changes nothing
			process.Must(channel.QueueDeclare(name, durable, false, exclusive, false, nil))
			check(t, channel.ExchangeDeclare("x-"+name, "direct", durable && !exclusive, false, false, false, nil))
			check(t, channel.QueueBind(name, "k", "amq.direct", false, nil))
			check(t, channel.ExchangeBind("x-"+name, "k", "amq.direct", false, nil))
		}
		process.Must(channel.QueuePurge(name, false))
		for range 2 {
			check(t, channel.QueueUnbind(name, "k", "amq.direct", nil))
		}
		for range 2 {
			process.Must(channel.QueueDelete(name, false, false, false))
			check(t, channel.ExchangeDelete("x-"+name, false, false))
		}
	}
	session := process.Must(process.Must(b.dialPlain10("root", "secret")).NewSession(b.Soon(), nil))
	durable := &amqp.ReceiverOptions{Name: "lasting", SourceDurability: amqp.DurabilityUnsettledState, SourceExpiryPolicy: amqp.ExpiryPolicyNever}
	check(t, process.Must(session.NewReceiver(b.Soon(), "/exchanges/amq.topic/t", durable)).Close(b.Soon()))
	b.request(http.MethodPut, "/v1/queue?name=by-http", asRoot, `{"durable": true}`)
	b.Stop()

	log := string(process.Must(os.ReadFile(filepath.Join(dir, "topology.jsonl"))))
	const client = "category=topology,user=root,source=internal,address=127.,vhost=/,"
	records := []string{
		"via=amqp091,event=queue created,queue=kept,spec=durable:true",
		"via=amqp091,event=exchange created,exchange=x-kept,spec=direct",
		"via=amqp091,event=binding created,spec=destination:kept",
		"via=amqp091,event=binding created,spec=destination:x-kept",
		"via=amqp091,event=queue purged,queue=kept,messages=0",
		"via=amqp091,event=binding deleted,spec=destination:kept",
		"via=amqp091,event=queue deleted,queue=kept,messages=0",
		"via=amqp091,event=exchange deleted,exchange=x-kept",
		"via=amqp10,event=queue created,queue=lasting",
		"via=amqp10,event=binding created,spec=amq.topic",
		"via=amqp10,event=queue deleted,queue=lasting",
	}
	for _, want := range records {
		expectRecord(t, log, client+want)
	}
	if strings.Count(log, `"via":`) != len(records) {
		t.Errorf("want %d records of clients in\n%s", len(records), log)
	}
}

func TestAuditLogKeepsOrdinaryUsersOutOfTheChanges(t *testing.T) {
	p, dir := startProvider(t), t.TempDir()
	b := start(t, p.source("idp")+fmt.Sprintf("\naudit: {directory: %q}", dir))
	ann := bearer(p.token("ann", time.Hour, "configure:*/jobs", "read:*/jobs", "tag:management"))
	b.request(http.MethodPut, "/v1/queue?name=jobs", ann, `{"durable": true}`)
	b.request(http.MethodDelete, "/v1/queue/messages?name=jobs", ann, "")
	b.Stop()

	if log := string(process.Must(os.ReadFile(filepath.Join(dir, "changes.jsonl")))); strings.Contains(log, `"ann"`) {
		t.Errorf("the changes are\n%s", log)
	}
	log := string(process.Must(os.ReadFile(filepath.Join(dir, "topology.jsonl"))))
	expectRecord(t, log, "event=queue created,user=ann,via=http")
	expectRecord(t, log, "event=queue purged,user=ann,via=http")
}

func TestAuditLogHasCheckedCredentials(t *testing.T) {
	p, dir := startProvider(t), t.TempDir()
	b := start(t, p.source("idp")+fmt.Sprintf("\naudit: {directory: %q}", dir))
	for user, password := range map[string]string{"": p.token("ann", time.Hour, "read:*/*"), "root": "Swordfish-7", "Swordfish-8": "root"} {
		b.request(http.MethodPost, "/v1/authorize", asRoot, fmt.Sprintf(`{"user": %q, "password": %q, "action": "read", "target": "jobs"}`, user, password))
	}
	b.Stop()

	log := string(process.Must(os.ReadFile(filepath.Join(dir, "logins.jsonl")))) + string(process.Must(os.ReadFile(filepath.Join(dir, "refusals.jsonl"))))
	expectRecord(t, log, "category=logins,event=credential accepted,user=root,name=ann,nameSource=idp")
	expectRecord(t, log, "category=refusals,event=credential refused,user=root,name=root,rule=password is wrong")
	expectRecord(t, log, "event=credential refused,user=root,name=[hidden]")
	if strings.Contains(log, "Swordfish") {
		t.Errorf("a password is in\n%s", log)
	}
}

// expectRecord looks for a record whose fields contain some texts, given as FIELD=TEXT with commas between.
func expectRecord(t *testing.T, log, want string) {
	t.Helper()
	for line := range strings.Lines(log) {
		var record map[string]any
		check(t, json.Unmarshal([]byte(line), &record))
		if !slices.ContainsFunc(strings.Split(want, ","), func(pair string) bool {
			field, text, _ := strings.Cut(pair, "=")
			return !strings.Contains(fmt.Sprint(record[field]), text)
		}) {
			return
		}
	}
	t.Errorf("no record has %s", want)
}
