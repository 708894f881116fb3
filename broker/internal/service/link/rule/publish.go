package rule

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/internal/service/inproc"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A publisher carries out the tasks for topics and queues.
type publisher struct {
	*target
	pipeline   *inproc.Pipeline
	added      uint64 // messages so far
	validTopic string // the last one that was checked
	message    message.Message
	attributes mapping.AttributesMQTT

	wake      end.Signal
	mu        sync.Mutex // guards the rest
	confirmed uint64
	refused   []hub.Refusal
}

func newPublisher(ctx context.Context, t *target) *publisher {
	p := &publisher{target: t, wake: end.NewSignal()}
	p.pipeline = t.client.NewDrainingPipeline(ctx, cmp.Or(t.Plan.Spec.Queue, object.RuleQueuePrefix+t.Plan.Name), message.MQTT, p.onConfirm)
	return p
}

func (p *publisher) onConfirm(c hub.Confirmation) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.confirmed, p.refused = c.UpTo, append(p.refused, c.Refused...)
	p.wake.Raise()
}

// publishAll ends the tasks of the state toPublish, or makes calls of them. Its error is that ctx has ended.
func (p *publisher) publishAll(ctx context.Context, r *round, tasks []task) error {
	for pause := (end.Backoff{Longest: object.DefaultLinkRetry}); ; {
		r.awaited, r.property = r.awaited[:0], r.property[:0]
		for i := range tasks {
			if k := &tasks[i]; k.state == toPublish {
				if err := p.publish(r, k); err != nil {
					p.refuse(k, err)
				}
			}
		}
		if err := p.await(ctx, r.awaited); err != nil {
			return err
		}
		again := slices.IndexFunc(tasks, func(k task) bool { return k.state == toPublish })
		if again < 0 {
			return nil
		}
		if p.OnRetry(tasks[again].describe()); !syncs.Sleep(pause.Next(), ctx.Done()) {
			return context.Cause(ctx)
		}
	}
}

// refuse records why a task was not published. What a queue refuses now it may take later. A topic is not tried again, since its other
// subscribers have the message, and since a publisher may have chosen it.
func (p *publisher) refuse(k *task, err error) {
	if k.state = toPublish; k.action.Queue != nil {
		err = &end.Refusal{Err: err, Final: errcode.CodeOf(err) == errcode.Invalid}
	}
	p.tryAgain(k, err)
}

// await hands the batch over, and waits for the outcomes of its tasks.
func (p *publisher) await(ctx context.Context, tasks []*task) error {
	if len(tasks) == 0 {
		return nil
	}
	p.pipeline.Flush()
	p.message = message.Message{}
	for {
		refused, isDone := p.takeRefusals()
		for _, r := range refused {
			if k := tasks[len(tasks)-1-int(p.added-r.Token)]; errcode.CodeOf(r.Err) == 0 { // such as a change of the leader
				p.refuse(k, errcode.Wrap(errcode.Unavailable, r.Err.Error(), r.Err))
			} else {
				p.refuse(k, r.Err)
			}
		}
		if isDone {
			return nil
		}
		select {
		case <-p.wake:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func (p *publisher) takeRefusals() (refused []hub.Refusal, isDone bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	refused, p.refused = p.refused, nil
	return refused, p.confirmed == p.added
}

// publish adds the message of a task to the batch and to the round's awaited tasks, or makes a call of the task.
func (p *publisher) publish(r *round, k *task) error {
	route, wait, err := p.route(k)
	if route != nil && route.IsService(err) && wait == 0 {
		k.state, k.service = toCall, route.Service
		return nil
	} else if err != nil {
		return err
	}
	m := p.compose(r, k, route)
	p.attributes = mapping.AttributesMQTT{Properties: m.Properties}
	var queues int
	if wait > 0 {
		err = p.pipeline.AddDelayed(route, m, wait)
	} else {
		queues, err = p.pipeline.Add(route, m, &p.attributes)
	}
	if err != nil {
		return err
	}
	p.added, r.awaited = p.added+1, append(r.awaited, k)
	if queues == 0 && k.action.Queue != nil {
		return errcode.Errorf(errcode.NotFound, "no queue '%s': declare it", k.Target)
	}
	k.state, k.err = ended, nil
	return nil
}

// route returns the route of a task's message, and the delay that its topic asks for.
func (p *publisher) route(k *task) (route *hub.Route, wait time.Duration, err error) {
	c := p.Hub.Configuration()
	if size := int64(len(k.Payload)); size > c.Limits.MessageBytes {
		return nil, 0, errcode.Errorf(errcode.Invalid, "a message of %d bytes is larger than limits.messageBytes", size)
	}
	if k.action.Queue != nil {
		route, err = p.pipeline.Route("", k.Target, nil)
		return route, 0, err
	}
	wait, name, err := topic.CutDelay(k.Target)
	if err != nil {
		return nil, 0, errcode.Errorf(errcode.BadTopic, "%v", err)
	}
	if name != p.validTopic || name == "" {
		if err := topic.CheckName(name, c.Limits.TopicLevels); err != nil {
			return nil, 0, errcode.Errorf(errcode.BadTopic, "topic '%.200s' %v", name, err)
		}
		p.validTopic = name
	}
	route, err = p.pipeline.Route(c.MQTT.Exchange, name, nil)
	return route, wait, err
}

// compose returns the message of a task. A message for a queue keeps the topic of the original.
func (p *publisher) compose(r *round, k *task, route *hub.Route) *message.Message {
	m := &p.message
	*m = message.Message{Exchange: route.Exchange, Key: route.Key, Encoding: message.MQTT, QoS: 1, Publisher: p.clientID, Payload: k.Payload}
	if a := k.action.Republish; a == nil {
		m.Exchange, m.Key = p.Hub.Configuration().MQTT.Exchange, cmp.Or(k.message.Topic(), k.Target)
	} else if m.QoS, m.Retain = k.message.QoS, a.Retain || a.KeepRetain && k.message.Retain; a.QoS != nil {
		m.QoS = *a.QoS
	}
	if m.Durable = m.QoS > 0; k.ExpirySeconds > 0 {
		m.Expiry = time.Now().UnixMilli() + 1000*int64(k.ExpirySeconds)
	}
	properties := k.Properties
	if len(properties) > 0 {
		properties = properties.Keep(func(id packet.PropertyID, v packet.Value) bool { return string(v.Name) != mapping.HeaderHops })
	}
	begin := len(r.property)
	r.property = k.appendHop(append(r.property, properties...))
	m.Properties = slices.Clip(r.property[begin:])
	return m
}

// appendHop appends the property that counts the rules and links which a task's output has passed.
func (k *task) appendHop(dst packet.Properties) packet.Properties {
	return dst.AppendUser(mapping.HeaderHops, strconv.Itoa(mapping.Hops(k.message)+1))
}
