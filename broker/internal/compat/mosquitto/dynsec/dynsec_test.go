package dynsec

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/audit"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/must"
	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
)

// test/conformance/mqtt compares the commands and the rights with Mosquitto. These tests are about what Mosquitto does not have.

// A broker is a Service under test. Its user "manager" may send commands and has no tag.
type broker struct {
	*Service
	t       testing.TB
	manager *auth.Access
	actor   audit.Actor
}

func start(t testing.TB) *broker {
	panics.Watch(t)
	c := config.Default()
	c.MQTT.DynamicSecurity, c.Auth.Anonymous = true, "always"
	h := must.Get(hub.Open(hub.Options{Config: c, FS: vfs.NewMemory(), Dir: "journal", Logger: slog.New(slog.DiscardHandler)}))
	t.Cleanup(func() { must.Get(0, h.Close(context.Background())) })
	b := &broker{Service: New(h, func(context.Context, audit.Actor, string, string) error { return nil }), t: t}
	b.put("test", userKey("manager"), `{"password": "pw"}`)
	b.put("test", roleKey("managers"), `{"users": ["manager"], "priority": 1, "topics": [{"filter": "$CONTROL/#", "publish": true}]}`)
	b.manager = must.Get(h.Authority().Authenticate(t.Context(), auth.Credentials{User: "manager", Password: "pw", VirtualHost: "/"}))
	return b
}

func (b *broker) put(owner string, k object.Key, spec string) {
	b.t.Helper()
	change := object.Change{Object: object.Object{Key: k, Spec: []byte(spec)}}
	if r := must.Get(b.hub.Apply(b.t.Context(), owner, []object.Change{change}, hub.ApplyOptions{}))[0]; r.Reason != "" {
		b.t.Fatal(r.Message)
	}
}

// ask returns the response to some commands, and the memory that stays counted.
func (b *broker) ask(commands string) (response string, leaked int64) {
	account := b.hub.Budget().Open(budget.Objects, "test")
	defer account.Close()
	b.Serve(endpoint.Request{Access: b.manager, Actor: b.actor, Account: account, Payload: []byte(`{"commands": [` + commands + `]}`), Respond: func(p []byte) { response = string(p) }})
	return response, account.Used()
}

func (b *broker) expect(command, fields, want string) {
	b.t.Helper()
	got, leaked := b.ask(fmt.Sprintf(`{"command": %q, %s}`, command, fields))
	if !strings.Contains(got, want) || want == "" && strings.Contains(got, "error") || leaked != 0 {
		b.t.Errorf("%s %.200s: %.300s, want %q; %d bytes stay counted", command, fields, got, want, leaked)
	}
}

func TestManagerStaysInItsVirtualHost(t *testing.T) {
	b := start(t)
	b.put("", userKey("root"), `{"tags": ["administrator"]}`)
	b.put("", object.Key{Kind: object.KindVirtualHost, Name: "shop"}, `{}`)
	b.put("", object.Key{Kind: object.KindRole, VirtualHost: "shop", Name: "tills"}, `{"users": ["till-*"], "read": ".*"}`)
	b.expect("setClientPassword", `"username": "root", "password": "x"`, "needs the tag")
	b.expect("addClientRole", `"username": "root", "rolename": "managers"`, "needs the tag")
	b.expect("createClient", `"username": "till-1"`, "needs the tag")
	b.expect("getRole", `"rolename": "tills"`, "Role not found")
	for i := range 3 { // until the other virtual host has more roles than the default one has objects
		b.put("", object.Key{Kind: object.KindRole, VirtualHost: "shop", Name: fmt.Sprint(i)}, `{"read": ".*"}`)
		b.expect("listRoles", `"offset": 0`, `"roles":["managers"]`)
	}
	b.expect("deleteRole", `"rolename": "managers"`, "belongs to")
	b.expect("createClient", `"username": "anonymous"`, "reserved")
	b.expect("createRole", `"rolename": "group:g"`, "reserved")
}

func TestSlowCommandsOfOneUserDelayNoOtherUser(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, release := start(t), make(chan struct{})
		b.disconnect = func(context.Context, audit.Actor, string, string) error {
			<-release
			return nil
		}
		b.put("", userKey("root"), `{"password": "pw", "tags": ["administrator"]}`)
		b.put("", permissionKey("root"), `{"configure": ".*", "write": ".*", "read": ".*"}`)
		other := *b
		other.manager = must.Get(b.hub.Authority().Authenticate(t.Context(), auth.Credentials{User: "root", Password: "pw", VirtualHost: "/"}))
		const connections = 8
		for i := range connections {
			b.expect("createClient", fmt.Sprintf(`"username": "c%d"`, i), "")
		}
		var slow sync.WaitGroup
		for i := range connections {
			slow.Go(func() { b.expect("disableClient", fmt.Sprintf(`"username": "c%d"`, i), "") })
		}
		synctest.Wait()
		began := time.Now()
		time.AfterFunc(time.Minute, func() { close(release) })
		other.expect("listRoles", `"offset": 0`, "managers")
		if waited := time.Since(began); waited > 0 {
			t.Errorf("the other user has waited for %v", waited)
		}
		slow.Wait()
	})
}

func TestLackOfTheTagIsRecorded(t *testing.T) {
	b, out := start(t), new(strings.Builder)
	c := config.Audit{Stdout: true, Categories: []string{config.AuditRefusals}}
	b.actor.Log = must.Get(audit.Open(audit.Options{Config: c, Stdout: out, Logger: slog.New(slog.DiscardHandler)}))
	b.put("", userKey("root"), `{"tags": ["administrator"]}`)
	b.expect("setClientPassword", `"username": "root", "password": "x"`, "needs the tag")
	b.expect("getRole", `"rolename": "tills"`, "Role not found")
	b.actor.Log.Close()
	if log := out.String(); strings.Count(log, "operation refused") != 1 || !strings.Contains(log, `"request":"setClientPassword"`) {
		t.Error(log)
	}
}

func TestAnonymousClientsBeginWithoutRights(t *testing.T) {
	if _, err := start(t).hub.Authority().Authenticate(t.Context(), auth.Credentials{Anonymous: true, VirtualHost: "/"}); err == nil {
		t.Error("an anonymous client is admitted before it has a group")
	}
}

func TestRulesOfTheAdminAPIAreNotWeakened(t *testing.T) {
	b := start(t)
	b.put("", roleKey("r"), `{"read": ".*", "topics": [{"filter": "a", "publish": true, "subscribe": true, "deny": true}]}`)
	b.expect("modifyRole", `"rolename": "r", "acls": [{"acltype": "subscribePattern", "topic": "a"}]`, "")
	o, _ := b.hub.Catalog().Get(roleKey("r"))
	if got := specOf[object.RoleSpec](o).Topics; !slices.Equal(got, []object.RoleRule{{Filter: "a", Subscribe: true, Deny: true}}) {
		t.Errorf("the rules are %+v", got)
	}
	b.expect("removeRoleACL", `"rolename": "r", "acltype": "subscribePattern", "topic": "a"`, "would allow all topics")
}

// race runs a command, and calls a function between its reads and its changes, as another node could.
func (b *broker) race(first command, fields string, meanwhile func()) error {
	var a arguments
	must.Get(0, json.Unmarshal([]byte("{"+fields+"}"), &a))
	account := b.hub.Budget().Open(budget.Objects, "test")
	defer account.Close()
	meanwhile = sync.OnceFunc(meanwhile)
	c := &call{Service: b.Service, Request: endpoint.Request{Access: b.manager, Account: account}}
	_, err := c.execute(b.t.Context(), func(e *edit, a *arguments) error { defer meanwhile(); return first(e, a) }, &a)
	return err
}

func TestDeletedRoleKeepsNoHolder(t *testing.T) {
	const fields = `"username": "ann", "rolename": "r", "groupname": "g"`
	b := start(t)
	b.expect("createClient", fields, "")
	b.expect("createGroup", fields, "")
	for _, order := range [][2]string{
		{"addClientRole", "deleteRole"}, {"deleteRole", "addClientRole"}, {"addGroupRole", "deleteRole"}, {"deleteRole", "addGroupRole"},
	} {
		b.expect("createRole", fields, "")
		must.Get(0, b.race(commands[order[0]], fields, func() { b.expect(order[1], fields, "") }))
		if got, _ := b.ask(`{"command": "getClient", ` + fields + `}, {"command": "getGroup", ` + fields + `}`); strings.Contains(got, "rolename") {
			t.Fatalf("%s: %s", order, got)
		}
	}
}

func TestLastUserStays(t *testing.T) {
	b := start(t)
	b.expect("createClient", `"username": "ann"`, "")
	other := object.Change{Object: object.Object{Key: userKey("manager")}, Delete: object.DeleteAlways}
	err := b.race(deleteClient, `"username": "ann"`, func() { must.Get(b.hub.Apply(t.Context(), "test", []object.Change{other}, hub.ApplyOptions{})) })
	if users, _ := b.hub.Catalog().Users(); users != 1 || err == nil {
		t.Errorf("%d users are left: %v", users, err)
	}
}

func TestDefaultAccessEndsAtControlTopics(t *testing.T) {
	b := start(t)
	b.expect("setDefaultACLAccess", `"acls": [{"acltype": "publishClientSend", "allow": true}, {"acltype": "subscribe", "allow": true}]`, "")
	b.expect("createRole", `"rolename": "r", "acls": [{"acltype": "subscribePattern", "topic": "$CONTROL/own", "allow": true}]`, "")
	b.expect("createClient", `"username": "ann", "roles": [{"rolename": "r"}]`, "")
	ann := b.hub.Authority().Inquire("ann", "/", "c").Access
	for filter, want := range map[string]bool{
		"#": true, "$SYS/#": true, "$share/g/a": true, "$CONTROL/own": true, "$CONTROL/#": false, "$CONTROL/a/v1": false, "$share/g/$CONTROL/a": false,
	} {
		if err := ann.SubscribePartly(filter); (err == nil) != want {
			t.Errorf("subscription to %s: %v", filter, err)
		}
	}
	if other, control := ann.PublishTo("amq.topic", "$x/a"), ann.PublishTo("amq.topic", "$CONTROL/a/v1"); other != nil || control == nil {
		t.Errorf("publishing gives %v, and below $CONTROL %v", other, control)
	}
	b.expect("setDefaultACLAccess", `"acls": [{"acltype": "publishClientSend", "allow": false}, {"acltype": "subscribe", "allow": false}]`, "")
	if o, _ := b.hub.Catalog().Get(roleKey(defaultsRole)); len(specOf[object.RoleSpec](o).Topics) > 0 {
		t.Errorf("rules are left: %s", o.Spec)
	}
}

func TestLimits(t *testing.T) {
	b := start(t)
	b.expect("createRole", `"rolename": "`+strings.Repeat("r", maxRequestBytes)+`"`, "send fewer commands")
	b.expect("listRoles", strings.Repeat(`"a": 1}, {`, maxCommands), "commands, the maximum is")
}

func TestListingsAreCounted(t *testing.T) {
	const n = 3000
	b := start(t)
	b.fill(n)
	const listing = `{"command": "listClients", "count": 0}`
	if got, _ := b.ask(listing + strings.Repeat(","+listing, maxCommands-1)); !strings.Contains(got, "has not run") {
		t.Errorf("a request reads %d objects", n*maxCommands)
	}
	full := b.hub.Budget().Open(budget.Objects, "test")
	defer full.Close()
	for full.TryTake(8 << 10) {
	}
	b.expect("getClient", `"username": "c1"`, "")
	b.expect("listClients", `"count": 0`, "memory")
	b.expect("deleteRole", `"rolename": "r1"`, "memory")
	b.expect("getClient", `"username": "c1"`, `"r1"`)
}

func TestImportContinuesAndEnds(t *testing.T) {
	const n = 3 * batchSize
	text := `{"roles": [{"rolename": "r"}, {"rolename": "s"}], "clients": [{"username": "manager"}`
	for i := range n {
		text += fmt.Sprintf(`, {"username": "%d", "roles": [{"rolename": "r"}]}`, i)
	}
	b, objects := start(t), must.Get(parse([]byte(text+"]}")))
	for _, o := range objects[:4] { // an interrupted import has made them
		b.put("", o.Key, string(o.Spec))
	}
	if kept := must.Get(Import(t.Context(), b.hub, audit.Actor{}, objects)); !slices.Equal(kept, []string{"manager"}) {
		t.Errorf("the import has left out %q", kept)
	}
	b.expect("deleteRole", `"rolename": "r"`, "")
	b.expect("deleteClient", `"username": "0"`, "")
	must.Get(Import(t.Context(), b.hub, audit.Actor{}, objects))
	b.expect("listClients", `"count": 0`, fmt.Sprintf(`"totalCount":%d}`, n))
	b.expect("getClient", `"username": "99"`, `"roles":[]`)
}

const sampleSum = "c3Vtc3Vtc3Vtc3Vtc3Vtc3Vtc3Vtc3Vtc3Vtc3Vtc3Vtc3Vtc3Vtc3Vtc3Vtc3Vtc3Vtc3Vtc3Vtc3Vtc3VtIQ=="

const sampleFile = `{"clients": [{"username": "ann", "encoded_password": "$7$1000$c2FsdA==$` + sampleSum + `", "roles": [{"rolename": "r"}, {"rolename": "lost"}]}],
"roles": [{"rolename": "r", "allowwildcardsubs": false, "acls": [{"acltype": "subscribePattern", "topic": "a", "priority": 1e1}]}]}`

func TestFile(t *testing.T) {
	clean := must.Get(parse([]byte(sampleFile)))
	for _, part := range []string{`"$mosquitto$7$1000$c2FsdA==$` + sampleSum, `"priority":10}],"noWildcards":true`, `[{"name":"r","priority":-1},{"name":"defaults:"}]`} {
		if text := string(encode(clean)); !strings.Contains(text, part) {
			t.Errorf("%s lacks %s", text, part)
		}
	}
	if saved := must.Get(parse([]byte("\ufeff" + strings.ReplaceAll(sampleFile, "\n", " // edited\r\n")))); !reflect.DeepEqual(saved, clean) {
		t.Errorf("an edited file gives %s", encode(saved))
	}
	wide := []byte("\xff\xfe")
	for _, c := range []byte(sampleFile) {
		wide = append(wide, c, 0)
	}
	if saved := must.Get(parse(wide)); !reflect.DeepEqual(saved, clean) {
		t.Errorf("a file in UTF-16 gives %s", encode(saved))
	}
	for _, test := range [][3]string{
		{"subscribePattern", "subscribe", `roles[0] "r": Unknown acltype`},
		{"1e1", `"high"`, "Invalid/missing priority"},
		{`"ann"`, `"ann", "clientid": "*"`, `clients[0] "ann": a client id`},
		{`"ann"`, `"ann"}, {"username": "ann"`, "listed twice"},
		{sampleFile, `{"users": []}`, "no file of dynamic security"},
	} {
		if _, err := parse([]byte(strings.Replace(sampleFile, test[0], test[1], 1))); err == nil || !strings.Contains(err.Error(), test[2]) {
			t.Errorf("with %s: %v", test[1], err)
		}
	}
}

func TestDamagedPasswordsNameTheirClient(t *testing.T) {
	const whole, damaged = true, false
	argon2id := must.Get(auth.Hash("pw"))
	for fields, want := range map[string]bool{
		`"disabled": true`: whole,
		`"password": "SUM", "salt": "c2FsdA==", "iterations": 101`:     whole,
		`"password": "SUM", "salt": "c2FsdA==", "iterations": 101.0`:   whole,
		`"password": "c3Vt", "salt": "c2FsdA==", "iterations": 101`:    damaged,
		`"password": "SUM", "salt": "c2Fsd", "iterations": 101`:        damaged,
		`"password": "SUM", "salt": "", "iterations": 101`:             damaged,
		`"password": "SUM", "salt": "c2FsdA==", "iterations": "101"`:   damaged,
		`"password": "SUM", "salt": "c2FsdA==", "iterations": 1000001`: damaged,
		`"salt": "c2FsdA==", "iterations": 101`:                        damaged,
		`"password": "not hashed"`:                                     damaged,
		`"encoded_password": "$6$c2FsdA==$SUM"`:                        whole,
		`"encoded_password": "$7$c2FsdA==$SUM"`:                        damaged,
		`"encoded_password": 7`:                                        damaged,
		`"encoded_password": "` + argon2id + `"`:                       whole,
		`"encoded_password": "` + argon2id[:60] + `"`:                  damaged,
	} {
		_, err := parse([]byte(`{"clients": [{"username": "ann", ` + strings.Replace(fields, "SUM", sampleSum, 1) + `}]}`))
		if (err == nil) != want || err != nil && !strings.Contains(err.Error(), `clients[0] "ann": its password`) {
			t.Errorf("%s: %v", fields, err)
		}
	}
}

func FuzzCommands(f *testing.F) {
	for name := range commands {
		f.Add(`{"command": "` + name + `", "username": "u", "rolename": "r", "groupname": "g", "acltype": "subscribeLiteral", "topic": "#", "acls": [], "roles": []}`)
	}
	b := start(f)
	f.Fuzz(func(t *testing.T, commands string) {
		if response, leaked := b.ask(commands); !strings.HasPrefix(response, `{"responses":[`) || leaked != 0 {
			t.Errorf("the response is %s, and %d bytes stay counted", response, leaked)
		}
	})
}
