package mqtt

import (
	"encoding/json"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

const control = "$CONTROL/dynamic-security/v1"

// secureMosquitto starts a Mosquitto with dynamic security, whose administrator is admin.
func secureMosquitto(t *testing.T) (_ site, configuration string) {
	mosquittoProgram(t)
	plugins := process.Must(filepath.Glob("/usr/lib/*/mosquitto_dynamic_security.so"))
	if len(plugins) == 0 {
		t.Fatal("Mosquitto lacks its plug-in for dynamic security")
	}
	file, socket := effect{options: open + "plugin " + plugins[0] + "\nplugin_opt_config_file $DIR/security.json"}.write(t)
	process.Must(exec.Command("mosquitto_ctrl", "dynsec", "init", filepath.Join(filepath.Dir(file), "security.json"), "admin", "secret").Output())
	runMosquitto(t, file)
	return site{t, "unix", socket}, file
}

// startImported starts a broker with the present files of a Mosquitto, and with the administrator root.
func startImported(t *testing.T, configuration string) (site, *process.Process) {
	dir := t.TempDir()
	report, _ := process.Command("import", "mosquitto", configuration, "--folder", dir).CombinedOutput() // the start fails without a result
	t.Logf("%s", report)
	p := process.Start(t, []string{"mqtt", "http"}, "--config", filepath.Join(dir, "turnstone.yaml"), "--user", "root:secret")
	return site{t, "tcp", p.Address("mqtt")}, p
}

// as connects with version 5 and the password secret. The empty name is anonymous.
func (s site) as(user string) *observer {
	c := packet.Connect{Version: packet.V5, CleanStart: true}
	if user != "" {
		c.Username, c.Password = []byte(user), []byte("secret")
	}
	return s.connect(c)
}

func (s site) manager() *observer {
	o := s.as("admin")
	o.subscribe(control+"/response", 0)
	return o
}

// request encodes commands of the form `NAME "field": value, …`.
func request(commands ...string) *packet.Publish {
	var all []string
	for _, c := range commands {
		name, fields, _ := strings.Cut(c, " ")
		all = append(all, strings.TrimSuffix(fmt.Sprintf(`{"command": %q,%s`, name, fields), ",")+"}")
	}
	return &packet.Publish{Topic: []byte(control), Payload: []byte(`{"commands": [` + strings.Join(all, ",") + `]}`)}
}

// response reads a response, and returns it with sorted keys and without the field that Mosquitto 2.0 lacks.
func (o *observer) response() string {
	o.t.Helper()
	p, ok := o.read().(*packet.Publish)
	if !ok {
		o.t.Fatal("there is no response")
	}
	var v any
	process.Check(o.t, json.Unmarshal(p.Payload, &v))
	return strings.ReplaceAll(string(process.Must(json.Marshal(v))), `"allowwildcardsubs":true,`, "")
}

func (o *observer) command(commands ...string) string {
	o.t.Helper()
	o.send(request(commands...))
	return o.response()
}

func (o *observer) mustCommand(commands ...string) {
	o.t.Helper()
	if r := o.command(commands...); strings.Contains(r, `"error"`) {
		o.t.Fatal(r)
	}
}

// allCommands has each command, with its usual errors.
const allCommands = `getDefaultACLAccess
setDefaultACLAccess
setDefaultACLAccess "acls": [{"acltype": "subscribe", "allow": true}, {"acltype": "unsubscribe", "allow": false}]
GETDEFAULTACLACCESS "correlationData": "7"
other "correlationData": "8"
getRole "correlationData": 9
createRole
createRole "rolename": "r", "textname": 1
createRole "rolename": "r", "textname": "R", "textdescription": "<r>", "acls": [{"acltype": "subscribePattern", "topic": "a/#", "allow": true}]
createRole "rolename": "r"
createRole "rolename": "s"
addRoleACL "rolename": "r", "acltype": "subscribePattern", "topic": "a/b", "priority": 3
addRoleACL "rolename": "r", "acltype": "subscribePattern", "topic": "a/b"
addRoleACL "rolename": "r", "acltype": "subscribeLiteral", "topic": "a/b", "allow": true
addRoleACL "rolename": "r", "acltype": "publishClientSend", "topic": "a/#/b"
addRoleACL "rolename": "r", "acltype": "publish", "topic": "a"
addRoleACL "rolename": "r", "acltype": "publishClientSend"
addRoleACL "rolename": "none", "acltype": "publishClientSend", "topic": "a"
getRole "rolename": "r"
removeRoleACL "rolename": "r", "acltype": "subscribePattern", "topic": "a/b"
removeRoleACL "rolename": "r", "acltype": "subscribePattern", "topic": "a/b"
modifyRole "rolename": "none"
modifyRole "rolename": "s", "textname": "S", "acls": [{"acltype": "unsubscribeLiteral", "topic": "#"}]
createGroup "groupname": "r", "textname": "G", "roles": [{"rolename": "s"}]
createGroup "groupname": "r"
createGroup "groupname": "h", "roles": [{"rolename": "none"}]
createGroup "groupname": "h"
listRoles "verbose": true
listRoles "offset": 1, "count": 1
addGroupRole "groupname": "r", "rolename": "r", "priority": -5
addGroupRole "groupname": "r", "rolename": "r"
createClient "username": "ann", "password": 1
createClient "username": "ann", "groups": [{"groupname": "none"}]
createClient "username": "ann", "roles": 1
createClient "username": "ann", "clientid": "a", "textname": "Ann", "groups": [{"groupname": "r", "priority": 2}]
createClient "username": "ann"
createClient "username": "bob"
addClientRole "username": "ann", "rolename": "r"
addClientRole "username": "ann", "rolename": "s", "priority": 0
addClientRole "username": "none", "rolename": "r"
addGroupClient "username": "ann", "groupname": "h", "priority": 2
addGroupClient "username": "ann", "groupname": "h"
disableClient "username": "ann"
getClient "username": "ann"
enableClient "username": "ann"
setClientId "username": "ann"
setClientPassword "username": "ann", "password": ""
setClientPassword "username": "ann", "password": "new"
modifyClient "username": "bob", "textdescription": "B", "roles": [{"rolename": "s"}], "groups": [{"groupname": "r"}]
listGroups "verbose": true
modifyGroup "groupname": "h", "clients": [{"username": "bob", "priority": 4}]
removeClientRole "username": "ann", "rolename": "s"
removeClientRole "username": "ann", "rolename": "s"
removeGroupClient "username": "bob", "groupname": "r"
removeGroupRole "groupname": "r", "rolename": "s"
listClients "verbose": true
getAnonymousGroup
setAnonymousGroup "groupname": "none"
setAnonymousGroup "groupname": "r"
getAnonymousGroup
deleteRole "rolename": "r"
deleteGroup "groupname": "h"
listClients "verbose": true, "offset": 1
deleteClient "username": "ann"
deleteClient "username": "ann"
getGroup "groupname": "r"
listGroups
listClients "offset": 9`

func TestDynamicSecurityRespondsAsMosquitto(t *testing.T) {
	peer, configuration := secureMosquitto(t)
	own, _ := startImported(t, configuration)
	ours, theirs := own.manager(), peer.manager()
	theirs.mustCommand(`createClient "username": "root"`)
	var requests []*packet.Publish
	for c := range strings.SplitSeq(allCommands, "\n") {
		requests = append(requests, request(c))
	}
	for _, payload := range []string{"", "{", "{}", `{"commands": 1}`, `{"commands": []}`, `{"commands": [1, {}, {"command": "listGroups"}]}`} {
		requests = append(requests, &packet.Publish{Topic: []byte(control), Payload: []byte(payload)})
	}
	for _, r := range requests {
		ours.send(r)
		theirs.send(r)
		if got, want := ours.response(), theirs.response(); got != want {
			t.Errorf("%s\nthe broker: %s\nMosquitto:  %s", r.Payload, got, want)
		}
	}
}

// role returns the creation of a role with ACLs of the form "TYPE TOPIC ALLOW PRIORITY".
func role(name string, acls ...string) string {
	for i, acl := range acls {
		f := strings.Fields(acl)
		acls[i] = fmt.Sprintf(`{"acltype": %q, "topic": %q, "allow": %s, "priority": %s}`, f[0], f[1], f[2], f[3])
	}
	return fmt.Sprintf(`createRole "rolename": %q, "acls": [%s]`, name, strings.Join(acls, ","))
}

var plant = []string{
	role("marker", "subscribeLiteral end true 0", "publishClientReceive end true 0"),
	role("feeder", "publishClientSend # true 0", "publishClientSend $x/# true 0"),
	role("wide", "subscribePattern # true 0", "subscribePattern a/secret/# false 1", "subscribeLiteral a/+ false -9", "subscribePattern $share/# false 2",
		"publishClientSend # true 0", "publishClientReceive a/# true 0", "unsubscribePattern a/# false 0", "unsubscribeLiteral a/b true -1"),
	role("narrow", "subscribeLiteral a/+ true 0", "subscribePattern $share/g/a/# true 0", "publishClientSend a/secret false 0",
		"publishClientReceive a/# false 0", "publishClientReceive a/b true 1.0"),
	`createGroup "groupname": "wide", "roles": [{"rolename": "wide", "priority": 99}, {"rolename": "marker"}]`,
	`createGroup "groupname": "narrow", "roles": [{"rolename": "narrow"}, {"rolename": "marker"}]`,
	`setAnonymousGroup "groupname": "narrow"`,
	`createClient "username": "feeder", "password": "secret", "roles": [{"rolename": "feeder"}]`,
	`createClient "username": "plain", "password": "secret", "roles": [{"rolename": "marker"}]`,
	`createClient "username": "own", "password": "secret", "roles": [{"rolename": "narrow"}], "groups": [{"groupname": "wide", "priority": 9}]`,
	`createClient "username": "both", "password": "secret", "groups": [{"groupname": "narrow"}, {"groupname": "wide", "priority": 1}]`,
	`createClient "username": "bound", "password": "secret", "clientid": "only"`,
	`createClient "username": "off", "password": "secret"`, `disableClient "username": "off"`,
	`createClient "username": "bare"`,
	`createClient "username": "aa:bb:cc", "password": "secret"`,
}

// rights describes what the clients of the plant can do.
func (s site) rights() (seen []string) {
	for _, user := range []string{"bound", "off", "bare", "unknown", "aa:bb:cc"} {
		seen = append(seen, fmt.Sprintln(user, admits(s.as(user))))
	}
	topics, feeder := []string{"a/b", "a/secret", "c", "$x/y"}, s.as("feeder")
	for _, user := range []string{"", "plain", "own", "both"} {
		for _, topic := range append(topics, control) {
			seen = append(seen, fmt.Sprintln(user, topic, s.as(user).publish(topic, "x")))
		}
		for _, filter := range []string{"+/+", "a/+", "a/b", "a/secret", "c", "$x/#", "$share/g/a/#", "$share/h/a/+"} {
			o := s.as(user)
			got := []string{o.subscribe(filter, 0), o.subscribe("end", 0)}
			for _, topic := range append(topics, "end") {
				feeder.publish(topic, "x")
			}
			for m := o.next(); m != "end=x QoS 0" && m != "closed"; m = o.next() {
				got = append(got, m)
			}
			o.send(&packet.Unsubscribe{PacketID: 1, Filters: []string{filter}})
			for p := o.read(); p != nil; p = o.read() {
				if late, ok := p.(*packet.Publish); ok { // a shared subscription has its own order
					got = append(got, fmt.Sprintf("%s=x QoS 0", late.Topic))
					continue
				}
				seen = append(seen, fmt.Sprintln(user, filter, got, verdict(p.(*packet.Unsuback).Reasons[0])))
				break
			}
			o.leave()
		}
	}
	return seen
}

func TestDynamicSecurityDecidesAsMosquitto(t *testing.T) {
	reversed := []string{`setDefaultACLAccess "acls": [{"acltype": "publishClientSend", "allow": true}, {"acltype": "subscribe", "allow": true},
		{"acltype": "publishClientReceive", "allow": false}, {"acltype": "unsubscribe", "allow": false}]`}
	for name, test := range map[string]struct{ imported, commanded []string }{
		"file": {plant, nil}, "commands": {nil, plant}, "defaults in the file": {reversed, plant}, "defaults by command": {plant, reversed},
	} {
		t.Run(name, func(t *testing.T) {
			peer, configuration := secureMosquitto(t)
			peer.manager().mustCommand(test.imported...)
			own, _ := startImported(t, configuration)
			peer.manager().mustCommand(test.commanded...)
			own.manager().mustCommand(test.commanded...)
			got, want := own.rights(), peer.rights()
			if len(got) != len(want) {
				t.Fatalf("\nthe broker: %s\nMosquitto:  %s", got, want)
			}
			for i := range got {
				if got[i] != want[i] {
					t.Errorf("\nthe broker: %sMosquitto:  %s", got[i], want[i])
				}
			}
		})
	}
}

func TestDynamicSecurityInOperation(t *testing.T) {
	peer, configuration := secureMosquitto(t)
	peer.manager().mustCommand(plant...)
	s, p := startImported(t, configuration)
	expect := func(got, part string) {
		t.Helper()
		if !strings.Contains(got, part) {
			t.Errorf("got %q, want %q in it", got, part)
		}
	}
	ctrl := func(args ...string) string {
		host, port, err := net.SplitHostPort(p.Address("mqtt"))
		process.Check(t, err)
		args = append([]string{"-h", host, "-p", port, "-u", "admin", "-P", "secret", "dynsec"}, args...)
		return string(process.Must(exec.CommandContext(p.Soon(), "mosquitto_ctrl", args...).CombinedOutput()))
	}
	turnstone := func(args ...string) string {
		out, _ := process.Command(append(args, "--url", "http://"+p.Address("http"), "--user", "root:secret")...).CombinedOutput()
		t.Logf("%s", out)
		return string(out)
	}
	peer.manager().mustCommand(`createClient "username": "root"`)
	expect(turnstone("import", "mosquitto", configuration, "--apply", "--folder", t.TempDir()), `"root"`)
	expect(s.as("root").publish("t", "x"), "PUBACK accepts")

	ctrl("setDefaultACLAccess", "unsubscribe", "deny")
	expect(s.manager().command("getDefaultACLAccess"), `"unsubscribe","allow":false`)
	expect(ctrl("getClient", "own"), "wide (priority: 9)")
	expect(ctrl("setClientPassword", "root", "stolen"), "needs the tag administrator")

	// No other client sees a request or a response, or forges a response.
	root := s.as("root")
	root.subscribe("$CONTROL/#", 0)
	ctrl("deleteClient", "both")
	expect(root.publish(control+"/response", "{}"), "PUBACK refuses")

	for _, topic := range []string{"a/a", "a/b"} {
		root.ask(&packet.Publish{Topic: []byte(topic), Payload: []byte("kept"), QoS: 1, PacketID: 1, Retain: true})
	}
	own, plain := s.as("own"), s.as("plain")
	own.subscribe("a/+", 0)
	expect(own.next(), "a/b=kept")
	ctrl("setClientPassword", "own", "other")
	expect(own.next(), "DISCONNECT 0x98")
	s.manager().mustCommand(`disableClient "username": "plain"`, `enableClient "username": "plain"`)
	expect(plain.next(), "DISCONNECT")

	// Until its connection ends, a deleted client gets no denied message from any node.
	s.manager().mustCommand(`createClient "username": "gone", "password": "secret", "roles": [{"rolename": "narrow"}]`)
	var feeders []*observer
	for _, address := range p.NodeAddresses("mqtt") {
		feeders = append(feeders, site{t, "tcp", address}.as("feeder"))
	}
	doomed := []*observer{s.as("gone"), s.connect(packet.Connect{Version: packet.V311, ClientID: "kept", Username: []byte("gone"), Password: []byte("secret")})}
	for _, o := range doomed {
		expect(o.subscribe("a/+", 0)+o.next(), "a/b=kept")
	}
	turnstone("users", "delete", "gone")
	for _, f := range feeders {
		f.publish("a/secret", "x")
	}
	expect(doomed[0].next(), "DISCONNECT")
	expect(doomed[1].next(), "closed")

	// A repeated request of QoS 2 runs once.
	once, m := request(`createRole "rolename": "many"`), s.manager()
	once.QoS, once.PacketID = 2, 1
	expect(m.ask(once)+m.next(), `[{"command":"createRole"}]`)
	expect(m.ask(once)+m.ask(&packet.Pubrel{PacketID: 1}), "PUBREC accepts*packet.Pubcomp")

	// Changes of one role on all nodes at a time lose nothing.
	const each = 10
	var managers []*observer
	for _, address := range p.NodeAddresses("mqtt") {
		managers = append(managers, site{t, "tcp", address}.manager())
	}
	for i := range each * len(managers) {
		managers[i%len(managers)].send(request(fmt.Sprintf(`addRoleACL "rolename": "many", "acltype": "publishClientSend", "topic": "%d"`, i)))
	}
	for i := range each * len(managers) {
		expect(managers[i%len(managers)].response(), `[{"command":"addRoleACL"}]`)
	}

	p.Restart()
	expect(ctrl("getClient", "both"), "Client not found") // the file is not imported again
	if n := strings.Count(ctrl("getRole", "many"), "publishClientSend"); n != each*len(managers) {
		t.Errorf("the role has %d ACLs", n)
	}
}
