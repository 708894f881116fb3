package mqtt

import (
	"context"
	"crypto/sha512"
	"encoding/base64"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/test/kit/loopback"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

// An effect is what clients see of some lines of mosquitto.conf.
type effect struct {
	name, options string
	acl           string
	see           func(s site) []any
	// reported is a part of the import's report, if the brokers differ.
	reported string
}

// A site is a broker that clients can connect to.
type site struct {
	t                *testing.T
	network, address string
}

func (s site) connect(c packet.Connect) *observer {
	s.t.Helper()
	return observe(s.t, process.Must(net.Dial(s.network, s.address)), c)
}

func (s site) client(v packet.Version, id string) *observer {
	s.t.Helper()
	return s.connect(packet.Connect{Version: v, ClientID: id, CleanStart: true, KeepAlive: 30})
}

func (s site) user(name, password string) *observer {
	s.t.Helper()
	return s.connect(packet.Connect{Version: packet.V311, ClientID: name, CleanStart: true, Username: []byte(name), Password: []byte(password)})
}

const open = "allow_anonymous true\n"

var effects = []effect{
	{name: "any name without a password file", options: open, see: func(s site) []any {
		o := s.user("factory", "default")
		return []any{o.greeting, o.subscribe("t", 0), s.user("aa:bb:cc", "").publish("t", "x"), o.next(), s.user("guest", "other").greeting}
	}},
	{name: "names with a password file", options: open + "password_file $DIR/passwords", see: func(s site) []any {
		return []any{s.user("ann", "secret").greeting, admits(s.user("ann", "wrong")), admits(s.user("bob", "secret")), s.client(packet.V311, "c").greeting}
	}},
	{name: "no anonymous clients", options: "password_file $DIR/passwords", see: func(s site) []any {
		return []any{s.client(packet.V311, "c").greeting, s.client(packet.V5, "c").greeting}
	}},
	{name: "acl", options: "password_file $DIR/passwords\nacl_file $DIR/acl", acl: "user ann\ntopic deny a/secret\ntopic a/#\npattern read %u/#\n", see: func(s site) []any {
		o := s.user("ann", "secret")
		seen := []any{o.subscribe("#", 0), o.publish("a/secret", "x"), o.publish("ann/b", "x")}
		return append(seen, o.ask(&packet.Publish{Topic: []byte("a/b"), Payload: []byte("x")}))
	}},
	{
		name: "ACL file of another listener", acl: "topic #\n", reported: "joined",
		options: open + "acl_file " + os.DevNull + "\nlistener 0 $DIR/other\n" + open + "acl_file $DIR/acl",
		see:     func(s site) []any { return []any{s.client(packet.V5, "c").publish("t", "x")} },
	},
	{name: "prefix of client ids", options: open + "clientid_prefixes ok-", see: func(s site) []any {
		return []any{admits(s.client(packet.V311, "ok-1")), admits(s.client(packet.V311, "other"))}
	}},
	{name: "burst beyond the receive maximum", options: open + "max_inflight_messages 20", see: func(s site) (seen []any) {
		o := s.client(packet.V5, "c")
		var burst []packet.Packet
		for id := range uint16(60) {
			burst = append(burst, &packet.Publish{Topic: []byte("t"), QoS: 1, PacketID: id + 1})
		}
		o.send(burst...)
		for range burst {
			seen = append(seen, o.next())
		}
		return append(slices.Compact(seen), o.connack.Properties.Number(packet.ReceiveMaximum, 0))
	}},
	{name: "deliveries in flight", options: open + "max_inflight_messages 2", see: func(s site) []any {
		o, p := s.client(packet.V311, "c"), s.client(packet.V311, "p")
		o.subscribe("t", 1)
		return []any{p.publish("t", "1"), p.publish("t", "2"), p.publish("t", "3"), o.next(), o.next(), o.ask(&packet.Pingreq{})}
	}},
	{name: "payload too large", options: open + "message_size_limit 10", see: func(s site) (seen []any) {
		for _, v := range []packet.Version{packet.V311, packet.V5} {
			o, p := s.client(v, fmt.Sprint("c", v)), s.client(v, fmt.Sprint("p", v))
			o.subscribe("t", 0)
			p.send(&packet.Publish{Topic: []byte("t"), Payload: []byte("eleven byte")})
			if v == packet.V311 { // Mosquitto 2.0 refuses one of version 5 with a code that PUBACK does not have
				seen = append(seen, p.publish("t", "eleven byte"))
			}
			seen = append(seen, p.publish("t", "ten bytes."), o.next())
		}
		return seen
	}},
	{name: "packet too large", options: open + "max_packet_size 2000", see: func(s site) []any {
		old, o, large := s.client(packet.V311, "old"), s.client(packet.V5, "c"), strings.Repeat("x", 2000)
		return []any{o.connack.Properties.Number(packet.MaximumPacketSize, 0), o.publish("t", large[:1900]), o.publish("t", large), old.publish("t", large)}
	}},
	{name: "tiny packets", options: open + "max_packet_size 100", reported: "max_packet_size", see: func(s site) []any {
		return []any{s.client(packet.V311, "c").publish("t", strings.Repeat("x", 200))}
	}},
	{name: "full queue", options: open + "max_queued_messages 2", reported: "oldest", see: func(s site) []any {
		c := packet.Connect{Version: packet.V311, ClientID: "c"}
		o, p := s.connect(c), s.client(packet.V311, "p")
		o.subscribe("t", 1)
		o.leave()
		return []any{p.publish("t", "1"), p.publish("t", "2"), p.publish("t", "3"), s.connect(c).next()}
	}},
	{name: "topic aliases", options: open + "max_topic_alias 3", see: func(s site) []any {
		return []any{s.client(packet.V5, "c").connack.Properties.Number(packet.TopicAliasMaximum, 0)}
	}},
	{name: "no topic aliases", options: open + "max_topic_alias 0", reported: "max_topic_alias", see: func(s site) []any {
		return []any{s.client(packet.V5, "c").connack.Properties.Number(packet.TopicAliasMaximum, 0)}
	}},
	{name: "keep-alive of version 5", options: open + "max_keepalive 10", see: func(s site) []any {
		return []any{s.client(packet.V5, "c").connack.Properties.Number(packet.ServerKeepAlive, 0)}
	}},
	{name: "keep-alive of version 3", options: open + "max_keepalive 10", see: func(s site) []any {
		return []any{admits(s.client(packet.V311, "c"))}
	}},
	{name: "highest QoS", options: open + "max_qos 1", see: func(s site) []any {
		return []any{s.client(packet.V311, "c").subscribe("t", 2)}
	}},
	{name: "publish above the highest QoS", options: open + "max_qos 0", reported: "max_qos", see: func(s site) []any {
		return []any{s.client(packet.V311, "c").publish("t", "x")}
	}},
	{name: "no retained messages", options: open + "retain_available false", reported: "retain_available", see: func(s site) []any {
		return []any{s.client(packet.V311, "c").ask(&packet.Publish{Topic: []byte("t"), Payload: []byte("x"), QoS: 1, PacketID: 1, Retain: true})}
	}},
	{name: "connections", options: open + "max_connections 1", see: func(s site) []any {
		return []any{admits(s.client(packet.V311, "a")), admits(s.client(packet.V311, "b"))}
	}},
	{name: "system topics", options: open + "sys_interval 1", see: func(s site) []any {
		o := s.client(packet.V311, "c")
		o.subscribe("$SYS/broker/uptime", 0)
		first := o.next()
		return []any{o.next() != first}
	}},
}

func admits(o *observer) bool { return o.greeting == "CONNACK 0x00" }

// Imported options have the effect that they have in Mosquitto, or the import reports the difference.
func TestImportedOptions(t *testing.T) {
	for _, e := range effects {
		t.Run(e.name, func(t *testing.T) {
			file, socket := e.write(t)
			report, err := process.Command("import", "mosquitto", file, "--folder", filepath.Dir(file)).CombinedOutput()
			if _, exited := err.(*exec.ExitError); err != nil && !exited {
				t.Fatal(err)
			}
			args := []string{"--config", filepath.Join(filepath.Dir(file), "turnstone.yaml")}
			if e.hasUsers() { // guest is gone then, and forming a cluster needs an administrator
				args = append(args, "--user", "admin:administrator")
			}
			b := start(t, args...)
			if strings.Contains(e.options, "max_connections") {
				b.OnOneNode("the limit is for each node")
			}
			runMosquitto(t, file)
			got, want := e.see(site{t, "tcp", b.Address("mqtt")}), e.see(site{t, "unix", socket})
			if same := slices.Equal(got, want); same != (e.reported == "") || !strings.Contains(string(report), e.reported) {
				t.Errorf("the broker: %v\nMosquitto:  %v\nthe import: %s", got, want, report)
			}
		})
	}
}

// hasUsers reports whether the import makes users for the options.
func (e effect) hasUsers() bool {
	return slices.ContainsFunc([]string{"password_file", "acl_file", "clientid_prefixes"}, func(o string) bool { return strings.Contains(e.options, o) })
}

// write writes Mosquitto's files. The only user is ann, with the password secret.
func (e effect) write(t *testing.T) (file, socket string) {
	dir := process.Must(os.MkdirTemp("", "import")) // the path of a socket is short
	t.Cleanup(func() { process.Check(t, os.RemoveAll(dir)) })
	const salt = "twelve bytes"
	sum, encode := sha512.Sum512([]byte("secret"+salt)), base64.StdEncoding.EncodeToString
	for name, text := range map[string]string{
		"mosquitto.conf": strings.ReplaceAll("per_listener_settings "+fmt.Sprint(strings.Contains(e.options, "listener 0"))+"\nuser root\nlistener 0 $DIR/socket\n"+e.options+"\n", "$DIR", dir),
		"passwords":      "ann:$6$" + encode([]byte(salt)) + "$" + encode(sum[:]) + "\n",
		"acl":            e.acl,
	} {
		process.Check(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	return filepath.Join(dir, "mosquitto.conf"), filepath.Join(dir, "socket")
}

// runMosquitto starts a Mosquitto for the rest of the test, and waits until it listens.
func runMosquitto(t *testing.T, file string) {
	p, err := loopback.Run(exec.Command(mosquittoProgram(t), "-c", file), loopback.Watch{LogFile: filepath.Join(t.TempDir(), "log")})
	process.Check(t, err)
	t.Cleanup(p.Kill)
	process.Check(t, p.Await(t.Context(), "Mosquitto", func(context.Context) error {
		if log := process.Must(p.Log()); !strings.Contains(log, " running\n") {
			return fmt.Errorf("its log is %q", log)
		}
		return nil
	}))
}
