package publish

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/publish/batch"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/session"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/trace"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/object"
)

const (
	// maxNamed is how many destinations the record of a message names.
	maxNamed = 12
	// maxAwaited is how many traced messages of a publisher may wait for their confirmation. The refusal of a further one has no record.
	maxAwaited = 256
)

// refused records why a message is not published, and returns that error. A connection records its refusals too, without their topics.
func (p *Publisher) refused(r *Route, err error) error {
	if !p.host.Traces.On() || r.IsService(err) {
		return err
	}
	by, name := p.sender().sender, p.topicOf(r)
	by.ClientID = p.access.ClientID()
	traces := p.host.Traces.Select(name, by)
	if p.peer != nil {
		traces = traces.WithTopic()
	}
	traces.Add(object.TraceRefused, by, name, nil, auth.Reason(err))
	return err
}

// traceRoute records where a message goes, and from which subscribers it is withheld. The trace of a subscriber has the message too.
func (p *Publisher) traceRoute(r *Route, m *message.Message, copies int, token uint64) {
	by, name := m.Sender(), p.topicOf(r)
	var room [maxNamed]message.Sender
	clients := append(room[:0], by)
	for _, d := range r.to {
		if s := session.Of(d.Queue); s != nil {
			clients = append(clients, message.Sender{ClientID: s.ClientID()})
		}
	}
	if traces := p.host.Traces.Select(name, clients...); traces.Any() {
		traces.Add(object.TracePublished, by, name, p.host.Payload(m), p.describeRoute(r, m, copies))
		if token != 0 && p.access != internal {
			p.sender().await(awaited{token, traces, by, name})
		}
	}
	for _, match := range p.matchesOf(r) {
		if s := session.Of(match.Target); s != nil && s.Filtered() && !s.Takes(name) {
			to := message.Sender{ClientID: s.ClientID()}
			p.host.Traces.Select(name, by, to).Add(object.TraceWithheld, to, name, p.host.Payload(m), session.WhyWithheld)
		}
	}
}

func (p *Publisher) traceDelay(r *Route, m *message.Message, due int64) {
	by, name := p.sender().sender, p.topicOf(r)
	by.ClientID = m.ClientID()
	if traces := p.host.Traces.Select(name, by); traces.Any() {
		traces.Add(object.TracePublished, by, name, p.host.Payload(m), "delayed until "+time.UnixMilli(due).UTC().Format(time.RFC3339))
	}
}

// matchesOf returns the matches of a route before permissions have removed some.
func (p *Publisher) matchesOf(r *Route) []router.Match[*client.Queue] {
	if !r.perMessage && r.withholds {
		p.ask(r.Exchange, r, nil, nil) //nolint:errcheck // it then has no matches
	} else if !r.perMessage {
		return nil
	}
	return p.match
}

func (p *Publisher) describeRoute(r *Route, m *message.Message, copies int) string {
	var text strings.Builder
	switch {
	case m.Dead && p.access == internal:
		text.WriteString("a dead letter")
	case m.Encoding == message.MQTT:
		fmt.Fprintf(&text, "QoS %d", m.QoS)
	default:
		fmt.Fprintf(&text, "exchange %q with key %q", r.Exchange, r.Key)
	}
	if m.Retain {
		text.WriteString(", retained")
	}
	if r.Key != r.asked {
		fmt.Fprintf(&text, ", renamed from %q", r.asked)
	}
	separator := ": to "
	for _, d := range r.to[:min(len(r.to), maxNamed)] {
		text.WriteString(separator + p.describeDestination(d, m))
		separator = ", "
	}
	switch {
	case len(r.to) > maxNamed:
		fmt.Fprintf(&text, ", and %d more", len(r.to)-maxNamed)
	case copies > 0:
		fmt.Fprintf(&text, "%s%d queues as changed by the actions of bindings", separator, copies)
	case r.Service != nil:
		text.WriteString(": a request to the broker")
	case len(r.to) == 0:
		text.WriteString(": no subscription or binding takes it")
	}
	return text.String()
}

func (p *Publisher) describeDestination(d destination, m *message.Message) string {
	q, stats := d.Queue, d.Queue.Stats()
	switch s := session.Of(q); {
	case q.Shared() != nil:
		return fmt.Sprintf("one member of %q", q.Name())
	case goesToRule(d):
		return fmt.Sprintf("rule %q (%d waiting)", strings.TrimPrefix(q.Name(), object.RuleQueuePrefix), stats.Ready)
	case s == nil:
		return fmt.Sprintf("queue %q (%d consumers, %d waiting)", q.Name(), stats.Consumers, stats.Ready)
	case d.options.NoLocal && p.isOwn(m, q):
		return fmt.Sprintf("client %q (which wants none of its own messages)", s.ClientID())
	case s.IsConnected() || q.IsProxy():
		return fmt.Sprintf("client %q", s.ClientID())
	case min(m.QoS, d.options.QoS) == 0:
		return fmt.Sprintf("client %q (away, so it misses this message with QoS 0)", s.ClientID())
	default:
		return fmt.Sprintf("client %q (away, %d waiting)", s.ClientID(), stats.Ready)
	}
}

// An awaited is a traced message that a queue may yet refuse.
type awaited struct {
	token  uint64
	traces trace.Selection
	by     message.Sender
	topic  string
}

// awaitedMessages are the awaited messages of one publisher, in the order of their tokens. They are safe for concurrent use.
type awaitedMessages struct {
	mu   sync.Mutex
	list []awaited
}

func (a *awaitedMessages) await(m awaited) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.list) < maxAwaited {
		a.list = append(a.list, m)
	}
}

// An observer is a publisher as the batch.Observer of its confirmations.
type observer Publisher

// Confirmed records the refusals of traced messages.
func (o *observer) Confirmed(c batch.Confirmation) {
	if s := o.stamper.Load(); s != nil {
		s.confirm(c)
	}
}

func (a *awaitedMessages) confirm(c batch.Confirmation) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for ; len(a.list) > 0 && a.list[0].token <= c.UpTo; a.list = a.list[1:] {
		m := &a.list[0]
		if i := slices.IndexFunc(c.Refused, func(r batch.Refusal) bool { return r.Token == m.token }); i >= 0 {
			m.traces.Add(object.TraceRefused, m.by, m.topic, nil, c.Refused[i].Err.Error())
		}
	}
	if len(a.list) == 0 {
		a.list = nil
	}
}
