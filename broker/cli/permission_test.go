package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	amqp10 "github.com/Azure/go-amqp"
	"github.com/eclipse/paho.golang/paho"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/objecttest"
)

// right is one permission: a verb on the name of an exchange or a queue. NAME stands for the one that an operation is about.
type right struct{ verb, name string }

func configure(name string) right { return right{"configure", name} }
func write(name string) right     { return right{"write", name} }
func read(name string) right      { return right{"read", name} }

// operation is something that a client can do to a name, and the rights that it takes: with any of them missing it is refused. A
// user without any right on the name is refused in the same words whether there is something of that name or not.
type operation struct {
	protocol, name string
	rights         []right
	any            bool   // any one of the rights is enough
	only           string // "there" or "gone", where the other makes no sense
	run            func(c *peer, name string) error
}

// peer is a user with few rights, connected by every protocol.
type peer struct {
	*testing.T
	amqp    *amqp.Connection
	amqp10  *amqp10.Session
	manager *managementLinks
	mqtt    string // the address of the listener
}

// channel runs an operation of AMQP 0-9-1 on a channel of its own. Publishes are confirmed.
func (c *peer) channel(run func(ch *amqp.Channel) error) error {
	ch, err := c.amqp.Channel()
	if err != nil {
		c.Fatal(err)
	}
	defer ch.Close() //nolint:errcheck // the operation may have closed it
	return run(ch)
}

func (c *peer) publish(exchange, key string, mandatory bool, p amqp.Publishing) error {
	return c.channel(func(ch *amqp.Channel) error {
		closed := ch.NotifyClose(make(chan *amqp.Error, 1))
		if err := ch.Confirm(false); err != nil {
			return err
		}
		confirmed := ch.NotifyPublish(make(chan amqp.Confirmation, 1))
		if err := ch.PublishWithContext(c.Context(), exchange, key, mandatory, false, p); err != nil {
			return err
		}
		select {
		case err := <-closed:
			return err
		case _, open := <-confirmed:
			if !open { // the client closes it after it has reported why the channel ended
				return <-closed
			}
			return nil
		case <-time.After(waitTimeout):
			return errors.New("neither a confirm nor an error")
		}
	})
}

func (c *peer) soon() context.Context {
	ctx, cancel := context.WithTimeout(c.Context(), waitTimeout)
	c.Cleanup(cancel)
	return ctx
}

func (c *peer) send(address string, m *amqp10.Message) error {
	s, err := c.amqp10.NewSender(c.soon(), address, nil)
	if err != nil {
		return err
	}
	defer s.Close(c.soon()) //nolint:errcheck // it may have ended
	return s.Send(c.soon(), m, nil)
}

func (c *peer) receive(address string, o *amqp10.ReceiverOptions) error {
	r, err := c.amqp10.NewReceiver(c.soon(), address, o)
	if err == nil {
		err = r.Close(c.soon())
	}
	return err
}

// managementLinks are those by which RabbitMQ 4's clients declare.
type managementLinks struct {
	sender   *amqp10.Sender
	receiver *amqp10.Receiver
}

// refusedRequest is an answer of the management node that is no success.
type refusedRequest struct{ status, text string }

func (r *refusedRequest) Error() string { return r.status + " " + r.text }

func (c *peer) request(verb, path string, body any) error {
	me := "$me"
	m := &amqp10.Message{Properties: &amqp10.MessageProperties{MessageID: "1", To: &path, Subject: &verb, ReplyTo: &me}, Value: body}
	if err := c.manager.sender.Send(c.soon(), m, nil); err != nil {
		return err
	}
	answer, err := c.manager.receiver.Receive(c.soon(), nil)
	if err != nil {
		return err
	}
	if status := *answer.Properties.Subject; status[0] != '2' {
		return &refusedRequest{status, fmt.Sprint(answer.Value)}
	}
	return nil
}

// client runs an operation of MQTT 5 on a connection of its own. The operation returns a reason code.
func (c *peer) client(run func(*paho.Client) (byte, string, error)) error {
	conn, err := new(net.Dialer).DialContext(c.soon(), "tcp", c.mqtt)
	if err != nil {
		return err
	}
	client := paho.NewClient(paho.ClientConfig{Conn: conn})
	connect := &paho.Connect{ClientID: "eve", CleanStart: true, Username: "eve", UsernameFlag: true, Password: []byte("eve"), PasswordFlag: true}
	if _, err := client.Connect(c.soon(), connect); err != nil {
		return err
	}
	defer client.Disconnect(&paho.Disconnect{}) //nolint:errcheck // the connection may have ended
	code, text, err := run(client)
	if code >= 0x80 {
		return &refusedPacket{code, text}
	}
	return err
}

func (c *peer) publishTopic(topic string) error {
	return c.client(func(client *paho.Client) (byte, string, error) {
		r, err := client.Publish(c.soon(), &paho.Publish{Topic: topic, QoS: 1})
		if r == nil {
			return 0, "", err
		}
		return r.ReasonCode, r.Properties.ReasonString, err
	})
}

func (c *peer) subscribe(filter string) error {
	return c.client(func(client *paho.Client) (byte, string, error) {
		r, err := client.Subscribe(c.soon(), &paho.Subscribe{Subscriptions: []paho.SubscribeOptions{{Topic: filter, QoS: 1}}})
		if r == nil {
			return 0, "", err
		}
		return r.Reasons[0], r.Properties.ReasonString, err
	})
}

// refusedPacket is a packet that was answered with an error.
type refusedPacket struct {
	code byte
	text string
}

func (r *refusedPacket) Error() string { return fmt.Sprintf("0x%02x %s", r.code, r.text) }

// refused reports whether an error is a missing permission in the words of its protocol.
func refused(err error) bool {
	var e *amqp.Error
	var link *amqp10.LinkError
	var own *amqp10.Error
	var request *refusedRequest
	var packet *refusedPacket
	switch {
	case errors.As(err, &packet):
		return packet.code == 0x87 && !strings.HasPrefix(packet.text, "no queue") // there is no code of its own for that
	case errors.As(err, &e):
		return e != nil && e.Code == amqp.AccessRefused
	case errors.As(err, &link):
		return link.RemoteErr != nil && link.RemoteErr.Condition == amqp10.ErrCondUnauthorizedAccess
	case errors.As(err, &own):
		return own.Condition == amqp10.ErrCondUnauthorizedAccess
	case errors.As(err, &request):
		return request.status == "403"
	}
	return false
}

// generated matches the names that the broker makes, in permissions and in texts.
const generated = `amq\.gen-[-\w]+`

var operations = []operation{
	{"0-9-1", "exchange.declare", []right{configure("NAME")}, false, "", func(c *peer, name string) error {
		return c.channel(func(ch *amqp.Channel) error {
			return ch.ExchangeDeclare(name, "fanout", false, false, false, false, nil)
		})
	}},
	{"0-9-1", "exchange.declare with an alternate exchange", []right{configure("NAME"), read("NAME"), write("other")}, false, "gone", func(c *peer, name string) error {
		return c.channel(func(ch *amqp.Channel) error {
			return ch.ExchangeDeclare(name, "fanout", false, false, false, false, amqp.Table{"alternate-exchange": "other"})
		})
	}},
	{"0-9-1", "exchange.declare passively", []right{configure("NAME"), write("NAME"), read("NAME")}, true, "", func(c *peer, name string) error {
		return c.channel(func(ch *amqp.Channel) error {
			return ch.ExchangeDeclarePassive(name, "fanout", false, false, false, false, nil)
		})
	}},
	{"0-9-1", "exchange.delete", []right{configure("NAME")}, false, "", func(c *peer, name string) error {
		return c.channel(func(ch *amqp.Channel) error { return ch.ExchangeDelete(name, false, false) })
	}},
	{"0-9-1", "exchange.bind to it", []right{write("NAME"), read("other")}, false, "", func(c *peer, name string) error {
		return c.channel(func(ch *amqp.Channel) error { return ch.ExchangeBind(name, "k", "other", false, nil) })
	}},
	{"0-9-1", "exchange.bind from it", []right{write("other"), read("NAME")}, false, "", func(c *peer, name string) error {
		return c.channel(func(ch *amqp.Channel) error { return ch.ExchangeBind("other", "k", name, false, nil) })
	}},
	{"0-9-1", "exchange.unbind", []right{write("other"), read("NAME")}, false, "", func(c *peer, name string) error {
		return c.channel(func(ch *amqp.Channel) error { return ch.ExchangeUnbind("other", "k", name, false, nil) })
	}},
	{"0-9-1", "queue.declare", []right{configure("NAME")}, false, "", func(c *peer, name string) error {
		return c.channel(func(ch *amqp.Channel) error { return second(ch.QueueDeclare(name, false, false, false, false, nil)) })
	}},
	{"0-9-1", "queue.declare with other properties", []right{configure("NAME")}, false, "", func(c *peer, name string) error {
		return c.channel(func(ch *amqp.Channel) error { return second(ch.QueueDeclare(name, false, true, false, false, nil)) })
	}},
	{"0-9-1", "queue.declare with a dead-letter exchange", []right{configure("NAME"), read("NAME"), write("other")}, false, "gone", func(c *peer, name string) error {
		return c.channel(func(ch *amqp.Channel) error {
			return second(ch.QueueDeclare(name, false, false, false, false, amqp.Table{"x-dead-letter-exchange": "other"}))
		})
	}},
	{"0-9-1", "queue.declare with the default exchange for dead letters", []right{configure("NAME"), read("NAME"), write("amq.default")}, false, "gone", func(c *peer, name string) error {
		return c.channel(func(ch *amqp.Channel) error {
			return second(ch.QueueDeclare(name, false, false, false, false, amqp.Table{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "other"}))
		})
	}},
	{"0-9-1", "queue.declare of a generated name with a dead-letter exchange", []right{configure(generated), read(generated), write("other")}, false, "gone", func(c *peer, _ string) error {
		return c.channel(func(ch *amqp.Channel) error {
			return second(ch.QueueDeclare("", false, false, true, false, amqp.Table{"x-dead-letter-exchange": "other"}))
		})
	}},
	{"0-9-1", "queue.declare passively", []right{configure("NAME"), write("NAME"), read("NAME"), write("amq.default")}, true, "", func(c *peer, name string) error {
		return c.channel(func(ch *amqp.Channel) error {
			return second(ch.QueueDeclarePassive(name, false, false, false, false, nil))
		})
	}},
	{"0-9-1", "queue.bind", []right{write("NAME"), read("other")}, false, "", func(c *peer, name string) error {
		return c.channel(func(ch *amqp.Channel) error { return ch.QueueBind(name, "k", "other", false, nil) })
	}},
	{"0-9-1", "queue.unbind", []right{write("NAME"), read("other")}, false, "", func(c *peer, name string) error {
		return c.channel(func(ch *amqp.Channel) error { return ch.QueueUnbind(name, "k", "other", nil) })
	}},
	{"0-9-1", "queue.purge", []right{read("NAME")}, false, "", func(c *peer, name string) error {
		return c.channel(func(ch *amqp.Channel) error { return second(ch.QueuePurge(name, false)) })
	}},
	{"0-9-1", "queue.delete", []right{configure("NAME")}, false, "", func(c *peer, name string) error {
		return c.channel(func(ch *amqp.Channel) error { return second(ch.QueueDelete(name, false, false, false)) })
	}},
	{"0-9-1", "basic.consume", []right{read("NAME")}, false, "", func(c *peer, name string) error {
		return c.channel(func(ch *amqp.Channel) error { return second(ch.Consume(name, "", true, false, false, false, nil)) })
	}},
	{"0-9-1", "basic.get", []right{read("NAME")}, false, "", func(c *peer, name string) error {
		return c.channel(func(ch *amqp.Channel) error {
			_, _, err := ch.Get(name, true)
			return err
		})
	}},
	{"0-9-1", "basic.publish to an exchange", []right{write("NAME")}, false, "", func(c *peer, name string) error {
		return c.publish(name, "k", false, amqp.Publishing{})
	}},
	{"0-9-1", "basic.publish to a queue", []right{write("amq.default")}, false, "", func(c *peer, name string) error {
		return c.publish("", name, true, amqp.Publishing{})
	}},
	{"0-9-1", "basic.publish to a queue by CC", []right{write("amq.default")}, false, "", func(c *peer, name string) error {
		return c.publish("", "k", false, amqp.Publishing{Headers: amqp.Table{"CC": []any{name}}})
	}},
	{"0-9-1", "basic.publish in a transaction", []right{write("NAME")}, false, "", func(c *peer, name string) error {
		return c.channel(func(ch *amqp.Channel) error {
			closed := ch.NotifyClose(make(chan *amqp.Error, 1))
			if err := errors.Join(ch.Tx(), ch.PublishWithContext(c.Context(), name, "k", false, false, amqp.Publishing{})); err != nil {
				return err
			}
			if ch.TxCommit() != nil {
				return <-closed
			}
			return nil
		})
	}},
	{"1.0", "attach a sender to a queue", []right{write("amq.default")}, false, "", func(c *peer, name string) error {
		return c.send("/queues/"+name, amqp10.NewMessage(nil))
	}},
	{"1.0", "attach a sender to a queue that may be made", []right{write("amq.default"), configure("gone")}, false, "gone", func(c *peer, name string) error {
		return c.send("/queue/"+name, amqp10.NewMessage(nil))
	}},
	{"1.0", "attach a sender to an exchange", []right{write("NAME")}, false, "", func(c *peer, name string) error {
		return c.send("/exchanges/"+name+"/k", amqp10.NewMessage(nil))
	}},
	{"1.0", "send by an anonymous link to a queue", []right{write("amq.default")}, false, "", func(c *peer, name string) error {
		to := "/queues/" + name
		return c.send("", &amqp10.Message{Properties: &amqp10.MessageProperties{To: &to}, Data: [][]byte{nil}})
	}},
	{"1.0", "send by an anonymous link to an exchange", []right{write("NAME")}, false, "", func(c *peer, name string) error {
		to := "/exchanges/" + name + "/k"
		return c.send("", &amqp10.Message{Properties: &amqp10.MessageProperties{To: &to}, Data: [][]byte{nil}})
	}},
	{"1.0", "attach a receiver to a queue", []right{read("NAME")}, false, "", func(c *peer, name string) error {
		return c.receive("/queues/"+name, nil)
	}},
	{"1.0", "browse a queue", []right{read("NAME")}, false, "", func(c *peer, name string) error {
		return c.receive("/queues/"+name, &amqp10.ReceiverOptions{SourceDurability: amqp10.DurabilityNone, Filters: []amqp10.LinkFilter{amqp10.NewSelectorFilter("color = 'red'")}})
	}},
	{"1.0", "attach a receiver to a plain name", nil, true, "", func(c *peer, name string) error { return c.receive(name, nil) }},
	{"1.0", "attach a receiver to the plain name of a queue", []right{read("NAME")}, false, "there", func(c *peer, name string) error {
		return c.receive(name, nil)
	}},
	{"1.0", "attach a receiver to the plain name of a queue that is to be made", []right{read("NAME"), configure("NAME")}, false, "gone", func(c *peer, name string) error {
		return c.receive(name, nil)
	}},
	{"1.0", "attach a receiver to an exchange", []right{configure(generated), write(generated), read(generated), read("NAME")}, false, "", func(c *peer, name string) error {
		return c.receive("/exchanges/"+name+"/k", nil)
	}},
	{"1.0", "attach a receiver to a dynamic node", []right{configure(generated), read(generated)}, false, "gone", func(c *peer, _ string) error {
		return c.receive("", &amqp10.ReceiverOptions{DynamicAddress: true})
	}},
	{"MQTT", "PUBLISH", []right{write("amq.topic")}, false, "there", func(c *peer, name string) error { return c.publishTopic(name) }},
	{"MQTT", "PUBLISH after a while", []right{write("amq.topic")}, false, "there", func(c *peer, name string) error { return c.publishTopic("$delayed/60/" + name) }},
	{"MQTT", "SUBSCRIBE", []right{read("amq.topic")}, false, "there", func(c *peer, name string) error { return c.subscribe(name) }},
	{"MQTT", "SUBSCRIBE together with others", []right{read("amq.topic")}, false, "there", func(c *peer, name string) error { return c.subscribe("$share/g/" + name) }},
	{"MQTT", "SUBSCRIBE alone", []right{read("amq.topic")}, false, "there", func(c *peer, name string) error { return c.subscribe("$exclusive/" + name) }},
	{"MQTT", "SUBSCRIBE to a queue", []right{read("NAME")}, false, "", func(c *peer, name string) error { return c.subscribe("$queue/" + name) }},
	{"/management", "GET of a queue", []right{configure("NAME"), write("NAME"), read("NAME"), write("amq.default")}, true, "", func(c *peer, name string) error {
		return c.request("GET", "/queues/"+name, nil)
	}},
	{"/management", "PUT of a queue", []right{configure("NAME")}, false, "", func(c *peer, name string) error {
		return c.request("PUT", "/queues/"+name, map[string]any{})
	}},
	{"/management", "PUT of a queue with a dead-letter exchange", []right{configure("NAME"), read("NAME"), write("other")}, false, "gone", func(c *peer, name string) error {
		return c.request("PUT", "/queues/"+name, map[string]any{"arguments": map[string]any{"x-dead-letter-exchange": "other"}})
	}},
	{"/management", "DELETE of a queue", []right{configure("NAME")}, false, "", func(c *peer, name string) error {
		return c.request("DELETE", "/queues/"+name, nil)
	}},
	{"/management", "DELETE of the messages of a queue", []right{read("NAME")}, false, "", func(c *peer, name string) error {
		return c.request("DELETE", "/queues/"+name+"/messages", nil)
	}},
	{"/management", "GET of an exchange", []right{configure("NAME"), write("NAME"), read("NAME")}, true, "", func(c *peer, name string) error {
		return c.request("GET", "/exchanges/"+name, nil)
	}},
	{"/management", "PUT of an exchange", []right{configure("NAME")}, false, "", func(c *peer, name string) error {
		return c.request("PUT", "/exchanges/"+name, map[string]any{"type": "fanout"})
	}},
	{"/management", "PUT of an exchange with an alternate exchange", []right{configure("NAME"), read("NAME"), write("other")}, false, "gone", func(c *peer, name string) error {
		return c.request("PUT", "/exchanges/"+name, map[string]any{"type": "fanout", "arguments": map[string]any{"alternate-exchange": "other"}})
	}},
	{"/management", "DELETE of an exchange", []right{configure("NAME")}, false, "", func(c *peer, name string) error {
		return c.request("DELETE", "/exchanges/"+name, nil)
	}},
	{"/management", "POST of a binding", []right{write("NAME"), read("other")}, false, "", func(c *peer, name string) error {
		return c.request("POST", "/bindings", map[string]any{"source": "other", "destination_queue": name, "binding_key": "k", "arguments": map[string]any{}})
	}},
	{"/management", "GET of bindings", []right{write("NAME"), read("other")}, false, "", func(c *peer, name string) error {
		return c.request("GET", "/bindings?src=other&dstq="+name, nil)
	}},
	{"/management", "DELETE of a binding", []right{write("NAME"), read("other")}, false, "", func(c *peer, name string) error {
		return c.request("DELETE", "/bindings/src=other;dstq="+name+";key=k;args=", nil)
	}},
}

func second[T any](_ T, err error) error { return err }

// TestPermissionsOfEveryOperation runs each operation with all rights that it takes, and then with each of them missing.
func TestPermissionsOfEveryOperation(t *testing.T) {
	p := start(t, "--data", t.TempDir(), "--user", "root:secret", "--listen", "amqp://127.0.0.1:0", "--listen", "mqtt://127.0.0.1:0", "--listen", anyHTTP)
	api := p.api("root", "secret")
	apply := func(kind object.Kind, vhost string, spec any) {
		t.Helper()
		o := objecttest.New(t, kind, vhost, "eve", spec)
		r, err := api.Apply(t.Context(), client.ApplyRequest{Changes: []object.Change{{Object: o}}})
		if err != nil || r.Results[0].Outcome == object.Refused {
			t.Fatalf("%+v: %+v, %v", o, r.Results, err)
		}
	}
	apply(object.KindUser, "", object.UserSpec{Password: "eve"})
	grant := func(rights []right, name string) {
		t.Helper()
		names := map[string][]string{}
		for _, r := range rights {
			names[r.verb] = append(names[r.verb], strings.ReplaceAll(r.name, "NAME", name))
		}
		expression := func(verb string) string {
			if len(names[verb]) == 0 {
				return ""
			}
			return "^(" + strings.Join(names[verb], "|") + ")$"
		}
		apply(object.KindPermission, "/", object.PermissionSpec{Configure: expression("configure"), Write: expression("write"), Read: expression("read")})
	}
	grant([]right{configure(generated)}, "")

	root, err := amqp.Dial("amqp://root:secret@" + p.address("amqp"))
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close() //nolint:errcheck // the broker ends it
	admin := &peer{T: t, amqp: root}
	// reset makes a queue and an exchange called there, bound to the exchange other, and nothing called gone.
	reset := func() {
		t.Helper()
		if err := admin.channel(func(ch *amqp.Channel) error {
			for _, name := range []string{"there", "gone"} {
				if err := errors.Join(second(ch.QueueDelete(name, false, false, false)), ch.ExchangeDelete(name, false, false)); err != nil {
					return err
				}
			}
			return errors.Join(
				ch.ExchangeDeclare("other", "direct", false, false, false, false, nil), ch.ExchangeDeclare("there", "fanout", false, false, false, false, nil),
				second(ch.QueueDeclare("there", false, false, false, false, nil)), ch.QueueBind("there", "k", "other", false, nil),
			)
		}); err != nil {
			t.Fatal(err)
		}
	}
	eve := &peer{T: t, mqtt: p.address("mqtt")}
	if eve.amqp, err = amqp.Dial("amqp://eve:eve@" + p.address("amqp")); err != nil {
		t.Fatal(err)
	}
	defer eve.amqp.Close() //nolint:errcheck // the broker ends it
	conn, err := amqp10.Dial(eve.soon(), "amqp://"+p.address("amqp"), &amqp10.ConnOptions{SASLType: amqp10.SASLTypePlain("eve", "eve")})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close() //nolint:errcheck // the broker ends it
	if eve.amqp10, err = conn.NewSession(eve.soon(), nil); err != nil {
		t.Fatal(err)
	}
	eve.manager = eve.manage()

	anyName := regexp.MustCompile("there|gone|" + generated)
	for _, o := range operations {
		t.Run(o.protocol+" "+o.name, func(t *testing.T) {
			eve.T = t
			names := []string{"there", "gone"}
			if o.only != "" {
				names = []string{o.only}
			}
			attempt := func(description string, rights []right, allowed bool) {
				t.Helper()
				names, texts := names, []string(nil)
				if !allowed && slices.ContainsFunc(rights, func(r right) bool { return r.name == "NAME" }) {
					names = names[:1] // it may know whether there is something of the name
				}
				for _, name := range names {
					reset()
					grant(rights, name)
					err := o.run(eve, name)
					if refused(err) == allowed {
						t.Errorf("%s, %s: %v", description, name, err)
					}
					texts = append(texts, anyName.ReplaceAllString(fmt.Sprint(err), "NAME"))
				}
				if !allowed && texts[0] != texts[len(texts)-1] {
					t.Errorf("%s: the refusal tells whether there is something of the name: %q", description, texts)
				}
			}
			if o.any {
				attempt("without any right", nil, false)
				for _, r := range o.rights {
					attempt(fmt.Sprintf("with %s %s alone", r.verb, r.name), []right{r}, true)
				}
				return
			}
			attempt("with all rights", o.rights, true)
			for i, r := range o.rights {
				attempt(fmt.Sprintf("without %s %s", r.verb, r.name), slices.Delete(slices.Clone(o.rights), i, i+1), false)
			}
		})
	}
}

func (c *peer) manage() *managementLinks {
	c.Helper()
	paired := map[string]any{"paired": true}
	settled := amqp10.SenderSettleModeSettled
	receiver, err := c.amqp10.NewReceiver(c.soon(), "/management", &amqp10.ReceiverOptions{Name: "pair", Properties: paired, Credit: 100, RequestedSenderSettleMode: &settled})
	if err != nil {
		c.Fatal(err)
	}
	sender, err := c.amqp10.NewSender(c.soon(), "/management", &amqp10.SenderOptions{Name: "pair", Properties: paired})
	if err != nil {
		c.Fatal(err)
	}
	return &managementLinks{sender, receiver}
}
