package servicebus

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/sas"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/section"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/namespace"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// BatchFormat is the message-format of a delivery whose data sections are messages.
const BatchFormat = 0x80013700

// MaxElements is how many more elements than a message a batch or a request may have. A batch of the size that the SDKs are told has fewer.
const MaxElements = 1 << 17

// A Target is an entity to which a client sends.
type Target struct {
	client  *Client
	address Address
	entity  *namespace.Entity
	byKey   bool      // it is an exchange that routes by the subjects of messages
	renewed time.Time // when it was last kept from expiring
}

// OpenTarget returns the target of an attach. A client that sends by way of one entity to another sends straight to that one, since a
// transaction may span all entities.
func (c *Client) OpenTarget(a Address, properties frame.Map) (*Target, error) {
	if to, via := fields(properties).text("com.microsoft:transfer-destination-address"); via {
		a = ParseAddress(to)
	}
	t := &Target{client: c, address: a}
	return t, t.Review()
}

// Review brings the target up to date. It fails if the client may not send to it any more.
func (t *Target) Review() error {
	e, err := t.client.Find(t.address, sas.Send)
	switch {
	case err != nil:
		return err
	case e.Kind == namespace.Subscription || t.address.DeadLetters:
		return notAllowed("Cannot send to '%s': a subscription gets its messages from its topic, and a dead-letter queue from its queue.", t.address.Path)
	case !e.MaySend():
		return disabled(e)
	}
	exchange, _ := t.client.Namespace.Host.Router().Exchange(e.Name)
	t.entity, t.byKey = e, e.Kind == namespace.Topic && exchange.RoutesAs() != object.ExchangeFanout
	return nil
}

// maxBatchBytes is the size of the largest batch that SDKs are told to make.
const maxBatchBytes = 1 << 20

// Describe completes the answer to the attach, which has the broker's limit for messages.
func (t *Target) Describe(reply *frame.Attach) {
	if own := t.entity.MaxMessageBytes(); own > 0 {
		reply.MaxMessageSize = min(reply.MaxMessageSize, uint64(own))
	}
	reply.Properties = frame.AppendLong(symbol(nil, "com.microsoft:max-message-batch-size"), int64(min(reply.MaxMessageSize, maxBatchBytes)))
}

// An accepted message is ready to be published.
type accepted struct {
	message.Message
	scan    frame.Message // of its properties
	subject []byte
	due     int64 // zero for at once
}

// An Outlet is the publisher of a delivery.
type Outlet struct {
	*hub.Publisher
	Transactional bool
}

// relieve passes on the messages that the publisher has collected, if they are many. A batch for a topic may have millions of copies.
func (o Outlet) relieve() error {
	if o.Load() < endpoint.MaxRouted {
		return nil
	}
	if o.TakeLoad(); o.Transactional {
		return o.Hold()
	}
	o.FlushPart()
	return nil
}

// Publish publishes a scanned delivery, whose messages all have one token. It publishes none of them if one is invalid.
func (t *Target) Publish(p Outlet, delivery *frame.Message, payload []byte, batch bool, token uint64) error {
	if err := checkSize(t.entity, len(payload)); err != nil {
		return err
	}
	encoded := [][]byte{payload}
	if batch {
		encoded = encoded[:0]
		for data := range delivery.Body() {
			b, _ := data.Bytes()
			encoded = append(encoded, b)
		}
	}
	for part := range slices.Chunk(encoded[min(maxAccepted, len(encoded)):], maxAccepted) {
		if _, err := t.acceptAll(part, 0); err != nil {
			return err
		}
	}
	for part := range slices.Chunk(encoded, maxAccepted) {
		all, err := t.acceptAll(part, 0)
		if err == nil {
			err = t.publishAll(p, all, token)
		}
		if err != nil {
			return err
		}
	}
	p.Confirm(token) // a batch may be empty
	return nil
}

// maxAccepted is how many messages of a batch are converted at a time. The others are converted twice, first only to check them.
const maxAccepted = 1024

func checkSize(e *namespace.Entity, size int) error {
	if limit := e.MaxMessageBytes(); limit > 0 && int64(size) > limit {
		return fault.Link(frame.MessageSizeExceeded, "The received message (%d bytes) exceeds the limit (%d bytes) currently allowed on the link.", size, limit)
	}
	return nil
}

// acceptAll converts encoded messages. Unless the ticket is zero, they are marked with it and the numbers that follow it.
func (t *Target) acceptAll(encoded [][]byte, ticket uint64) ([]accepted, error) {
	all, now := make([]accepted, len(encoded)), time.Now().UnixMilli()
	for i := range all {
		if err := t.accept(&all[i], encoded[i], now, ticket); err != nil {
			return nil, err
		}
		if ticket != 0 {
			ticket++
		}
	}
	return all, nil
}

// maxIDBytes bounds the ID of a message or of its session. Azure allows 128 characters.
const maxIDBytes = 512

// accept converts a message: it is durable, has an ID and the time at which it is enqueued, and lives for at most the entity's time.
func (t *Target) accept(to *accepted, encoded []byte, now int64, ticket uint64) error {
	var in frame.Message
	encoded, err := Scan(&in, encoded, t.client.Limits)
	if err != nil {
		return invalid("The message cannot be decoded: %v", err)
	}
	p, sent := in.Properties, in.Sections.MessageAnnotations.Map()
	switch {
	case t.entity.RequiresSession() && p.GroupID == nil:
		return notAllowed("The SessionId was not set on a message, and it cannot be sent to the entity. Entities that have session support enabled can only receive messages that have the SessionId set to a valid value.")
	case len(p.GroupID) > maxIDBytes || p.MessageID.Size() > maxIDBytes:
		return fault.Link(argumentOutOfRange, "The MessageId and the SessionId of a message may have at most %d bytes.", maxIDBytes)
	case p.MessageID.IsNull():
		p.MessageID = newID()
	}
	enqueued := now
	if due := mapping.Milliseconds(fields(sent).get(mapping.AnnotationEnqueueTime)); due > now {
		to.due, enqueued = due, min(due, math.MaxInt64-object.MaxMillis)
	}
	annotations := frame.AppendTimestamp(symbol(clientAnnotations(sent), annotationEnqueued), enqueued)
	p.AbsoluteExpiryTime = frame.Optional[int64]{}
	if ttl := queue.Earlier(timeToLive(&in), t.entity.TTL()); ttl > 0 {
		annotations, to.Expiry = frame.AppendLong(symbol(annotations, annotationTTL), ttl), enqueued+ttl
	}
	if len(p.UserID) > 0 { // consumers of other protocols trust that property
		annotations, p.UserID = frame.AppendBinary(symbol(annotations, annotationUserID), p.UserID), nil
	}
	if delivery := in.Sections.DeliveryAnnotations.Map(); len(delivery) > 0 {
		annotations = frame.AppendMap(symbol(annotations, annotationDelivery), delivery)
	}
	if ticket != 0 {
		annotations = frame.AppendUlong(symbol(annotations, annotationTicket), ticket)
	}
	head := frame.AppendMapSection(make([]byte, 0, len(annotations)+len(in.Sections.Properties)+len(in.Sections.ApplicationProperties)+64), frame.CodeMessageAnnotations, annotations)
	to.Properties = append(p.Append(head), in.Sections.ApplicationProperties...)
	_, to.Payload = section.Split(encoded, &in.Sections)
	to.Encoding, to.Durable, to.QoS, to.Priority, to.subject = message.AMQP10, true, 1, in.Header.Priority, p.Subject
	return to.scan.Scan(to.Properties, unlimited)
}

// timeToLive returns the time for which a sender asks; zero for none. The header holds at most 49 days, so the SDKs also set two properties.
func timeToLive(m *frame.Message) int64 {
	ttl, p := int64(m.Header.TTL.Value), &m.Properties
	if ttl < math.MaxUint32 || !p.CreationTime.Present || !p.AbsoluteExpiryTime.Present {
		return ttl
	}
	if long := p.AbsoluteExpiryTime.Value - p.CreationTime.Value; long <= object.MaxMillis {
		return max(ttl, long)
	}
	return 0
}

func newID() frame.Value {
	var random [16]byte
	rand.Read(random[:])
	return valueOf(frame.AppendString(nil, hex.EncodeToString(random[:])))
}

// clientAnnotations returns annotations without those that the broker sets. A client may send a message again that it has received.
func clientAnnotations(all frame.Map) (kept frame.Map) {
	for k, v := range all.All() {
		if name, _ := k.Bytes(); !brokerAnnotations[string(name)] && !strings.HasPrefix(string(name), annotationProperty) {
			kept = v.Append(k.Append(kept))
		}
	}
	return kept
}

func (t *Target) publishAll(p Outlet, all []accepted, token uint64) error {
	for i := range all {
		if err := p.relieve(); err != nil {
			return err
		}
		m := &all[i]
		route, err := t.route(p.Publisher, m)
		if err != nil {
			return err
		}
		m.Exchange, m.Key = route.Exchange, route.Key
		if t.entity.Kind == namespace.Queue && m.due != 0 && !t.entity.Schedules() {
			p.Delay(time.Until(time.UnixMilli(m.due)))
		}
		routed, err := p.Publish(route, &m.Message, &mapping.AttributesAMQP10{Message: &m.scan}, token)
		if err != nil {
			return err
		}
		if routed == 0 && t.entity.Kind == namespace.Queue {
			return namespace.ErrNotFound(t.address.Entity)
		}
	}
	t.keepAlive()
	return nil
}

func (t *Target) route(p *hub.Publisher, m *accepted) (*hub.Route, error) {
	e := t.entity
	if e.Kind == namespace.Queue {
		return p.Route(nil, []byte(e.Name))
	}
	var subject []byte
	if t.byKey {
		subject = m.subject
	}
	r, err := p.Route([]byte(e.Name), subject)
	if err != nil || m.due == 0 && !e.NeedsInbox() {
		return r, err
	}
	inbox, err := t.client.Namespace.Inbox(context.Background(), e)
	if err != nil {
		return nil, err
	}
	return p.RouteVia(r, inbox), nil
}

// keepAlive counts sending as a use of a queue that is deleted when it is idle.
func (t *Target) keepAlive() {
	idle, expires, _ := t.entity.Arguments.Int("x-expires")
	if expires && t.entity.Queue != nil && time.Since(t.renewed).Milliseconds() > idle/8 {
		t.renewed = time.Now()
		t.entity.Queue.Work().Use()
	}
}
