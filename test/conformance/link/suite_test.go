// Package link_test tests links between brokers that run as processes, with real clients.
package link_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

func TestMain(m *testing.M) { os.Exit(process.Main(m)) }

var check = process.Check

// The administrator of every broker.
const user, password = "root", "a-long-secret"

var schemes = []string{"amqp", "mqtt", "ws", "http"}

// A broker is a Turnstone, alone or as a cluster.
type broker struct {
	*testing.T
	address  func(scheme string) string
	admin    *client.Client
	patience time.Duration // of await
}

func start(t *testing.T, args ...string) (*broker, *process.Process) {
	t.Helper()
	p := process.Start(t, schemes, append(args, "--user", user+":"+password)...)
	return newBroker(t, p.Address), p
}

func newBroker(t *testing.T, address func(string) string) *broker {
	admin := process.Must(client.New(client.Options{URL: "http://" + address("http"), User: user, Password: password}))
	t.Cleanup(admin.Close)
	return &broker{T: t, address: address, admin: admin, patience: process.WaitTimeout}
}

// end returns the broker as the end of a link, in JSON, with further fields.
func (b *broker) end(scheme, fields string) string {
	return fmt.Sprintf(`{"urls": ["%s://%s"], "username": %q, "password": %q%s}`, scheme, b.address(scheme), user, password, prefixed(", ", fields))
}

func prefixed(prefix, text string) string {
	if text == "" {
		return ""
	}
	return prefix + text
}

// put applies an object in the default virtual host.
func (b *broker) put(kind object.Kind, name, spec string) {
	b.Helper()
	b.apply(object.Change{Object: object.Object{Key: object.Key{Kind: kind, VirtualHost: "/", Name: name}, Spec: json.RawMessage(spec)}})
}

func (b *broker) delete(kind object.Kind, name string) {
	b.Helper()
	b.apply(object.Change{Object: object.Object{Key: object.Key{Kind: kind, VirtualHost: "/", Name: name}}, Delete: object.DeleteAlways})
}

// discard deletes a link or a rule with its messages.
func (b *broker) discard(kind object.Kind, name string) {
	b.Helper()
	b.apply(object.Change{Object: object.Object{Key: object.Key{Kind: kind, VirtualHost: "/", Name: name}}, Delete: object.DeleteAlways, Discard: true})
}

func (b *broker) apply(c object.Change) {
	b.Helper()
	answer, err := b.admin.Apply(b.Context(), client.ApplyRequest{Changes: []object.Change{c}})
	if check(b, err); answer.Results[0].Reason != "" {
		b.Fatalf("%s: %s", c.Key, answer.Results[0].Message)
	}
}

// link makes a link that acts as the administrator, and waits until it has a state.
func (b *broker) link(name string, state client.LinkState, format string, args ...any) {
	b.Helper()
	b.put(object.KindLink, name, fmt.Sprintf(`{"user": %q, `, user)+fmt.Sprintf(format, args...)+"}")
	b.awaitLink(name, "is "+string(state), func(l client.Link) bool { return l.State == state })
}

// awaitLink waits until a link meets a condition. A link that does not exist is the zero one.
func (b *broker) awaitLink(name, what string, holds func(client.Link) bool) (l client.Link) {
	b.Helper()
	poll.Within(b.patience).Succeeds(b, func() error {
		links, err := b.admin.Links(b.Context(), client.Query{Name: "^" + name + "$", Regex: true})
		if l = (client.Link{}); len(links) > 0 {
			l = links[0]
		}
		if err == nil && !holds(l) {
			err = fmt.Errorf("not yet true that link %q %s: %+v", name, what, l.LinkProgress)
		}
		return err
	})
	return l
}

// awaitQueue waits until a queue has a number of messages; -1 is a queue that does not exist.
func (b *broker) awaitQueue(name string, messages int) {
	b.Helper()
	poll.Within(b.patience).Succeeds(b, func() error {
		q, err := b.admin.Queue(b.Context(), "/", name)
		if has := q.Queue.Ready + q.Queue.Unacked; (err != nil) != (messages < 0) || err == nil && has != messages {
			return fmt.Errorf("queue %q has %d messages and not %d (%v)", name, has, messages, fmt.Sprint(err))
		}
		return nil
	})
}

// channel returns a channel in confirm mode, on a connection of its own.
func (b *broker) channel() *amqp.Channel {
	b.Helper()
	conn, err := amqp.Dial(fmt.Sprintf("amqp://%s:%s@%s", user, password, b.address("amqp")))
	check(b, err)
	b.Cleanup(func() { conn.Close() }) //nolint:errcheck // the broker may be gone
	ch := process.Must(conn.Channel())
	check(b, ch.Confirm(false))
	return ch
}

// publish publishes persistent messages whose bodies are the numbers of a range, and waits for their confirmations.
func (b *broker) publish(exchange, key string, from, to int) {
	b.Helper()
	ch := b.channel()
	defer ch.Close() //nolint:errcheck // all is confirmed
	var confirmations []*amqp.DeferredConfirmation
	for n := from; n < to; n++ {
		m := amqp.Publishing{DeliveryMode: amqp.Persistent, MessageId: strconv.Itoa(n), Body: []byte(strconv.Itoa(n))}
		confirmations = append(confirmations, process.Must(ch.PublishWithDeferredConfirm(exchange, key, false, false, m)))
	}
	for _, c := range confirmations {
		if !c.Wait() {
			b.Fatal("a message was refused")
		}
	}
}

// consume returns the messages of a queue, until stop is called.
func (b *broker) consume(queue string) (messages <-chan amqp.Delivery, stop func()) {
	b.Helper()
	ch := b.channel()
	return process.Must(ch.Consume(queue, "", true, false, false, false, nil)), func() { check(b, ch.Close()) }
}

// expect receives the numbers of a range in their order, and returns the last message.
func expect(t *testing.T, messages <-chan amqp.Delivery, from, to int) (last amqp.Delivery) {
	t.Helper()
	for n := from; n < to; n++ {
		if last = process.Receive(t, "message "+strconv.Itoa(n), messages); string(last.Body) != strconv.Itoa(n) {
			t.Fatalf("got message %s instead of %d", last.Body, n)
		}
	}
	return last
}

const durable = `{"durable": true}`

func writeFile(t *testing.T, content string) string {
	path := filepath.Join(t.TempDir(), "turnstone.yaml")
	check(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}
