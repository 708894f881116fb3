package management

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A sender publishes for one request, one batch at a time, and waits for each confirmation.
type sender struct {
	host      *hub.VirtualHost
	publisher *hub.Publisher
	token     uint64             // of the last message
	pending   bool               // the batch has messages
	confirmed chan []hub.Refusal // has room for the confirmation of one batch
}

// newSender returns a sender that is slowed down by the user's rate limits until ctx ends.
func (s *Service) newSender(ctx context.Context, v *hub.VirtualHost, access *auth.Access, e message.Encoding) *sender {
	p := &sender{host: v, confirmed: make(chan []hub.Refusal, 1)}
	p.publisher = v.NewPublisher(hub.PublisherOptions{
		Access: access, Encoding: e, Ended: ctx.Done(), ReportsUnretained: true,
		Confirmed:   func(c hub.Confirmation) { p.confirmed <- slices.Clone(c.Refused) },
		RateLimiter: s.hub.NewRateLimiter(hub.RateLimiterOptions{Access: access, MayDrop: func(*message.Message) bool { return true }}),
	})
	return p
}

// add adds a message to the batch, with the next token, and returns how many queues it goes to.
func (p *sender) add(r *hub.Route, m *message.Message, a router.Attributes) (routed int, err error) {
	if routed, err = p.publisher.Publish(r, m, a, p.token+1); err == nil {
		p.token, p.pending = p.token+1, true
	}
	return routed, err
}

// flush submits the batch, and returns the messages that were refused when the others are in their queues.
func (p *sender) flush() []hub.Refusal {
	if !p.pending {
		return nil
	}
	p.pending = false
	p.publisher.Submit()
	refused := <-p.confirmed  // also comes when the broker stops
	if p.host.Alarm() == "" { // an alarm refuses the next message instead
		p.publisher.Wait()
	}
	return refused
}

// checkAlarms refuses messages while the publishers of the virtual host are blocked: unlike a connection, a request cannot be left unread.
func (p *sender) checkAlarms() error {
	if alarm := p.host.Alarm(); alarm != "" {
		return errcode.Errorf(errcode.Unavailable, "cannot publish: the broker is %s", alarm)
	}
	return nil
}

func refusalOf(r hub.Refusal) error {
	return errcode.Wrap(cmp.Or(errcode.CodeOf(r.Err), errcode.Unavailable), "message was refused: "+r.Err.Error(), r.Err)
}

// Publish publishes a message as a client of the user does, over MQTT if it has a topic and otherwise over AMQP 0-9-1. It
// returns when the message is confirmed.
func (s *Service) Publish(ctx context.Context, c *Caller, r client.PublishRequest) (client.Published, error) {
	v, access, err := s.connect(c, r.VirtualHost)
	if err != nil {
		return client.Published{}, err
	}
	out, err := s.outgoingOf(&r, access)
	if err != nil {
		return client.Published{}, err
	}
	m := &out.message
	p := s.newSender(ctx, v, access, m.Encoding)
	route, err := p.publisher.RouteKeys([]byte(m.Exchange), []byte(m.Key), out.extraKeys)
	if err = cmp.Or(err, p.checkAlarms()); err != nil {
		return client.Published{}, err
	}
	m.Key = route.Key // a topic policy may have renamed it
	routed, err := p.add(route, m, out.attributes)
	if err != nil {
		return client.Published{}, err
	}
	if refused := p.flush(); len(refused) > 0 {
		return client.Published{}, refusalOf(refused[0])
	}
	return client.Published{Routed: routed > 0, Queues: routed}, nil
}

// outgoing is a message with everything by which it is routed.
type outgoing struct {
	message    message.Message
	extraKeys  []string
	attributes router.Attributes
}

func (s *Service) outgoingOf(r *client.PublishRequest, access *auth.Access) (*outgoing, error) {
	payload, err := r.PayloadEncoding.Decode(r.Payload)
	switch limit := s.hub.Limits().MessageBytes; {
	case err != nil:
		return nil, errcode.Errorf(errcode.Invalid, "payload: %v", err)
	case int64(len(payload)) > limit:
		return nil, errcode.Errorf(errcode.Invalid, "payload is %d bytes long, and limits.messageBytes is %d", len(payload), limit)
	case r.Topic == "" && (r.QoS != 0 || r.Retain || r.MQTT != nil):
		return nil, errcode.Errorf(errcode.Invalid, "qos, retain and mqtt need a topic")
	case r.Topic == "":
		return s.outgoingAMQP(r, payload, access)
	case r.Exchange != "" || r.RoutingKey != "" || r.Properties != nil:
		return nil, errcode.Errorf(errcode.Invalid, "a message with a topic has no exchange, routingKey or properties")
	}
	return s.outgoingMQTT(r, payload)
}

func (s *Service) outgoingAMQP(r *client.PublishRequest, payload []byte, access *auth.Access) (*outgoing, error) {
	p := cmp.Or(r.Properties, new(client.Properties))
	if p.UserID != "" && p.UserID != access.User() {
		return nil, errcode.Errorf(errcode.Invalid, "property userID is '%s', but the user is '%s'", p.UserID, access.User())
	}
	encoded, err := s.encodeAMQP(p)
	if err = cmp.Or(err, checkShort("routing key", r.RoutingKey)); err != nil {
		return nil, err
	}
	out := &outgoing{attributes: attributes{p}, message: message.Message{
		Exchange: exchangeNamed(r.Exchange), Key: r.RoutingKey, Encoding: message.AMQP091, Priority: p.Priority, Properties: encoded, Payload: payload,
	}}
	if p.DeliveryMode == frame.Persistent {
		out.message.Durable, out.message.QoS = true, 1
	}
	if p.Expiration != "" {
		ms, err := strconv.ParseInt(p.Expiration, 10, 64)
		if err != nil || ms < 0 || ms > object.MaxMillis {
			return nil, errcode.Errorf(errcode.Invalid, "expiration '%s' is not a number of milliseconds from 0 to %d", p.Expiration, int64(object.MaxMillis))
		}
		out.message.Expiry = time.Now().UnixMilli() + ms
	}
	out.extraKeys, err = extraKeys(p.Headers)
	return out, err
}

func (s *Service) outgoingMQTT(r *client.PublishRequest, payload []byte) (*outgoing, error) {
	p := cmp.Or(r.MQTT, new(client.MQTTProperties))
	encoded, err := encodeMQTT(p)
	switch err = cmp.Or(err, s.checkTopic(r.Topic)); {
	case err != nil:
		return nil, err
	case r.QoS > 2:
		return nil, errcode.Errorf(errcode.Invalid, "qos is %d, not 0, 1 or 2", r.QoS)
	case p.UTF8 && !utf8.Valid(payload):
		return nil, errcode.Errorf(errcode.Invalid, "utf8 is set, but the payload is not UTF-8")
	case len(encoded)+len(payload) > s.hub.Limits().PacketBytes:
		return nil, errcode.Errorf(errcode.Invalid, "message is larger than limits.packetBytes, which is %d", s.hub.Limits().PacketBytes)
	case strings.HasPrefix(r.Topic, "$delayed/"):
		return nil, errcode.Errorf(errcode.BadTopic, "topics below $delayed/ need an MQTT connection")
	}
	out := &outgoing{attributes: &mapping.Attributes{Properties: encoded}, message: message.Message{
		Exchange: s.hub.Configuration().MQTT.Exchange, Key: r.Topic, Encoding: message.MQTT, QoS: r.QoS, Durable: r.QoS > 0, Retain: r.Retain,
		Properties: encoded, Payload: payload,
	}}
	if p.ExpirySeconds > 0 {
		out.message.Expiry = time.Now().UnixMilli() + 1000*int64(p.ExpirySeconds)
	}
	return out, nil
}

func (s *Service) checkTopic(name string) error {
	if err := topic.CheckName(name, s.hub.Limits().TopicLevels); err != nil {
		return errcode.Errorf(errcode.BadTopic, "topic '%.200s' %v", name, err)
	}
	return nil
}
