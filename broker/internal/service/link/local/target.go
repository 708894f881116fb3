package local

import (
	"cmp"
	"context"
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/bugs"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/internal/service/inproc"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A target publishes to a queue, an exchange or topics.
type target struct {
	end      *End
	host     *hub.VirtualHost
	outcomes *end.Outcomes
	byTopic  bool // messages are routed by their topics, as those of MQTT clients are

	pipeline *inproc.Pipeline // nil before the first Send, whose context ends its waits
	client   *inproc.Client
	number   uint64 // of the last message
	scratch  message.Message
}

// OpenTarget implements end.End.
func (e *End) OpenTarget(ctx context.Context, outcomes *end.Outcomes) (end.Target, error) {
	client, err := inproc.Connect(e.Hub, e.Access)
	if err == nil && e.End.Queue != "" {
		err = e.Declare(ctx)
	}
	if err != nil {
		return nil, err
	}
	byTopic := e.End.Topic != "" || len(e.Spec.Topics) > 0 && e.End.Queue+e.End.Exchange+e.End.RoutingKey == ""
	return &target{end: e, host: client.Host(), client: client, outcomes: outcomes, byTopic: byTopic}, nil
}

// Close implements end.Target.
func (t *target) Close() {}

// Send implements end.Target.
func (t *target) Send(ctx context.Context, messages []*message.Message) error {
	if t.pipeline == nil {
		keys := message.AMQP091
		if t.byTopic {
			keys = message.MQTT
		}
		t.pipeline = t.client.NewPipeline(ctx, keys, t.confirmed)
		t.pipeline.SetFindSource(t.end.findSource)
	}
	defer t.pipeline.Flush()
	for _, m := range messages {
		t.scratch = *m
		t.number++
		if err := t.publish(&t.scratch); err != nil {
			return err
		}
	}
	t.scratch = message.Message{}
	return nil
}

// publish adds a message to the batch, or refuses it. It fails if the message is for a queue that does not exist.
func (t *target) publish(m *message.Message) error {
	m.Mapping, m.Origin = t.host.TopicMapping(), 0
	if len(t.end.Filters) > 0 {
		m.Publisher = t.end.Identity // the link's own source skips it
	}
	route, attributes, err := t.route(m)
	if t.byTopic && errcode.CodeOf(err) == errcode.Refused && t.pipeline.MayWrite(t.end.Hub.Configuration().MQTT.Exchange) {
		err = errcode.Wrap(errcode.BadTopic, err.Error(), err) // the refusal concerns this topic alone
	}
	if queue := t.end.SourceQueue; err == nil && queue != "" && route.Reaches(queue) {
		err = fmt.Errorf("the link would feed its own source, since exchange %q routes the key %.200q to queue %q: change the target or the binding", route.Exchange, route.Key, queue)
	}
	if err != nil {
		t.pipeline.Refuse(err)
		return nil
	}
	switch queues, err := t.pipeline.Add(route, m, attributes); {
	case err != nil:
		t.pipeline.Refuse(err)
	case queues == 0 && route.Exchange == "":
		err = end.NoQueue(route.Key)
		t.outcomes.Fail(err) // before the confirmation, which then counts for nothing
		return err
	case queues == 0 && !m.Retain && t.end.Spec.NeedsRoute() && !bugs.SettleUnrouted:
		t.outcomes.Answer(t.number, end.NoRoute(route.Exchange, route.Key))
	}
	return nil
}

// route addresses a message.
func (t *target) route(m *message.Message) (*hub.Route, router.Attributes, error) {
	e, c := t.end.End, t.end.Hub.Configuration()
	if size := int64(len(m.Payload)); size > c.Limits.MessageBytes {
		return nil, nil, errcode.Errorf(errcode.Invalid, "message of %d bytes is larger than limits.messageBytes", size)
	}
	if e.Queue != "" {
		if t.end.Spec.AsClient { // other links keep the message's own exchange and key
			readdress(m, e.Queue)
		}
		m.Retain = false
		route, err := t.pipeline.Route("", e.Queue, nil)
		return route, nil, err
	}
	attributes := mapping.Formats{Logger: t.end.Logger}.Attributes(m)
	if t.byTopic {
		name := cmp.Or(e.Topic, m.Topic())
		if err := topic.CheckName(name, c.Limits.TopicLevels); err != nil {
			return nil, nil, errcode.Errorf(errcode.BadTopic, "topic '%.200s' %v", name, err)
		}
		route, err := t.pipeline.Route(c.MQTT.Exchange, name, nil)
		if err == nil {
			m.Exchange = route.Exchange
			end.SetTopic(m, route.Key)
		}
		return route, attributes, err
	}
	var extraKeys []string
	if a, ok := attributes.(*mapping.AttributesAMQP091); ok && e.RoutingKey == "" {
		extraKeys, _, _ = mapping.ExtraKeysAMQP091(a.Headers) // an invalid header has none
	}
	if e.RoutingKey != "" {
		end.SetTopic(m, m.Mapping.Topic(e.RoutingKey))
	}
	m.Exchange, m.Retain = end.Exchange(e, m, c.MQTT.Exchange), false
	route, err := t.pipeline.Route(m.Exchange, cmp.Or(e.RoutingKey, m.RoutingKey()), extraKeys)
	return route, attributes, err
}

// readdress gives a message the exchange and the key of one that a client has sent to a queue.
func readdress(m *message.Message, queue string) {
	m.Exchange = ""
	end.SetTopic(m, m.Mapping.Topic(queue))
}

func (t *target) confirmed(c hub.Confirmation) {
	defer crash.ContainCallback(confirmer{t})
	for _, r := range c.Refused {
		code := errcode.CodeOf(r.Err)
		t.outcomes.Answer(r.Token, &end.Refusal{Err: r.Err, Final: code == errcode.Invalid || code == errcode.BadTopic})
	}
	t.outcomes.AnswerRange(1, c.UpTo, nil)
}

// A confirmer is the crash.Owner of a target's callback.
type confirmer struct{ *target }

func (c confirmer) Stop(cause error) {
	crash.Log(c.end.Logger, "link stops because of an internal error; please report it", cause)
	c.outcomes.Fail(cause)
}
