package link

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/filter"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A verdict is what becomes of a delivery.
type verdict uint8

const (
	send   verdict = iota
	skip           // it is not for the link, and is accepted at the source
	looped         // it has passed too many links, and is set aside
)

// A prepareFunc judges a delivery, and turns a copy of its message into the one to send. It belongs to one flow.
type prepareFunc func(m *message.Message, redelivered bool) verdict

// A preparer selects, renames, counts and changes the messages of one direction.
type preparer struct {
	topics   []topicRule
	echo     string // the publisher of the messages that the opposite flow has written here
	selector *filter.Set
	maxHops  int // zero for a link that counts none
	changes  *changes
	toMQTT   bool
	byTopic  bool // the target needs the topic, the QoS and the retain flag of an MQTT message
	userIDs  userIDs

	// The properties of the last message before and after its hop. Most messages have the same ones.
	encoding message.Encoding
	before   []byte
	after    []byte
	hops     int
	arena    []byte
}

type topicRule struct {
	filter, from, to string
	qos              uint8
}

func (r *run) newPreparer(d object.LinkDirection) (_ prepareFunc, err error) {
	s := &r.spec
	from, to := endsOf(s, d)
	p := &preparer{toMQTT: to.Speaks().IsMQTT(), userIDs: userIDs{own: to.Username}}
	switch to.Speaks() {
	case object.LinkLocal:
		p.userIDs, p.byTopic = r.userIDs(), to.Queue+to.Exchange+to.RoutingKey == ""
	case object.LinkMQTT311, object.LinkMQTT5, object.LinkHTTP:
		p.userIDs.all, p.byTopic = true, true
	}
	for _, t := range s.Topics {
		if here, there := prefixesOf(t, d); t.Goes(d) {
			p.topics = append(p.topics, topicRule{here + t.Filter, here, there, t.MaxQoS()})
		}
	}
	if len(p.topics) > 0 && from.Speaks() == object.LinkLocal {
		p.echo = r.identity(d)
	}
	if s.CountsHops() {
		p.maxHops = s.Hops()
	}
	if !s.Set.IsZero() {
		p.changes = newChanges(r, from, to)
	}
	if s.Selector != "" && from.Queue == "" { // a queue selects by itself
		p.selector, err = filter.OfSelector(s.Selector)
	}
	return p.prepare, err
}

func (p *preparer) prepare(m *message.Message, _ bool) verdict {
	if p.toMQTT && m.Encoding != message.MQTT {
		m.QoS = 1 // a transient message of AMQP is confirmed too
	}
	if p.echo != "" && m.ClientID() == p.echo || !p.selects(m) || len(p.topics) > 0 && !p.rename(m) {
		return skip
	}
	v := send
	if p.maxHops > 0 && isLoop(m, p.hop(m), p.maxHops) {
		v = looped
	}
	p.userIDs.restrict(m)
	if p.changes != nil {
		before := *m
		if mapping.Edit(m, p.changes.apply); p.byTopic && before.Encoding == message.MQTT {
			before.Properties, before.Expiry = mapping.AppendMQTT(nil, m), m.Expiry
			*m = before
		} else if p.toMQTT {
			m.QoS = before.QoS
		}
	}
	return v
}

// isLoop reports whether a message has more hops than it may. Each rejection by a consumer forgives one, since a link that carries dead
// letters back to their queue makes no loop.
func isLoop(m *message.Message, hops, maxHops int) bool {
	return hops > maxHops && uint64(hops-maxHops) > mapping.Rejections(m)
}

// userIDs are the values of the property user-id that a link may publish. Consumers rely on their broker's check of it.
type userIDs struct {
	own string
	all bool
}

// userIDs returns those for this broker. An administrator could log in as anyone.
func (r *run) userIDs() userIDs { return userIDs{r.spec.User, r.rules.Administrator} }

// restrict removes any other user id from a message.
func (u userIDs) restrict(m *message.Message) {
	if u.all {
		return
	}
	if user := mapping.UserID(m); len(user) > 0 && string(user) != u.own {
		mapping.Edit(m, func(b *frame.Basic) { b.UserID = nil })
	}
}

func (p *preparer) selects(m *message.Message) bool {
	if p.selector == nil {
		return true
	}
	matches, _ := p.selector.Matches(&queue.Item{Message: m, Priority: m.Priority, Expiry: m.Expiry})
	return matches
}

// rename gives a message the topic and the QoS of the first rule that it matches, and reports whether there is one.
func (p *preparer) rename(m *message.Message) bool {
	name := m.Topic()
	for _, t := range p.topics {
		if !topic.Match(t.filter, name) && !m.Matches(t.filter) {
			continue
		}
		if t.from != t.to {
			rest, found := strings.CutPrefix(name, t.from)
			if !found && name+"/" == t.from { // a filter that ends with /# matches its parent
				end.SetTopic(m, cmp.Or(strings.TrimSuffix(t.to, "/"), name))
			} else {
				end.SetTopic(m, t.to+rest)
			}
		}
		if p.toMQTT {
			m.QoS = min(m.QoS, t.qos)
		}
		return true
	}
	return false
}

// hop counts one more hop in a message, and returns the count.
func (p *preparer) hop(m *message.Message) int {
	const arenaBytes, room = 8 << 10, 64
	if m.Encoding != p.encoding || !bytes.Equal(m.Properties, p.before) {
		if need := len(m.Properties) + room; cap(p.arena) < need {
			p.arena = make([]byte, 0, max(need, arenaBytes))
		}
		p.encoding, p.before = m.Encoding, append(p.before[:0], m.Properties...)
		p.after, p.hops = mapping.AppendHop(p.arena, m)
		p.arena, p.after = p.after[len(p.after):], slices.Clip(p.after)
	}
	m.Properties = p.after
	return p.hops + 1
}

// changes are object.LinkChanges in the form of AMQP 0-9-1.
type changes struct {
	properties object.Arguments
	headers    frame.Table
	trace      frame.Table // the link's entry; nil for none
	timestamp  bool
}

// The headers of object.LinkChanges, as RabbitMQ's shovels write them.
const (
	headerTrace     = "x-shovelled"
	headerTimestamp = "x-shovelled-timestamp"
)

func newChanges(r *run, from, to *object.LinkEnd) *changes {
	set := r.spec.Set
	c := &changes{properties: set.Properties, headers: frame.NewTable(set.Headers), timestamp: set.Timestamp}
	if set.Trace {
		entry := map[string]any{"shovelled-by": r.Hub.FederationName(), "shovel-type": "dynamic", "shovel-name": r.object.Name, "shovel-vhost": r.object.VirtualHost}
		for prefix, e := range map[string]*object.LinkEnd{"src-": from, "dest-": to} {
			fields := map[string]any{"uri": cmp.Or(e.Location(), "amqp://"), "queue": e.Queue, "exchange": e.Exchange, "exchange-key": e.RoutingKey, "address": e.Address}
			maps.DeleteFunc(fields, func(_ string, v any) bool { return v == "" })
			for name, v := range fields {
				entry[prefix+name] = v
			}
		}
		c.trace = frame.NewTable(entry)
	}
	return c
}

func (c *changes) apply(b *frame.Basic) {
	for name, value := range c.properties {
		setProperty(b, name, value)
	}
	for name, v := range c.headers.All() {
		b.Headers = b.Headers.Without(string(name)).With(string(name), v)
	}
	if c.trace != nil {
		entries := []any{c.trace}
		earlier, _ := b.Headers.Lookup(headerTrace)
		for _, v := range earlier.Elements() {
			entries = append(entries, v)
		}
		b.Headers = b.Headers.Without(headerTrace).With(headerTrace, entries)
	}
	if c.timestamp {
		b.Headers = b.Headers.Without(headerTimestamp).With(headerTimestamp, time.Now().Unix())
	}
}

// setProperty sets one of object.LinkProperties to a value that the catalogue has checked.
func setProperty(b *frame.Basic, name string, value any) {
	text, _ := value.(string)
	number, _ := value.(int64)
	switch name {
	case "app_id":
		b.AppID = []byte(text)
	case "cluster_id":
		b.ClusterID = []byte(text)
	case "content_encoding":
		b.ContentEncoding = []byte(text)
	case "content_type":
		b.ContentType = []byte(text)
	case "correlation_id":
		b.CorrelationID = []byte(text)
	case "expiration":
		b.Expiration = []byte(text)
	case "message_id":
		b.MessageID = []byte(text)
	case "reply_to":
		b.ReplyTo = []byte(text)
	case "type":
		b.Type = []byte(text)
	case "delivery_mode":
		b.DeliveryMode = uint8(number)
	case "priority":
		b.Priority = uint8(number)
	case "timestamp":
		b.Timestamp = uint64(number)
	}
}
