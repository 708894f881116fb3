package login_test

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/Azure/go-amqp"
	"github.com/eclipse/paho.golang/paho"
	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/test/kit/process"
)

// noSources is a value of auth.sources for a broker with only its own users.
const noSources = "  - {name: own, internal: {}}"

// applyAs applies changes, which are the elements of a JSON list.
func (b broker) applyAs(as func(*http.Request), changes string) {
	b.Helper()
	if status, body := b.request(http.MethodPost, "/v1/apply", as, `{"changes": [`+changes+`]}`); status != http.StatusOK || strings.Contains(body, "refused") {
		b.Fatalf("apply: %d %s", status, body)
	}
}

// addUser adds a policymaker with all permissions, whose password is its name.
func (b broker) addUser(name string) {
	b.Helper()
	b.applyAs(asRoot, fmt.Sprintf(`{"kind": "User", "name": %q, "spec": {"password": %[1]q, "tags": ["policymaker"]}}`, name))
	b.permit(name, ".*", ".*")
}

func (b broker) permit(user, write, read string) {
	b.Helper()
	b.applyAs(asRoot, fmt.Sprintf(`{"kind": "Permission", "vhost": "/", "name": %q, "spec": {"configure": ".*", "write": %q, "read": %q}}`, user, write, read))
}

// A channel is a channel of AMQP 0-9-1 with confirms, on a connection of its own.
type channel struct {
	*amqp091.Channel
	b broker
}

func (b broker) channel(user, password string) channel {
	ch := process.Must(process.Must(b.dial091(user, password)).Channel())
	check(b.T, ch.Confirm(false))
	return channel{ch, b}
}

func (ch channel) queues(names ...string) {
	for _, name := range names {
		process.Must(ch.QueueDeclare(name, true, false, false, false, nil))
	}
}

func (ch channel) send(exchange, key, body string) {
	ch.b.Helper()
	sent := process.Must(ch.PublishWithDeferredConfirm(exchange, key, false, false, amqp091.Publishing{Body: []byte(body), DeliveryMode: amqp091.Persistent}))
	if !process.Must(sent.WaitContext(ch.b.Soon())) {
		ch.b.Fatalf("message %q is refused", body)
	}
}

// expect takes all messages of a queue.
func (ch channel) expect(queue, bodies string) {
	ch.b.Helper()
	var got []string
	for {
		m, ok, err := ch.Get(queue, true)
		check(ch.b.T, err)
		if !ok {
			break
		}
		got = append(got, string(m.Body))
	}
	if strings.Join(got, " ") != bodies {
		ch.b.Errorf("queue %q has %q, want %q", queue, got, bodies)
	}
}

// stomp subscribes to a destination, and returns the text of the ERROR frame when one comes.
func (b broker) stomp(user, destination string) <-chan string {
	socket := process.Must(net.Dial("tcp", b.Address("stomp")))
	b.Cleanup(func() { socket.Close() }) //nolint:errcheck // the broker may have closed it
	process.Must(fmt.Fprintf(socket, "CONNECT\naccept-version:1.2\nlogin:%s\npasscode:%[1]s\n\n\x00SUBSCRIBE\nid:1\ndestination:%s\nreceipt:1\n\n\x00", user, destination))
	frames := bufio.NewReader(socket)
	for _, want := range []string{"CONNECTED", "RECEIPT"} {
		if got := process.Must(frames.ReadString(0)); !strings.Contains(got, want) {
			b.Fatalf("STOMP answers %q", got)
		}
	}
	next := make(chan string, 1)
	go func() { // ends with the socket
		frame, _ := frames.ReadString(0)
		next <- frame
	}()
	return next
}

func (b broker) awaitSuspended(n int) {
	b.Helper()
	process.Patience.Until(b.T, fmt.Sprint(n, " bindings are suspended"), func() bool { return b.total("turnstone_bindings_suspended") == n })
}

func TestConsumersEndWithTheirPermission(t *testing.T) {
	b := start(t, noSources)
	b.addUser("app")
	root, app := b.channel("root", "secret"), b.channel("app", "app")
	root.queues("orders", "salaries")
	cancelled := app.NotifyCancel(make(chan string, 1))
	process.Must(app.Consume("salaries", "salaries", true, false, false, false, nil))
	orders := process.Must(app.Consume("orders", "orders", true, false, false, false, nil))
	session := process.Must(process.Must(amqp.Dial(b.Soon(), "amqp://"+b.Address("amqp"), &amqp.ConnOptions{SASLType: amqp.SASLTypePlain("app", "app")})).NewSession(b.Soon(), nil))
	links := []*amqp.Receiver{
		process.Must(session.NewReceiver(b.Soon(), "/queues/salaries", nil)),
		process.Must(session.NewReceiver(b.Soon(), "/exchanges/amq.topic/pay.*", nil)),
	}
	frames := []<-chan string{b.stomp("app", "/amq/queue/salaries"), b.stomp("app", "/topic/pay.*")}
	d, _ := b.connect(&paho.Connect{CleanStart: true, Username: "app", Password: []byte("app")})
	check(t, b.subscribe(d, "$queue/salaries"))

	b.permit("app", ".*", "^(orders|amq.gen-.*)$")
	if tag := process.Receive(t, "basic.cancel", cancelled); tag != "salaries" {
		t.Errorf("the consumer %q is cancelled", tag)
	}
	for _, link := range links {
		_, err := link.Receive(b.Soon(), nil)
		if detach, ok := errors.AsType[*amqp.LinkError](err); !ok || detach.RemoteErr == nil || detach.RemoteErr.Condition != amqp.ErrCondUnauthorizedAccess {
			t.Errorf("the link to %s ends with %v", link.Address(), err)
		}
	}
	for _, next := range frames {
		if frame := process.Receive(t, "ERROR", next); !strings.Contains(frame, "may not read from") {
			t.Errorf("STOMP sends %q", frame)
		}
	}
	if code := process.Receive(t, "DISCONNECT", d.disconnects); code != notAuthorized {
		t.Errorf("DISCONNECT has %#x", code)
	}
	root.send("", "salaries", "later")
	root.send("", "orders", "order")
	process.Receive(t, "a message for the other consumer of the channel", orders)
	root.expect("salaries", "later")
	process.Must(session.NewReceiver(b.Soon(), "/queues/orders", nil))
}

func TestConsumersFollowARenewedToken(t *testing.T) {
	p := startProvider(t)
	b := start(t, p.source("idp"))
	root := b.channel("root", "secret")
	root.queues("orders", "salaries", "copies")
	c := process.Must(b.dial091("", p.token("ann", time.Hour, "read:*/*", "write:*/*")))
	ch := process.Must(c.Channel())
	check(t, ch.QueueBind("copies", "", "amq.fanout", false, nil))
	cancelled := ch.NotifyCancel(make(chan string, 2))
	orders := process.Must(ch.Consume("orders", "orders", true, false, false, false, nil))
	for _, queue := range []string{"salaries", "copies"} {
		process.Must(ch.Consume(queue, queue, true, false, false, false, nil))
	}

	check(t, c.UpdateSecret(p.token("ann", time.Hour, "read:*/orders", "read:*/copies"), ""))
	process.Receive(t, "basic.cancel", cancelled)
	process.Receive(t, "a second basic.cancel", cancelled)
	root.send("", "orders", "order")
	if m := process.Receive(t, "a message that the new token allows", orders); string(m.Body) != "order" {
		t.Errorf("got %q", m.Body)
	}
	root.send("amq.fanout", "", "copy")
	if _, _, err := ch.Get("copies", true); err == nil || !strings.Contains(err.Error(), "amq.fanout") {
		t.Errorf("basic.get behind the user's own binding ends with %v", err)
	}
	root.expect("copies", "copy")
}

func TestConsumersFollowTheirWebService(t *testing.T) {
	s := startWebService(t)
	b := start(t, s.source(1))
	ch := b.channel("ann", "right")
	ch.queues("open")
	cancelled := ch.NotifyCancel(make(chan string, 1))
	process.Must(ch.Consume("open", "", true, false, false, false, nil))
	d, _ := b.connectWithSession()
	check(t, b.subscribe(d, "open/+"))

	s.forbidden.Store("open")
	process.Receive(t, "basic.cancel", cancelled)
	if code := process.Receive(t, "DISCONNECT", d.disconnects); code != notAuthorized {
		t.Errorf("DISCONNECT has %#x", code)
	}
}

func TestBindingsRestOnTheirAuthors(t *testing.T) {
	b := start(t, noSources)
	for _, user := range []string{"app", "peer", "setup"} {
		b.addUser(user)
	}
	root, app := b.channel("root", "secret"), b.channel("app", "app")
	root.queues("own", "own-behind", "own-shared", "own-adopted", "service")
	check(t, root.ExchangeDeclare("own-exchange", "fanout", true, false, false, false, nil))
	check(t, root.QueueBind("own-behind", "", "own-exchange", false, nil))
	check(t, app.ExchangeBind("own-exchange", "", "amq.fanout", false, nil))
	process.Must(app.QueueDeclare("own-exclusive", false, false, true, false, nil))
	process.Must(app.QueueDeclare("own-transient", false, false, false, false, nil))
	for _, queue := range []string{"own", "own-shared", "own-adopted", "own-exclusive", "own-transient"} {
		check(t, app.QueueBind(queue, "", "amq.fanout", false, nil))
	}
	check(t, b.channel("peer", "peer").QueueBind("own-shared", "", "amq.fanout", false, nil))
	check(t, root.QueueBind("own-adopted", "", "amq.fanout", false, nil))
	check(t, b.channel("setup", "setup").QueueBind("service", "", "amq.fanout", false, nil))
	root.send("amq.fanout", "", "before")

	b.permit("setup", "", "")
	b.permit("app", ".*", "^own")
	b.awaitSuspended(3*b.Nodes() + 1)                                         // only its own node knows that the binding of an exclusive queue is suspended
	process.Must(app.QueueDeclare("visible", false, false, true, false, nil)) // all nodes then have what its node has announced before
	for _, address := range b.NodeAddresses("http") {
		const message = `{"vhost": "/", "exchange": "amq.fanout", "payload": "secret"}`
		if status, body := b.requestAt(address, http.MethodPost, "/v1/publish", asRoot, message); status != http.StatusOK {
			t.Fatalf("publish: %d %s", status, body)
		}
	}
	b.permit("app", ".*", ".*")
	b.awaitSuspended(0)
	process.Must(app.QueueDeclare("visible again", false, false, true, false, nil))
	root.send("amq.fanout", "", "after")
	for _, queue := range []string{"own", "own-behind", "own-exclusive", "own-transient"} {
		app.expect(queue, "before after")
	}
	for _, queue := range []string{"own-shared", "own-adopted", "service"} {
		root.expect(queue, "before "+strings.Repeat("secret ", b.Nodes())+"after")
	}

	check(t, app.QueueUnbind("own-exclusive", "", "amq.fanout", nil))
	check(t, app.QueueUnbind("own-transient", "", "amq.fanout", nil))
	b.permit("app", ".*", "^own")
	b.Restart()
	b.awaitSuspended(2 * b.Nodes())
	root = b.channel("root", "secret")
	process.Must(root.QueuePurge("own", false)) // the kill may have undone the last settlements
	root.send("amq.fanout", "", "restarted")
	root.expect("own", "")
	b.applyAs(asRoot, `{"kind": "User", "name": "app", "delete": "Always"}`)
	b.awaitSuspended(0)
	root.send("amq.fanout", "", "orphan")
	root.expect("own", "orphan")
}

func TestForwardingRestsOnItsAuthor(t *testing.T) {
	b := start(t, noSources)
	b.addUser("app")
	b.permit("app", ".*", "^own")
	b.applyAs(basic("app", "app"), `{"kind": "Policy", "vhost": "/", "name": "copy",
		"spec": {"pattern": "later", "applyTo": "queues", "definition": {"message-ttl": 0, "dead-letter-exchange": "amq.fanout"}}}`)
	root, app := b.channel("root", "secret"), b.channel("app", "app")
	root.queues("own-later", "secret-later", "target")
	check(t, root.QueueBind("target", "", "amq.fanout", false, nil))
	arrived := process.Must(root.Consume("target", "", true, false, false, false, nil))
	expect := func(want string) {
		t.Helper()
		if m := process.Receive(t, want, arrived); string(m.Body) != want {
			t.Errorf("%q is forwarded, want %q", m.Body, want)
		}
	}
	root.send("", "secret-later", "secret")
	root.send("", "own-later", "permitted")
	expect("permitted")
	b.permit("app", ".*", ".*")
	expect("secret") // it was kept

	process.Must(app.QueueDeclare("own", true, false, false, false, amqp091.Table{"x-message-ttl": 0, "x-dead-letter-exchange": "amq.fanout"}))
	check(t, app.ExchangeDeclare("own", "fanout", true, false, false, false, amqp091.Table{"alternate-exchange": "amq.fanout"}))
	b.permit("app", "^(own|amq.default)$", ".*")
	b.Restart()
	root, app = b.channel("root", "secret"), b.channel("app", "app")
	process.Must(root.QueuePurge("target", false)) // the kill may have undone the last settlements
	arrived = process.Must(root.Consume("target", "", true, false, false, false, nil))
	app.send("", "own", "dead letter")
	app.send("own", "", "unroutable")
	root.send("amq.fanout", "", "last")
	expect("last")
	process.Must(root.QueueDeclare("own", true, false, false, false, amqp091.Table{"x-message-ttl": 0, "x-dead-letter-exchange": "amq.fanout"}))
	expect("dead letter")
	check(t, root.ExchangeDeclare("own", "fanout", true, false, false, false, amqp091.Table{"alternate-exchange": "amq.fanout"}))
	app.send("own", "", "diverted")
	expect("diverted")
}

func TestSuspendedBindingStaysSuspended(t *testing.T) {
	b := start(t, noSources)
	b.addUser("app")
	root, app := b.channel("root", "secret"), b.channel("app", "app")
	app.queues("own")
	check(t, app.QueueBind("own", "marked", "amq.fanout", false, nil))
	_, exported := b.request(http.MethodGet, "/api/definitions", asRoot, "")
	b.permit("app", "", "")
	b.awaitSuspended(b.Nodes())
	if _, now := b.request(http.MethodGet, "/api/definitions", asRoot, ""); strings.Contains(now, "marked") || !strings.Contains(exported, "marked") {
		t.Errorf("the export is %s", now)
	}
	b.applyAs(asRoot, `{"kind": "Binding", "vhost": "/", "spec": {"source": "amq.fanout", "destinationType": "queue", "destination": "own", "routingKey": "marked"}}`)
	root.send("amq.fanout", "", "after an import")
	root.expect("own", "")

	b.applyAs(asRoot, `{"kind": "User", "name": "app", "delete": "Always"}`)
	b.awaitSuspended(0)
	b.addUser("app")
	b.permit("app", "^own", "^own")
	b.awaitSuspended(b.Nodes())
	check(t, root.QueueBind("own", "marked", "amq.fanout", false, nil))
	b.awaitSuspended(0)
}

func TestSubscriptionKeepsItsMessagesWithoutItsRight(t *testing.T) {
	b := start(t, noSources)
	b.addUser("app")
	root := b.channel("root", "secret")
	c := process.Must(amqp.Dial(b.Soon(), "amqp://"+b.Address("amqp"), &amqp.ConnOptions{ContainerID: "c", SASLType: amqp.SASLTypePlain("app", "app")}))
	session := process.Must(c.NewSession(b.Soon(), nil))
	for name, capabilities := range map[string][]string{"alone": nil, "together": {"shared"}} {
		attach := func() (*amqp.Receiver, error) {
			return session.NewReceiver(b.Soon(), "/exchanges/amq.topic/"+name, &amqp.ReceiverOptions{
				Name: name, SourceDurability: amqp.DurabilityUnsettledState, SourceExpiryPolicy: amqp.ExpiryPolicyNever, SourceCapabilities: capabilities,
			})
		}
		link := process.Must(attach())
		root.send("amq.topic", name, "kept")
		process.Must(link.Receive(b.Soon(), nil))
		b.permit("app", ".*", "^amqp-")
		if _, err := link.Receive(b.Soon(), nil); !errors.As(err, new(*amqp.LinkError)) {
			t.Fatalf("%s: the link ends with %v", name, err)
		}
		if _, err := attach(); err == nil {
			t.Errorf("%s: the link is attached without the right", name)
		}
		b.permit("app", ".*", ".*")
		link = process.Must(attach())
		check(t, link.AcceptMessage(b.Soon(), process.Must(link.Receive(b.Soon(), nil))))
		check(t, link.Close(b.Soon()))
	}
}

func TestSessionKeepsOtherUsersOut(t *testing.T) {
	const idNotValid = 0x85
	b := start(t, noSources)
	b.addUser("ann")
	b.addUser("bob")
	connect := func(user, id string, expiry uint32) (*device, byte) {
		return b.connect(&paho.Connect{ClientID: id, Username: user, Password: []byte(user), Properties: &paho.ConnectProperties{SessionExpiryInterval: &expiry}})
	}
	away, _ := connect("ann", "away", 600)
	check(t, b.subscribe(away, "t"))
	check(t, away.Disconnect(&paho.Disconnect{}))
	here, _ := connect("ann", "here", 0)
	check(t, b.subscribe(here, "t"))
	for _, id := range []string{"away", "here"} {
		if _, code := connect("bob", id, 0); code != idNotValid {
			t.Errorf("another user's CONNECT as %q ends with %#x", id, code)
		}
	}
	b.publish(b.connectAsRoot(), "t")
	b.expectMessage(here, "t")
	away, _ = connect("ann", "away", 600)
	b.expectMessage(away, "t")

	check(t, here.Disconnect(&paho.Disconnect{}))
	if _, code := connect("bob", "here", 0); code != success {
		t.Errorf("after the end of a clean session, CONNECT ends with %#x", code)
	}
}

func TestEqualNamesOfTwoSourcesShareNothing(t *testing.T) {
	first, second := startProvider(t), startProvider(t)
	source := func(name string, p *provider) string {
		return fmt.Sprintf("\n  - {name: %s, token: {issuer: %q, audiences: [broker], tls: {caFile: %q}}, grants: [{roles: [own]}]}", name, p.Issuer(), p.authority.file)
	}
	b := start(t, source("first", first)+source("second", second))
	b.applyAs(asRoot, `{"kind": "Role", "vhost": "/", "name": "own", "spec": {"topics": [{"filter": "users/%u/#", "publish": true, "subscribe": true}]}}`)
	for p, names := range map[*provider][2]string{first: {"ann", "second:ann"}, second: {"second:ann", "ann"}} {
		d, _ := b.connect(&paho.Connect{CleanStart: true, Password: []byte(p.token("ann", time.Hour))})
		if b.subscribe(d, "users/"+names[0]+"/#") != nil || b.subscribe(d, "users/"+names[1]+"/#") == nil {
			t.Errorf("%s lacks its topics, or has the topics of %s", names[0], names[1])
		}
	}
	if code := b.login("", first.token("second:ann", time.Hour)); code == success {
		t.Error("the first source gives a name of the second")
	}
}

func TestLoginEndsWithItsGrant(t *testing.T) {
	p := startProvider(t)
	sources := func(grants string) string {
		return fmt.Sprintf("auth: {sources: [{name: idp, token: {issuer: %q, audiences: [broker], tls: {caFile: %q}}, grants: [%s]}]}", p.Issuer(), p.authority.file, grants)
	}
	const ann, bob = "{match: {user: ann}, roles: [ann]}", "{match: {user: bob}, roles: [bob]}"
	file := writeFile(t, "turnstone.yaml", sources(ann+", "+bob))
	b := broker{process.StartAlone(t, []string{"mqtt", "http"}, "--user", "root:secret", "--config", file)}
	devices := make(map[string]*device)
	for _, user := range []string{"ann", "bob"} {
		b.applyAs(asRoot, fmt.Sprintf(`{"kind": "Role", "vhost": "/", "name": %q, "spec": {"topics": [{"filter": "#", "subscribe": true}]}}`, user))
		devices[user], _ = b.connect(&paho.Connect{CleanStart: true, Password: []byte(p.token(user, time.Hour))})
	}
	replaceFile(t, file, sources(bob))
	process.Receive(t, "DISCONNECT", devices["ann"].disconnects)
	check(t, b.subscribe(devices["bob"], "t"))
}
