package deviceapi

import (
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/devicepolicy"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/dialect"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/internal/service/inproc"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

// Publish publishes the request's body as an MQTT client would, and returns when it is stored. The parameters qos and retain apply. The
// caller may have set the message's properties and its expiry.
func (r *Request) Publish(levels []string, m message.Message) error {
	h, query := r.handler.Fleets.Hub(), r.URL.Query()
	m.Encoding, m.Exchange, m.Key, m.Payload = message.MQTT, h.Configuration().MQTT.Exchange, strings.Join(levels, "/"), r.Content
	switch qos := query.Get("qos"); {
	case qos == "1":
		m.QoS, m.Durable = 1, true
	case qos != "" && qos != "0":
		return errcode.Errorf(errcode.Invalid, "qos must be 0 or 1")
	}
	m.Retain = strings.EqualFold(query.Get("retain"), "true")
	if err := topic.CheckName(m.Key, h.Limits().TopicLevels); err != nil {
		return errcode.Errorf(errcode.BadTopic, "topic %.256q %v", m.Key, err)
	}
	if int64(len(m.Payload)) > h.Limits().MessageBytes {
		return errcode.Wrapf(errcode.Invalid, ErrTooLarge, "a message can have at most %d bytes", h.Limits().MessageBytes)
	}
	canonical := m.Key
	if d, ok := r.dialect.(dialect.Publishing); ok {
		in, err := d.Inbound(r.Access, m.Key)
		if err != nil {
			return err
		}
		canonical = in.Topic
	}
	if service, _ := r.dialect.Resolve(canonical); service != nil { // the publisher refuses a reserved topic
		if err := r.mayPublish(canonical); err != nil {
			return err
		}
		return service(r.Context(), &dialect.Request{Access: r.Access, Payload: m.Payload, Respond: func(string, []byte) {}})
	}
	client, err := inproc.Connect(h, r.Access.InMode(auth.ModeOf(m.QoS, m.Retain)))
	if err != nil {
		return err
	}
	o := &inproc.Outgoing{Message: m}
	if len(m.Properties) > 0 {
		o.Attributes = &mapping.AttributesMQTT{Properties: packet.Properties(m.Properties)}
	}
	_, err = client.Publish(r.Context(), o)
	return err
}

// Client returns a client with the rights of the request's peer.
func (r *Request) Client() (*inproc.Client, error) {
	return inproc.Connect(r.handler.Fleets.Hub(), r.Access)
}

func (r *Request) mayPublish(name string) error {
	return MayPublish(r.Access, r.handler.Fleets.Hub().Configuration().MQTT.Exchange, name)
}

// MayPublish returns an error unless a peer may publish to a topic in the exchange of MQTT with QoS 1.
func MayPublish(access *auth.Access, exchange, name string) error {
	if err := access.Write(auth.OnExchange, exchange); err != nil {
		return err
	}
	return access.InMode(auth.ModeOf(1, false)).PublishTo(exchange, name)
}

// MayReceive returns an error unless a peer may get the messages of a topic or a filter.
func MayReceive(access *auth.Access, filter string) error {
	if !access.MayReceive(filter) {
		return errcode.Errorf(errcode.Refused, "user %q may not subscribe to %.256q", access.User(), filter)
	}
	return nil
}

// A Right is what a request about the documents or the jobs of a device needs. A device needs the action on the resource. A user needs
// what the same request takes over MQTT: to publish to one topic, and to read another. Either may be empty.
type Right struct {
	Action         devicepolicy.Action
	Resource       string
	Topic, Replies string
}

// Require returns an error unless the request's peer has a right.
func (r *Request) Require(right Right) error {
	if r.Access.IsDevice() {
		return r.Access.DeviceMay(right.Action, right.Resource)
	}
	if right.Topic != "" {
		if err := r.mayPublish(right.Topic); err != nil {
			return err
		}
	}
	if right.Replies != "" && !r.Access.MayReceive(right.Replies) {
		return &auth.Denied{Verb: "subscribe to", Resource: right.Replies, User: r.Access.User(), VirtualHost: r.Access.VirtualHost()}
	}
	return nil
}
