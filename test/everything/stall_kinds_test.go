package everything

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/broker/openwire/command"
)

// addConsumers connects a consumer of each kind.
func (s *stall) addConsumers() {
	for _, name := range []string{"amqp091", "amqp10", "mqtt5", "openwire", "stomp"} {
		queue := s.queue(name, nil)
		s.bind("amq.topic", floodTopic, queue, nil)
		s.addConsumer(name+" on a durable queue", name, func(c client) error { return c.subscribe(queue) })
	}
	for name, exclusive := range map[string]bool{"an exclusive queue": true, "a transient queue": false} {
		s.addConsumer(name, "amqp091", func(c client) error {
			channel := c.(*client091).channel
			q, err := channel.QueueDeclare("", false, true, exclusive, false, nil)
			if err == nil {
				err = channel.QueueBind(q.Name, floodTopic, "amq.topic", false, nil)
			}
			if err != nil {
				return err
			}
			return c.subscribe(q.Name)
		})
	}
	s.addConsumer("a subscriber of STOMP", "stomp", func(c client) error {
		return c.(*clientSTOMP).write("SUBSCRIBE\nid:0\ndestination:/topic/%s\nack:client-individual\n\n", floodTopic)
	})
	s.addConsumer("a subscriber of OpenWire", "openwire", func(c client) error {
		w, topic := c.(*clientOpenWire), command.Destination{Type: command.TypeTopic, Name: []byte(floodTopic)}
		return w.request(&command.ConsumerInfo{Consumer: w.id(command.TypeConsumerID), Destination: topic, Prefetch: 32766})
	})
	s.addConsumer("a clean session", "mqtt5", func(c client) error { return c.(*clientMQTT).subscribeTo(floodTopic, 1) }).forgoTransient()
	session := s.add("a persistent session")
	session.forgoTransient()
	s.running.Go(func() { // ends with the run's context
		session.end(s.inSession(s.ctx, "stalled", s.login(), func(c *clientMQTT) error {
			return s.consumeAs(session, c, func(client) error { return c.subscribeTo(floodTopic, 1) })
		}))
	})
}

// addConsumer connects a consumer, which must never lose its connection.
func (s *stall) addConsumer(name, protocol string, subscribe func(client) error) *stalled {
	consumer := s.add(name)
	s.running.Go(func() { // ends with the run's context
		consumer.end(s.with(s.ctx, []string{protocol}, func(c client) error { return s.consumeAs(consumer, c, subscribe) }))
	})
	return consumer
}

func (s *stall) consumeAs(consumer *stalled, c client, subscribe func(client) error) error {
	if err := subscribe(c); err != nil {
		return err
	}
	// As in a client library, the socket is still read while the application hangs.
	prefetched := make(chan delivery, s.messages)
	var ended error
	s.running.Go(func() { // ends with the socket
		defer close(prefetched)
		ended = each(c, func(d delivery) error {
			select {
			case prefetched <- d:
			case <-s.ctx.Done():
			}
			return s.ctx.Err()
		})
	})
	for d := range prefetched {
		if err := consumer.take(s.ctx, d.body); err != nil {
			return err
		}
		if err := d.accept(); err != nil {
			return err
		}
	}
	return ended
}

// addServices adds a rule and a link whose web services do not answer, and a link whose peer is away.
func (s *stall) addServices() {
	action := object.RuleAction{Webhook: &object.RuleWebhook{URL: s.webService("a rule"), LinkWebhook: object.LinkWebhook{Body: "${payload}"}}}
	s.apply(object.KindRule, s.own("rule"), object.RuleSpec{User: serviceUser, SQL: `SELECT payload FROM "` + floodTopic + `"`, Actions: []object.RuleAction{action}})
	source := object.LinkEnd{Exchange: "amq.topic", RoutingKey: floodTopic}
	s.apply(object.KindLink, s.own("webhook"), object.LinkSpec{
		User: serviceUser, RetrySeconds: 1, Source: source, Target: object.LinkEnd{URLs: []string{s.webService("a webhook")}},
	})
	queue := s.queue("bridged", nil)
	peer := object.LinkEnd{URLs: []string{"amqp://" + s.gate()}, Username: application.user, Password: application.password, Queue: queue, Predeclared: true}
	s.apply(object.KindLink, s.own("bridge"), object.LinkSpec{User: serviceUser, RetrySeconds: 1, Source: source, Target: peer})
	s.addConsumer("the peer of a bridge", "amqp091", func(c client) error { return c.subscribe(queue) }).forgoProbe()
}

// webService returns the URL of a stalled web service.
func (s *stall) webService(name string) string {
	consumer := s.add(name)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil || consumer.take(r.Context(), strings.Trim(string(body), `"`)) != nil { // a rule sends JSON
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	context.AfterFunc(s.ctx, server.CloseClientConnections)
	s.t.Cleanup(server.Close)
	return server.URL
}

// gate returns an address that leads to the broker once the stall is over.
func (s *stall) gate() string {
	listener, err := new(net.ListenConfig).Listen(s.ctx, "tcp", "127.0.0.1:0")
	s.must("listen", err)
	context.AfterFunc(s.ctx, func() { listener.Close() }) //nolint:errcheck // nothing was written
	s.running.Go(func() {                                 // ends with the listener
		for socket, err := listener.Accept(); err == nil; socket, err = listener.Accept() {
			s.running.Go(func() { s.pass(socket) }) // ends with either socket
		}
	})
	return listener.Addr().String()
}

func (s *stall) pass(socket net.Conn) {
	defer socket.Close() //nolint:errcheck // it may be closed
	select {
	case <-s.resumed:
	default:
		return
	}
	s.connect(s.ctx, "amqp", func(broker net.Conn) error { //nolint:errcheck // the link connects again
		s.running.Go(func() { io.Copy(broker, socket) }) //nolint:errcheck // ends with either socket
		_, err := io.Copy(socket, broker)
		return err
	})
}
