package amqp091_test

import (
	"errors"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func (b *broker) apply(objects ...object.Object) {
	b.Helper()
	hubtest.Apply(b, b.hub, "test", objects...)
}

func TestPermissions(t *testing.T) {
	b := start(t, defaults())
	b.apply(
		must(object.New(object.KindUser, "", "app", object.UserSpec{Password: "pw"})),
		must(object.New(object.KindPermission, "/", "app", object.PermissionSpec{Configure: "^app", Write: "^app", Read: "^app"})),
		must(object.New(object.KindExchange, "/", "closed", object.ExchangeSpec{Type: "fanout", Durable: true})),
		must(object.New(object.KindQueue, "/", "closed", object.QueueSpec{Durable: true})),
	)
	conn, err := amqp.Dial("amqp://app:pw@" + b.address + "/")
	check(t, err)
	for _, x := range []struct {
		name, text string
		do         func(ch *amqp.Channel) error
	}{
		{"declare", "ACCESS_REFUSED - configure access to 'other' in vhost '/' refused for user 'app'", func(ch *amqp.Channel) error {
			_, err := ch.QueueDeclare("other", false, false, false, false, nil)
			return err
		}},
		{"consume", "ACCESS_REFUSED - read access to 'closed' in vhost '/' refused for user 'app'", func(ch *amqp.Channel) error {
			_, err := ch.Consume("closed", "", true, false, false, false, nil)
			return err
		}},
		{"get", "ACCESS_REFUSED - read access to 'closed'", func(ch *amqp.Channel) error {
			_, _, err := ch.Get("closed", true)
			return err
		}},
		{"purge", "ACCESS_REFUSED - read access to 'closed'", func(ch *amqp.Channel) error {
			_, err := ch.QueuePurge("closed", false)
			return err
		}},
		{"delete", "ACCESS_REFUSED - configure access to 'closed'", func(ch *amqp.Channel) error {
			_, err := ch.QueueDelete("closed", false, false, false)
			return err
		}},
		{"publish", "ACCESS_REFUSED - write access to 'closed'", func(ch *amqp.Channel) error {
			closed := ch.NotifyClose(make(chan *amqp.Error, 1))
			check(t, ch.PublishWithContext(t.Context(), "closed", "", false, false, amqp.Publishing{}))
			return receive(t, "channel.close", closed)
		}},
	} {
		t.Run(x.name, func(t *testing.T) {
			ch := must(conn.Channel())
			var e *amqp.Error
			if err := x.do(ch); !errors.As(err, &e) || e.Code != 403 || !strings.HasPrefix(e.Reason, x.text) {
				t.Errorf("got %v, want %s", err, x.text)
			}
		})
	}
	ch := must(conn.Channel())
	must(ch.QueueDeclare("app.q", false, false, false, false, nil))
}

// TestRevoked: the connection of a user who is deleted ends.
func TestRevoked(t *testing.T) {
	t.Parallel()
	b := start(t, defaults())
	user := must(object.New(object.KindUser, "", "app", object.UserSpec{Password: "pw"}))
	b.apply(user, must(object.New(object.KindPermission, "/", "app", object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"})))
	conn, err := amqp.Dial("amqp://app:pw@" + b.address + "/")
	check(t, err)
	closed := conn.NotifyClose(make(chan *amqp.Error, 1))
	_, err = b.hub.Apply(t.Context(), "test", []object.Change{{Object: user, Delete: object.DeleteAlways}}, hub.ApplyOptions{})
	check(t, err)
	if e := receive(t, "connection.close", closed); e.Code != 320 {
		t.Errorf("closed with %v", e)
	}
}

// TestPassedOnMessages: a message that a user has passed on to a topic exchange obeys the topic rules of that user, since the user could
// publish by way of it. An existing object stays as it is.
func TestPassedOnMessages(t *testing.T) {
	t.Parallel()
	b := start(t, defaults())
	permission := func(topics ...object.TopicRule) object.Object {
		return must(object.New(object.KindPermission, "/", "app", object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*", Topics: topics}))
	}
	b.apply(must(object.New(object.KindUser, "", "app", object.UserSpec{Password: "pw"})), permission())
	conn, err := amqp.Dial("amqp://app:pw@" + b.address + "/")
	check(t, err)
	dead := func(exchange string, key any) amqp.Table {
		a := amqp.Table{"x-dead-letter-exchange": exchange}
		if key != nil {
			a["x-dead-letter-routing-key"] = key
		}
		return a
	}
	old := must(conn.Channel())
	must(old.QueueDeclare("old", true, false, false, false, dead("amq.topic", nil)))
	for _, x := range []struct{ name, kind, as string }{{"relay", "fanout", ""}, {"direct", "direct", ""}, {"topics", "topic", ""}, {"later", "x-delayed-message", "topic"}} {
		var a amqp.Table
		if x.as != "" {
			a = amqp.Table{"x-delayed-type": x.as}
		}
		check(t, old.ExchangeDeclare(x.name, x.kind, false, false, false, false, a))
	}
	b.apply(permission(object.TopicRule{Filter: "dev/#", Publish: true, Subscribe: true}))
	for _, x := range []struct {
		name string
		want bool
		do   func(ch *amqp.Channel) error
	}{
		{"the old queue again", true, declare("old", true, dead("amq.topic", nil))},
		{"dead letters to a topic that the user may publish to", true, declare("q1", false, dead("amq.topic", "dev.dead"))},
		{"dead letters to another topic", false, declare("q2", false, dead("amq.topic", "prod.valve"))},
		{"dead letters to any topic", false, declare("q3", false, dead("amq.topic", nil))},
		{"dead letters to any topic, delayed", false, declare("q4", false, dead("later", nil))},
		{"dead letters to a name that may become a topic exchange", false, declare("q5", false, dead("none", nil))},
		{"dead letters to a queue", true, declare("q6", false, dead("", "q1"))},
		{"dead letters to a fanout exchange", true, declare("q7", false, dead("relay", nil))},
		{"dead letters in the name of the broker", false, declare("q8", false, dead("amq.topic", "$SYS.broker.version"))},
		{"unroutable messages to any topic", false, func(ch *amqp.Channel) error {
			return ch.ExchangeDeclare("x1", "fanout", false, false, false, false, amqp.Table{"alternate-exchange": "amq.topic"})
		}},
		{"unroutable messages to a fanout exchange", true, func(ch *amqp.Channel) error {
			return ch.ExchangeDeclare("x2", "fanout", false, false, false, false, amqp.Table{"alternate-exchange": "relay"})
		}},
		{"every message of a fanout exchange", false, bindExchange("amq.topic", "dev.x", "relay")},
		{"an allowed key, which a message of any topic can have in BCC", false, bindExchange("amq.topic", "dev.x", "direct")},
		{"another key", false, bindExchange("amq.topic", "prod.valve", "direct")},
		{"allowed topics, likewise", false, bindExchange("topics", "dev.#", "amq.topic")},
		{"allowed topics to a fanout exchange", true, bindExchange("relay", "dev.#", "amq.topic")},
		{"topics that the user may not read", false, bindExchange("relay", "prod.#", "amq.topic")},
		{"topics of an exchange that delays them", false, bindExchange("relay", "prod.#", "later")},
	} {
		t.Run(x.name, func(t *testing.T) {
			var e *amqp.Error
			err := x.do(must(conn.Channel()))
			if x.want && err != nil || !x.want && (!errors.As(err, &e) || e.Code != amqp.AccessRefused) {
				t.Errorf("got %v, allowed should be %v", err, x.want)
			}
		})
	}
}

func declare(name string, durable bool, a amqp.Table) func(*amqp.Channel) error {
	return func(ch *amqp.Channel) error {
		_, err := ch.QueueDeclare(name, durable, false, false, false, a)
		return err
	}
}

func bindExchange(to, key, from string) func(*amqp.Channel) error {
	return func(ch *amqp.Channel) error { return ch.ExchangeBind(to, key, from, false, nil) }
}
